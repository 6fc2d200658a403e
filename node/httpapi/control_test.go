package httpapi

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

func TestBucketLife(t *testing.T) {
	r := newRig(t)
	a := r.want(201, "", "POST", "/v1/buckets", `{"name":"orders","conflict":"lww","n":2,"r":1,"w":2,"sloppy":false,"ttl_ms":60000}`)
	want := bucketJSON{"orders", hashring.Eventual, hashring.LWW, 2, 1, 2, false, 60000, 0, false, 0, hashring.Restore{}}
	if got := decodeInto[bucketJSON](t, a); got != want || a.Header.Get("Location") != "/v1/buckets/orders" {
		t.Errorf("%+v %v", got, a.Header)
	}
	a = r.want(200, "", "POST", "/v1/buckets", `{"name":"orders","conflict":"lww","n":2,"r":1,"w":2,"sloppy":false,"ttl_ms":60000}`)
	if got := decodeInto[bucketJSON](t, a); got != want {
		t.Errorf("%+v", got)
	}
	r.want(409, "conflict", "POST", "/v1/buckets", `{"name":"orders"}`)
	if got := decodeInto[bucketJSON](t, r.want(200, "", "GET", "/v1/buckets/orders", "")); got != want {
		t.Errorf("%+v", got)
	}
	a = r.want(200, "", "PATCH", "/v1/buckets/orders", `{"r":0,"w":1,"sloppy":true,"ttl_ms":0}`)
	want.R, want.W, want.Sloppy, want.TTLMS = 0, 1, true, 0
	if got := decodeInto[bucketJSON](t, a); got != want {
		t.Errorf("%+v", got)
	}
	if got := decodeInto[bucketJSON](t, r.want(200, "", "PATCH", "/v1/buckets/orders", `{"w":1}`)); got != want {
		t.Errorf("no change: %+v", got)
	}
	a = r.want(200, "", "GET", "/v1/buckets", "")
	for _, name := range []string{`"default"`, `"fixed"`, `"orders"`} {
		if !strings.Contains(string(a.body), name) {
			t.Errorf("%s is not listed: %s", name, a.body)
		}
	}
	r.want(204, "", "DELETE", "/v1/buckets/orders", "")
	r.want(404, "bucket_not_found", "GET", "/v1/buckets/orders", "")
	r.want(404, "bucket_not_found", "DELETE", "/v1/buckets/orders", "")
	r.want(404, "bucket_not_found", "PATCH", "/v1/buckets/orders", `{"r":1}`)
}

func TestNewBucketDefaults(t *testing.T) {
	r := newRig(t)
	got := decodeInto[bucketJSON](t, r.want(201, "", "POST", "/v1/buckets", `{"name":"b"}`))
	if got != (bucketJSON{"b", hashring.Eventual, hashring.Siblings, 3, 0, 0, true, 0, 0, false, 0, hashring.Restore{}}) {
		t.Errorf("%+v", got)
	}
}

func TestBucketRefusals(t *testing.T) {
	r := newRig(t)
	before := r.b.ring.Version
	for _, c := range []struct {
		status               int
		code, method, target string
		body                 string
	}{
		{400, "invalid_argument", "POST", "", `{}`},
		{400, "invalid_argument", "POST", "", `{"name":"No"}`},
		{400, "invalid_argument", "POST", "", `{"name":"b","mode":"weak"}`},
		{400, "invalid_argument", "POST", "", `{"name":"b","conflict":"mine"}`},
		{400, "invalid_argument", "POST", "", `{"name":"b","n":0}`},
		{400, "invalid_argument", "POST", "", `{"name":"b","r":-1}`},
		{400, "invalid_argument", "POST", "", `{"name":"b","ttl_ms":-1}`},
		{400, "invalid_argument", "POST", "", `{"name":"b","cache_ms":-1}`},
		{400, "invalid_argument", "POST", "", `{"name":"b","cache_ms":60001}`},
		{400, "invalid_argument", "POST", "", `{"name":"b","ttl_ms":9223372036854775807}`},
		{400, "invalid_argument", "POST", "", `{"name":"b","replicas":3}`},
		{400, "invalid_argument", "POST", "", `{"name":7}`},
		{400, "invalid_argument", "POST", "", `name=b`},
		{413, "value_too_large", "POST", "", `{"name":"` + strings.Repeat("b", maxControlBody) + `"}`},
		{422, "not_supported", "POST", "", `{"name":"b","mode":"strong"}`},
		{422, "not_supported", "POST", "", `{"name":"b","limits":{"ops":1}}`},
		{422, "quorum_impossible", "POST", "", `{"name":"b","n":4}`},
		{422, "quorum_impossible", "POST", "", `{"name":"b","n":2,"w":3}`},
		{422, "quorum_impossible", "PATCH", "/fixed", `{"r":4}`},
		{422, "not_supported", "PATCH", "/fixed", `{"n":2}`},
		{422, "not_supported", "PATCH", "/fixed", `{"mode":"strong"}`},
		{422, "not_supported", "PATCH", "/fixed", `{"conflict":"lww"}`},
		{422, "not_supported", "PATCH", "/fixed", `{"name":"x"}`},
		{400, "invalid_argument", "PATCH", "/fixed", `{}`},
		{400, "invalid_argument", "PATCH", "/fixed", `{"w":-2}`},
		{400, "invalid_argument", "DELETE", "/fixed", `{}`},
		{400, "invalid_argument", "GET", "/Fixed", ``},
		{405, "method_not_allowed", "PUT", "/fixed", `{}`},
	} {
		r.want(c.status, c.code, c.method, "/v1/buckets"+c.target, c.body)
	}
	r.want(422, "not_supported", "DELETE", "/v1/buckets/fixed", "", `If-Match: "1"`)
	r.want(400, "invalid_argument", "POST", "/v1/buckets", `{"name":"b"}`, "Quorate-Timeout: soon")
	if r.b.ring.Version != before {
		t.Error("a refused command changed the ring")
	}
}

func TestProposeFailures(t *testing.T) {
	for _, c := range []struct {
		err     error
		status  int
		code    string
		outcome string
	}{
		{fmt.Errorf("no leader: %w", hashring.ErrNotProposed), 503, "quorum_unavailable", "not_applied"},
		{context.DeadlineExceeded, 504, "write_quorum_timeout", "unknown"},
		{fmt.Errorf("%w: leadership lost", hashring.ErrMaybeProposed), 504, "write_quorum_timeout", "unknown"},
		{hashring.ErrNoCluster, 503, "starting", "not_applied"},
		{hashring.ErrTooMany, 409, "limit_reached", "not_applied"},
		{hashring.ErrNotSupported, 422, "not_supported", "not_applied"},
		{hashring.ErrUnknownBucket, 404, "bucket_not_found", "not_applied"},
		{errors.New("the disk is gone"), 500, "internal", "unknown"},
	} {
		r := newRig(t)
		r.b.propose = c.err
		if p := r.want(c.status, c.code, "PATCH", "/v1/buckets/fixed", `{"r":2}`).problem(t); p.Outcome != c.outcome {
			t.Errorf("%v: outcome %s", c.err, p.Outcome)
		}
	}
}

func TestHealth(t *testing.T) {
	var stores []hashring.Store
	for i := range byte(4) {
		stores = append(stores, hashring.Store{SID: testSID(i + 1), State: hashring.StoreUp})
	}
	ring := hashring.NewRing(&hashring.State{Stores: stores, Partitions: []hashring.Partition{
		{Replicas: []hashring.SID{testSID(1), testSID(2), testSID(3)}},
		{Replicas: []hashring.SID{testSID(2), testSID(3), testSID(4)}},
		{Replicas: []hashring.SID{testSID(3), testSID(4)}},
		{Replicas: []hashring.SID{testSID(1)}},
	}})
	for _, c := range []struct {
		down []byte
		want PartitionHealth
	}{
		{nil, PartitionHealth{Total: 4, OK: 4}},
		{[]byte{2}, PartitionHealth{Total: 4, OK: 2, Degraded: 2}},
		{[]byte{2, 3}, PartitionHealth{Total: 4, OK: 1, BelowQuorum: 3}},
		{[]byte{3, 4}, PartitionHealth{Total: 4, OK: 1, Degraded: 1, BelowQuorum: 1, Lost: 1}},
		{[]byte{1, 2, 3, 4}, PartitionHealth{Total: 4, Lost: 4}},
	} {
		dead := map[hashring.SID]bool{}
		for _, n := range c.down {
			dead[testSID(n)] = true
		}
		if got := Health(ring, func(s hashring.SID) bool { return !dead[s] }); got != c.want {
			t.Errorf("down %v: %+v, want %+v", c.down, got, c.want)
		}
	}
	if got := Health(nil, nil); got != (PartitionHealth{}) {
		t.Errorf("no ring: %+v", got)
	}
}

// An invalid JSON body changes nothing. Where a missing member means "everything", null must not count as
// missing.
func TestOddJSONChangesNothing(t *testing.T) {
	r := newRig(t)
	r.b.ring = hashring.NewRing(strongState(t))
	r.b.propose = errors.New("a body that must be refused was carried out")
	for _, route := range []struct{ method, path, good string }{
		{"POST", "/v1/repair", `"partition":1`}, {"POST", "/v1/cluster/recover", `"partitions":[1]`}, {"POST", "/v1/cluster/primaries", `"partition":1,"to":"n1"`},
		{"POST", "/v1/buckets", `"name":"b"`}, {"PATCH", "/v1/buckets/default", `"r":1`}, {"POST", "/v1/counter/s/k", `"delta":1`},
		{"POST", "/v1/kv/default:get", `"keys":["a"]`}, {"POST", "/v1/kv/default:batch", `"operations":[{"op":"delete","key":"a"}]`},
	} {
		name, _, _ := strings.Cut(route.good, ":")
		for _, body := range []string{
			"null", " null ", "[]", "[{" + route.good + "}]", "true", "7", `"text"`, "{", "{" + route.good, "{" + route.good + "} {}", "{" + route.good + "}]", "{" + route.good + "} null",
			"{" + route.good + "," + route.good + "}", "{" + route.good + "," + strings.ToUpper(name) + ":null}", "{" + route.good + `,"\u00` + fmt.Sprintf("%02x", name[1]) + name[2:] + ":null}",
			"{" + name + `:[null]}`, "{" + name + `:{}}`, `{"no_such_member":1}`,
		} {
			if got := r.want(400, "invalid_argument", route.method, route.path, body).problem(t); got.Detail == "" {
				t.Errorf("%s %s %s: no detail", route.method, route.path, body)
			}
		}
		if !strings.Contains(route.path, "/kv/") { // where null is as good as none
			r.want(400, "invalid_argument", route.method, route.path, "{"+name+":null}")
		}
	}
	if r.b.asked != nil {
		t.Errorf("repairs were started: %v", r.b.asked)
	}
	// The decoder folds the long s to s.
	if why := checkMembers([]byte(`{"partitions":[1],"partition\u017f":[]}`), true); why == "" {
		t.Error("a member that is there twice, in letters that the decoder takes for the same")
	}
	if why := checkMembers([]byte(`{"operations":[{"op":"delete","key":"a\\\"b\\","value":null , "context":null},{"op":"put"}]}`), true); why != "" {
		t.Errorf("null in a batch, where it is the same as none: %s", why)
	}
}

// The cluster's limits have an error of their own, which says what to do.
func TestTooManyBuckets(t *testing.T) {
	r := newRig(t)
	s := *r.b.ring.State
	s.Buckets = maps.Clone(s.Buckets)
	for i := range hashring.MaxBuckets {
		s.Buckets[fmt.Sprint("b", i)] = hashring.Bucket{}
	}
	_, r.b.propose = s.Apply(s.Version+1, hashring.Command{Kind: hashring.KindCreateBucket, CreateBucket: &hashring.Bucket{Name: "more"}})
	if p := r.want(409, "limit_reached", "POST", "/v1/buckets", `{"name":"more"}`).problem(t); !strings.Contains(p.Detail, "1024") || !strings.Contains(p.Detail, "delete one") {
		t.Errorf("%+v", p)
	}
}

// Building and suspect owners do not count.
func TestHealthCountsFullOwners(t *testing.T) {
	owners := []hashring.SID{testSID(1), testSID(2), testSID(3)}
	ring := hashring.NewRing(&hashring.State{
		Stores: []hashring.Store{{SID: testSID(1), State: hashring.StoreUp}, {SID: testSID(2), State: hashring.StoreUp}, {SID: testSID(3), State: hashring.StoreUp}, {SID: testSID(4), State: hashring.StoreSuspect}},
		Partitions: []hashring.Partition{
			{Replicas: owners, Building: owners[2:]},
			{Replicas: owners, Building: owners[1:]},
			{Replicas: []hashring.SID{testSID(1), testSID(2), testSID(4)}},
			{Replicas: owners},
		}})
	for _, c := range []struct {
		down byte
		want PartitionHealth
	}{
		{0, PartitionHealth{Total: 4, OK: 1, Degraded: 3}},
		{1, PartitionHealth{Total: 4, Degraded: 1, BelowQuorum: 2, Lost: 1}},
		{3, PartitionHealth{Total: 4, Degraded: 4}},
	} {
		if got := Health(ring, func(s hashring.SID) bool { return s != testSID(c.down) }); got != c.want {
			t.Errorf("%d down: %+v, want %+v", c.down, got, c.want)
		}
	}
}

// A node's state is what it serves.
func TestNodeStates(t *testing.T) {
	ring := hashring.NewRing(&hashring.State{})
	since := time.Date(2026, 12, 20, 0, 47, 12, 5, time.UTC)
	for _, c := range []struct {
		registered hashring.StoreState
		building   int
		sight      Liveness
		want       NodeState
	}{
		{hashring.StoreUp, 0, Liveness{Alive: true}, NodeUp},
		{hashring.StoreUp, 3, Liveness{Alive: true}, NodeBuilding},
		{hashring.StoreUp, 3, Liveness{}, NodeDown},
		{hashring.StoreUp, 0, Liveness{Since: since}, NodeDown},
		{hashring.StoreUp, 0, Liveness{Since: since, Stopped: true}, NodeStopped},
		{hashring.StoreUp, 0, Liveness{Alive: true, Silent: "refused"}, NodeDown},
		{hashring.StoreUp, 0, Liveness{Alive: true, Refused: "rolled back"}, NodeRefused},
		{hashring.StoreUp, 0, Liveness{Stopped: true, Refused: "retired"}, NodeRefused},
		{hashring.StoreUp, 0, Liveness{Alive: true, Starting: "not yet"}, NodeStarting},
		{hashring.StoreUp, 0, Liveness{Unfit: "damaged"}, NodeSuspect},
		{hashring.StoreSuspect, 0, Liveness{Alive: true}, NodeSuspect},
		{hashring.StoreDraining, 0, Liveness{Alive: true}, NodeDraining},
		{hashring.StoreRetired, 0, Liveness{Alive: true}, NodeRetired},
	} {
		got, note := c.sight.state(ring, &hashring.Store{SID: testSID(1), State: c.registered}, c.building)
		if got != c.want {
			t.Errorf("%s, %+v: %s, want %s", c.registered, c.sight, got, c.want)
		}
		if got == NodeRefused && !strings.Contains(note, c.sight.Refused) || got.Serves() && note != "" {
			t.Errorf("%s: %q", got, note)
		}
	}
}

func TestCluster(t *testing.T) {
	r := newRig(t)
	r.b.dead[testSID(2)] = true
	r.b.status = ClusterStatus{Cluster: testSID(99).String(), RaftLeader: "n1", Voters: 3, Hints: HintStatus{5, 600, 2}}
	got := decodeInto[ClusterStatus](t, r.want(200, "", "GET", "/v1/cluster", ""))
	if got.RingVersion != r.b.ring.Version || got.RaftLeader != "n1" || got.Partitions != (PartitionHealth{Total: 8, Degraded: 8}) || got.Hints.Pending != 5 {
		t.Errorf("%+v", got)
	}
	if len(got.Nodes) != 4 || got.Nodes[1].Alive || !got.Nodes[0].Alive || got.Nodes[0].Partitions != 8 || got.Nodes[0].Note != "" ||
		got.Nodes[3].Partitions != 0 || got.Nodes[3].Note != NoteOwnsNothing || got.Nodes[3].State != NodeUp || got.Nodes[1].State != NodeDown {
		t.Errorf("%+v", got.Nodes)
	}
}

func TestRing(t *testing.T) {
	r := newRig(t)
	a := r.want(200, "", "GET", "/v1/cluster/ring", "")
	got := decodeInto[render.RingView](t, a)
	tag := fmt.Sprintf("%q", fmt.Sprint(r.b.ring.Version))
	if got.RingVersion != r.b.ring.Version || a.Header.Get("ETag") != tag || len(got.Partitions) != 8 || len(got.Nodes) != 4 {
		t.Errorf("%+v %v", got, a.Header)
	}
	if p := got.Partitions[3]; p.ID != 3 || p.Epoch == 0 || p.Primary != nil || len(p.Replicas) != 3 || !strings.HasPrefix(p.Replicas[0], "n") {
		t.Errorf("%+v", p)
	}
	if n := got.Nodes[0]; n.Name != "n1" || n.API != "127.0.0.1:7401" || n.SID != testSID(1).String() || n.State != hashring.StoreUp {
		t.Errorf("%+v", n)
	}
	if a = r.want(304, "", "GET", "/v1/cluster/ring", "", "If-None-Match: "+tag); len(a.body) != 0 || a.Header.Get("ETag") != tag {
		t.Errorf("%v", a.Header)
	}
	r.want(200, "", "GET", "/v1/cluster/ring", "", `If-None-Match: "1"`, fmt.Sprintf("Quorate-Ring: %d", got.RingVersion+1))
	if r.b.refreshed != 1 {
		t.Error("a newer ring version did not make the node look")
	}
	r.want(400, "invalid_argument", "GET", "/v1/cluster/ring", "", "Quorate-Ring: x")
}

func TestLocate(t *testing.T) {
	r := newRig(t)
	got := decodeInto[locateJSON](t, r.want(200, "", "GET", "/v1/cluster/locate?bucket=default&key=a%2Fb", ""))
	p := r.b.ring.PartitionOf(protocol.Hash("default", []byte("a/b")))
	if got.Partition != p || len(got.Replicas) != 3 || fmt.Sprint(got.Fallbacks) != "[n4]" || got.Epoch == 0 {
		t.Errorf("%+v", got)
	}
	if again := decodeInto[locateJSON](t, r.want(200, "", "GET", "/v1/cluster/locate?bucket=default&key64=YS9i", "")); again.Partition != p {
		t.Errorf("%+v", again)
	}
	if len(r.b.requests()) != 0 {
		t.Error("locate asked the core")
	}
}

func TestInspect(t *testing.T) {
	r := newRig(t)
	o := object(sibling(1, 1, 1000, "", "v"))
	r.b.answer(&step.Reply{RingVersion: 60, Epoch: 2, Partition: 5, AtMS: 3500, Inspect: []step.InspectRow{
		{Store: testSID(1), State: step.Present, Hash: o.Hash(), Dots: []version.Dot{{Actor: 1, Counter: 1}}, Size: 40, HLC: version.HLCFromMS(1000), InSync: true},
		{Store: testSID(2), State: step.Absent},
		{Store: testSID(3), State: step.Unreachable},
		{Store: testSID(4), State: step.TombstoneState, Hash: 7, Fallback: true},
	}})
	got := decodeInto[inspectJSON](t, r.want(200, "", "GET", "/v1/inspect/default/a/b", ""))
	if got.Key != "a/b" || got.Partition != 5 || got.Epoch != 2 || len(got.Replicas) != 4 {
		t.Fatalf("%+v", got)
	}
	if x := got.Replicas[0]; x.Node != "n1" || x.Role != "owner" || x.State != "present" || x.ETag != protocol.ETag(o.Hash()) || !x.InSync || x.Size != 40 || *x.AgeMS != 2500 || x.Dots[0] != "0000000000000001-1" {
		t.Errorf("%+v", x)
	}
	if x := got.Replicas[2]; x.State != "unreachable" || x.InSync || x.ETag != "" {
		t.Errorf("%+v", x)
	}
	if x := got.Replicas[3]; x.Role != "fallback" || x.State != "tombstone" || x.Node != "n4" {
		t.Errorf("%+v", x)
	}
	if req := r.b.last(t); req.Op != protocol.OpInspect || string(req.Key) != "a/b" {
		t.Errorf("%+v", req)
	}
	got = decodeInto[inspectJSON](t, r.want(200, "", "GET", "/v1/inspect/default?key64=_w", ""))
	if got.Key64 != "_w" || got.Key != "\uFFFD" {
		t.Errorf("%+v", got)
	}
	r.want(400, "invalid_argument", "GET", "/v1/inspect/default/", "")
	r.want(400, "invalid_argument", "GET", "/v1/inspect/default/k", "", "Quorate-Consistency: one")
}

func TestProbes(t *testing.T) {
	r := newRig(t)
	r.b.checks = []Check{{"ring", true, "version 60"}, {"peers", false, "n3 has not been tried"}}
	r.want(200, "", "GET", "/livez", "")
	r.want(200, "", "HEAD", "/livez?verbose", "")
	a := r.want(503, "starting", "GET", "/readyz", "")
	if p := a.problem(t); len(p.Checks) != 2 || !strings.Contains(p.Detail, "n3 has not been tried") || a.Header.Get("Retry-After") != "1" {
		t.Errorf("%+v", p)
	}
	r.b.checks[1].OK = true
	if a = r.want(200, "", "GET", "/readyz", ""); string(a.body) != `{"status":"ready"}`+"\n" {
		t.Errorf("%s", a.body)
	}
	if a = r.want(200, "", "GET", "/readyz?verbose", ""); !strings.Contains(string(a.body), `"version 60"`) {
		t.Errorf("%s", a.body)
	}
}

func TestHintsCannotBeDeleted(t *testing.T) {
	r := newRig(t)
	r.want(405, "method_not_allowed", "DELETE", "/v1/hints", "")
}

// An action without arguments does not ignore a body: {"partition":3} would cancel all moves.
func TestActionsRefuseArguments(t *testing.T) {
	r := newRig(t)
	r.b.propose = errors.New("a body that must be refused was carried out")
	for _, path := range []string{"/v1/operations/moves:pause", "/v1/operations/moves:cancel", "/v1/cluster/plans/1.a.b.c:apply"} {
		for _, body := range []string{"null", "[]", `{"partition":3}`} {
			r.want(400, "invalid_argument", "POST", path, body)
		}
	}
}
