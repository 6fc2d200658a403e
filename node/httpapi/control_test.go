package httpapi

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// An invalid JSON body changes nothing. Where a missing member means "everything", null must not count as
// missing.
func TestOddJSONChangesNothing(t *testing.T) {
	r := newRig(t)
	r.b.ring = hashring.NewRing(strongState(t))
	r.b.propose = errors.New("a body that must be refused was carried out")
	for _, route := range []struct{ method, path, good string }{
		{"POST", "/v1/repair", `"partition":1`},
		{"POST", "/v1/cluster/recover", `"partitions":[1]`},
		{"POST", "/v1/cluster/primaries", `"partition":1,"to":"n1"`},
		{"POST", "/v1/buckets", `"name":"b"`},
		{"PATCH", "/v1/buckets/default", `"r":1`},
		{"POST", "/v1/counter/s/k", `"delta":1`},
		{"POST", "/v1/kv/default:get", `"keys":["a"]`},
		{"POST", "/v1/kv/default:batch", `"operations":[{"op":"delete","key":"a"}]`},
	} {
		name, _, _ := strings.Cut(route.good, ":")
		for _, body := range []string{
			"null", " null ", "[]", "[{" + route.good + "}]", "true", "7", `"text"`, "{", "{" + route.good,
			"{" + route.good + "} {}", "{" + route.good + "}]", "{" + route.good + "} null",
			"{" + route.good + "," + route.good + "}", "{" + route.good + "," + strings.ToUpper(name) + ":null}",
			"{" + route.good + `,"\u00` + fmt.Sprintf("%02x", name[1]) + name[2:] + ":null}",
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
}

func TestRing(t *testing.T) {
	r := newRig(t)
	a := r.want(200, "", "GET", "/v1/cluster/ring", "")
	got := decodeInto[protocol.Ring](t, a)
	tag := fmt.Sprintf("%q", fmt.Sprint(r.b.ring.Version))
	if got.Version != r.b.ring.Version || a.Header.Get("ETag") != tag || len(got.Partitions) != 8 || len(got.Nodes) != 4 {
		t.Errorf("unexpected result %+v, headers %v", got, a.Header)
	}
	if p := got.Partitions[3]; p.ID != 3 || p.Epoch == 0 || p.Primary != nil || len(p.Replicas) != 3 ||
		!strings.HasPrefix(p.Replicas[0], "n") {
		t.Errorf("unexpected problem %+v", p)
	}
	if n := got.Nodes[0]; n.Name != "n1" || n.API != "127.0.0.1:7401" || n.SID != testSID(1).String() || n.State != "up" {
		t.Errorf("unexpected result %+v", n)
	}
	a = r.want(304, "", "GET", "/v1/cluster/ring", "", "If-None-Match: "+tag)
	if len(a.body) != 0 || a.Header.Get("ETag") != tag {
		t.Errorf("unexpected headers %v", a.Header)
	}
	r.want(200, "", "GET", "/v1/cluster/ring", "", `If-None-Match: "1"`, fmt.Sprintf("Quorate-Ring: %d", got.Version+1))
	if r.b.refreshed != 1 {
		t.Error("a newer ring version did not make the node look")
	}
	r.want(400, "invalid_argument", "GET", "/v1/cluster/ring", "", "Quorate-Ring: x")
}

func TestInspect(t *testing.T) {
	r := newRig(t)
	o := object(sibling(1, 1, 1000, "", "v"))
	r.b.answer(&step.Reply{RingVersion: 60, Epoch: 2, Partition: 5, AtMS: 3500, Inspect: []step.InspectRow{
		{
			Store:  testSID(1),
			State:  step.Present,
			Hash:   o.Hash(),
			Dots:   []version.Dot{{Actor: 1, Counter: 1}},
			Size:   40,
			HLC:    version.HLCFromMS(1000),
			InSync: true,
		},
		{Store: testSID(2), State: step.Absent},
		{Store: testSID(3), State: step.Unreachable},
		{Store: testSID(4), State: step.TombstoneState, Hash: 7, Fallback: true},
	}})
	got := decodeInto[protocol.Inspection](t, r.want(200, "", "GET", "/v1/inspect/default/a/b", ""))
	if got.Key != "a/b" || got.Partition != 5 || got.Epoch != 2 || len(got.Replicas) != 4 {
		t.Fatalf("unexpected result %+v", got)
	}
	if x := got.Replicas[0]; x.Node != "n1" || x.Role != "owner" || x.State != "present" ||
		x.ETag != protocol.ETag(o.Hash()) || !x.InSync || x.Size != 40 || *x.AgeMS != 2500 || x.Dots[0] != "0000000000000001-1" {
		t.Errorf("unexpected result %+v", x)
	}
	if x := got.Replicas[2]; x.State != "unreachable" || x.InSync || x.ETag != "" {
		t.Errorf("unexpected result %+v", x)
	}
	if x := got.Replicas[3]; x.Role != "fallback" || x.State != "tombstone" || x.Node != "n4" {
		t.Errorf("unexpected result %+v", x)
	}
	if req := r.b.last(t); req.Op != protocol.OpInspect || string(req.Key) != "a/b" {
		t.Errorf("unexpected request %+v", req)
	}
	got = decodeInto[protocol.Inspection](t, r.want(200, "", "GET", "/v1/inspect/default?key64=_w", ""))
	if got.Key64 != "_w" || got.Key != "\uFFFD" {
		t.Errorf("unexpected result %+v", got)
	}
	r.want(400, "invalid_argument", "GET", "/v1/inspect/default/", "")
	r.want(400, "invalid_argument", "GET", "/v1/inspect/default/k", "", "Quorate-Consistency: one")
}

func TestProbes(t *testing.T) {
	r := newRig(t)
	r.b.checks = []protocol.Check{{Name: "ring", OK: true, Detail: "version 60"}, {Name: "peers", Detail: "n3 has not been tried"}}
	r.want(200, "", "GET", "/livez", "")
	r.want(200, "", "HEAD", "/livez?verbose", "")
	a := r.want(503, "starting", "GET", "/readyz", "")
	if p := a.problem(t); len(p.Checks) != 2 || !strings.Contains(p.Detail, "n3 has not been tried") || a.Header.Get("Retry-After") != "1" {
		t.Errorf("unexpected problem %+v", p)
	}
	r.b.checks[1].OK = true
	a = r.want(200, "", "GET", "/readyz", "")
	if string(a.body) != `{"status":"ready"}`+"\n" {
		t.Errorf("unexpected body %s", a.body)
	}
	a = r.want(200, "", "GET", "/readyz?verbose", "")
	if !strings.Contains(string(a.body), `"version 60"`) {
		t.Errorf("unexpected body %s", a.body)
	}
}
