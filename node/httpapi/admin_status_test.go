package httpapi

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/topk"
	"github.com/quoratedb/quorate/node/admin"
	"github.com/quoratedb/quorate/protocol"
)

func TestCluster(t *testing.T) {
	r := newRig(t)
	r.b.dead[testSID(2)] = true
	r.b.survey.ClusterStatus = protocol.ClusterStatus{
		Cluster:    testSID(99).String(),
		RaftLeader: "n1",
		Voters:     3,
		Hints:      protocol.HintTotals{Pending: 5, Bytes: 600, DirtyPartitions: 2},
	}
	got := document[protocol.ClusterStatus](r, 200, "GET", "/v1/cluster", "")
	if got.RingVersion != r.b.ring.Version || got.RaftLeader != "n1" || got.Hints.Pending != 5 || len(got.Nodes) != 4 {
		t.Fatalf("got %+v, want the survey's figures, the ring's version and four nodes", got)
	}
	if want := (protocol.PartitionHealth{Total: 8, Degraded: 8}); got.Partitions != want {
		t.Errorf("got the partitions %+v, want %+v", got.Partitions, want)
	}
	if n1 := got.Nodes[0]; !n1.Alive || n1.Partitions != 8 || n1.Note != "" {
		t.Errorf("got %+v, want a live owner of 8 partitions without a note", n1)
	}
	if n2 := got.Nodes[1]; n2.Alive || n2.State != protocol.NodeDown {
		t.Errorf("got %+v, want it down", n2)
	}
	if n4 := got.Nodes[3]; n4.Partitions != 0 || n4.Note != admin.NoteOwnsNothing || n4.State != protocol.NodeUp {
		t.Errorf("got %+v, want it up with a note that it owns nothing", n4)
	}
}

func TestStrongHealth(t *testing.T) {
	r := newRig(t)
	health := func() *protocol.StrongHealth {
		return document[protocol.ClusterStatus](r, 200, "GET", "/v1/cluster", "").Strong
	}
	if got := health(); got != nil {
		t.Errorf("got %+v without a strong bucket, want nothing", got)
	}
	r.want(201, "", "POST", "/v1/buckets", `{"name":"s","mode":"strong"}`)
	got := health()
	if got.Partitions != 8 || got.Active != 0 || len(got.Inactive) != 8 {
		t.Fatalf("got %+v, want 8 inactive partitions", got)
	}
	if first := got.Inactive[0]; first.Primary == nil || !strings.Contains(first.Why, "taking over") {
		t.Errorf("got %+v, want a primary that is taking over", first)
	}

	r.rewriteRing(func(state *hashring.State) {
		for p := range state.Partitions {
			config := *state.Partitions[p].Strong
			config.Activated = true
			state.Partitions[p].Strong = &config
		}
	})
	if got := health(); got.Active != 8 || got.Inactive == nil || len(got.Inactive) != 0 {
		t.Errorf("got %+v, want 8 active partitions and an empty list", got)
	}
	first := &r.b.ring.Partitions[0]
	r.b.dead[first.Primary] = true
	if got := health(); got.Active == 8 || got.Inactive[0].ID != 0 || !strings.Contains(got.Inactive[0].Why, "not reachable") {
		t.Errorf("got %+v, want the primary of partition 0 unreachable", got)
	}
	for _, sid := range first.Strong.Sets[0] {
		r.b.dead[sid] = true
	}
	if got := health(); !strings.Contains(got.Inactive[0].Why, "0 of its 3 members") {
		t.Errorf("got %+v, want partition 0 without members", got)
	}
}

func TestLocate(t *testing.T) {
	r := newRig(t)
	got := document[protocol.Location](r, 200, "GET", "/v1/cluster/locate?bucket=default&key=a%2Fb", "")
	p := r.b.ring.PartitionOf(protocol.Hash("default", []byte("a/b")))
	if got.Partition != p || got.Epoch == 0 || got.Primary != nil {
		t.Errorf("got %+v, want partition %d with an epoch and no primary", got, p)
	}
	if len(got.Replicas) != 3 || !slices.Equal(got.Fallbacks, []string{"n4"}) {
		t.Errorf("got %+v, want three replicas and the fallback n4", got)
	}
	if got := document[protocol.Location](r, 200, "GET", "/v1/cluster/locate?bucket=default&key64=YS9i", ""); got.Partition != p {
		t.Errorf("for the same key in base64: got partition %d, want %d", got.Partition, p)
	}

	r.want(201, "", "POST", "/v1/buckets", `{"name":"s","mode":"strong"}`)
	got = document[protocol.Location](r, 200, "GET", "/v1/cluster/locate?bucket=s&key=k", "")
	partition := &r.b.ring.Partitions[got.Partition]
	primary, _ := r.b.ring.Store(partition.Primary)
	if got.Primary == nil || *got.Primary != primary.Node || got.Epoch != partition.Strong.Epoch {
		t.Errorf("got %+v, want the primary %s and the epoch %d", got, primary.Node, partition.Strong.Epoch)
	}
	if len(got.Replicas) != 3 || len(got.Fallbacks) != 0 {
		t.Errorf("got %+v, want three members and no fallbacks", got)
	}
	if got := document[protocol.Location](r, 200, "GET", "/v1/cluster/locate?bucket=default&key=k", ""); got.Primary != nil {
		t.Errorf("got %+v, want no primary for an eventual bucket", got)
	}
	if len(r.b.requests()) != 0 {
		t.Error("locate asked a shard, although the ring has the answer")
	}
}

func TestRingShowsStrongConfigurations(t *testing.T) {
	r := newRig(t)
	r.makeStrong()
	partitions := document[protocol.Ring](r, 200, "GET", "/v1/cluster/ring", "").Partitions
	if plain := partitions[1]; plain.Strong != nil || plain.Primary != nil {
		t.Errorf("got %+v, want no strong configuration and no primary", plain)
	}
	strong := partitions[2]
	if strong.Primary == nil || *strong.Primary != "n1" || strong.Strong == nil {
		t.Fatalf("got %+v, want a strong configuration and the primary n1", strong)
	}
	const want = "{Epoch:5 Active:true Sets:[[n1 n2 n3]] Learners:[n4] PossibleLoss:false}"
	if got := fmt.Sprintf("%+v", *strong.Strong); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// An orchestrator goes on to the next node once this one holds everything again.
func TestReadyInSync(t *testing.T) {
	r := newRig(t)
	r.want(200, "", "GET", "/readyz?sync", "")
	r.rewriteRing(func(state *hashring.State) { state.Partitions[2].Building = []hashring.SID{testSID(1)} })
	r.want(200, "", "GET", "/readyz", "")
	r.want(503, "starting", "GET", "/readyz?sync", "").wantDetail(t, "1 of its 8 partitions are not full yet")
}

func TestSafeToStop(t *testing.T) {
	r := newRig(t)
	const path = "/v1/cluster/safe-to-stop?nodes="
	if got := document[protocol.StopVerdict](r, 200, "GET", path+"n1,n4", ""); !got.Safe || got.Suffer != 0 {
		t.Errorf("got %+v, want it safe to stop one owner and a node that owns nothing", got)
	}
	r.b.dead[testSID(2)] = true
	got := document[protocol.StopVerdict](r, 200, "GET", path+"n1", "")
	if got.Safe || got.Suffer != 8 || !slices.Equal(got.Until, []string{"n2"}) {
		t.Fatalf("got %+v, want 8 partitions to suffer until n2 is back", got)
	}
	if why, want := got.Partitions[0].Why, "too few of its replicas would be left for a quorum"; why != want {
		t.Errorf("got the reason %q, want %q", why, want)
	}
	r.want(404, "not_found", "GET", path+"n9", "")
	r.want(400, "invalid_argument", "GET", path, "")
}

func TestOverviewAgreesWithTheOtherRoutes(t *testing.T) {
	r := newRig(t)
	overview := func(tag string) protocol.Overview {
		return document[protocol.Overview](r, 200, "GET", "/v1/overview?layout="+tag, "")
	}
	tag := "none"
	for dies := byte(1); dies <= 4; dies++ { // first no node is dead, last all three owners
		got := overview(tag)
		layout := got.Layout
		if layout == nil {
			t.Fatal("the layout has changed, but was not sent")
		}
		counted := got.Cluster.Partitions
		if len(layout.Degraded) != counted.Degraded || len(layout.BelowQuorum) != counted.BelowQuorum || len(layout.Lost) != counted.Lost {
			t.Errorf("the layout is %+v, but the cluster counts %+v", layout, counted)
		}
		for _, node := range got.Cluster.Nodes {
			verdict := document[protocol.StopVerdict](r, 200, "GET", "/v1/cluster/safe-to-stop?nodes="+node.Name, "")
			store := layout.Stores[node.SID]
			if store.Safe != verdict.Safe || store.Suffer != verdict.Suffer || len(store.Full) != node.Partitions {
				t.Errorf("the layout of %s is %+v, but safe-to-stop says %+v", node.Name, store, verdict)
			}
		}
		tag = layout.Tag
		if overview(tag).Layout != nil {
			t.Error("a known layout was sent again")
		}
		r.b.dead[testSID(dies)] = true
	}
}

func TestRequireTrust(t *testing.T) {
	r := newRig(t)
	const path = "/v1/cluster/trust"
	r.want(409, "conflict", "POST", path, `{"mode":"require"}`).wantDetail(t, "n1 does not answer")
	r.report(func(node *protocol.NodeStatus) {
		node.Version = "1"
		node.Trust = &protocol.NodeTrust{Issuer: "ca", Authorities: []string{"ca"}, GossipKeys: []string{"key"}}
	})
	r.want(400, "invalid_argument", "POST", path, `{"mode":"accept"}`)
	for range 2 {
		r.want(200, "", "POST", path, `{"mode":"require"}`)
		if !r.b.ring.TrustRequired {
			t.Error("the ring does not require trust")
		}
	}
}

func TestHotKeysOfAllNodesAreMerged(t *testing.T) {
	hash := func(key string) uint64 { return protocol.Hash("default", []byte(key)) }
	counted := func(key string, count, err float64) topk.Item {
		return topk.Item{Hash: hash(key), Group: "default", Name: []byte(key), Count: count, Error: err}
	}
	hot := func(key string, seconds int, relieved map[string]float64) admin.HotKeyState {
		return admin.HotKeyState{Bucket: "default", Key: []byte(key), Hash: hash(key), Seconds: seconds, Relieved: relieved}
	}
	cooled := func(key string, seconds int) admin.HotKeyState {
		return admin.HotKeyState{Bucket: "default", Key: []byte(key), Hash: hash(key), Seconds: seconds, Cooled: true}
	}
	inDeletedBucket := topk.Item{Hash: 1, Group: "deleted", Name: []byte("k"), Count: 300}
	r := newRig(t)
	r.b.hotKeys = []admin.NodeHotKeys{
		{Node: "n3"},
		{
			Node:     "n2",
			Answered: true,
			Mode:     "watch",
			Reads:    topk.Summary{Items: []topk.Item{counted("hot", 300, 0), inDeletedBucket}, Total: 800, Floor: 5},
			Writes:   topk.Summary{Items: []topk.Item{counted("\xff", 100, 0)}, Total: 100},
			Clients:  topk.Summary{Items: []topk.Item{{Hash: 1, Group: "10.0.0.7", Count: 900}}, Total: 900},
			Keys:     []admin.HotKeyState{hot("hot", 9, map[string]float64{"shared_reads": 100}), cooled("was", 20)},
		},
		{
			Node:     "n1",
			Answered: true,
			Mode:     "relieve",
			Reads:    topk.Summary{Items: []topk.Item{counted("hot", 710, 10), counted("chance", 11, 10)}, Total: 1100, Floor: 10},
			Bytes:    topk.Summary{Items: []topk.Item{counted("large", 9e6, 0)}, Total: 1e7},
			Clients:  topk.Summary{Items: []topk.Item{{Hash: 1, Group: "10.0.0.7", Count: 100}}, Total: 1100},
			Keys:     []admin.HotKeyState{hot("hot", 4, map[string]float64{"shared_reads": 500, "cache": 0}), cooled("was", 3)},
		},
	}
	report := document[protocol.HotKeyReport](r, 200, "GET", "/v1/hotkeys", "")
	rows := ""
	for _, key := range report.Keys {
		name := key.Key64
		if key.Key != nil {
			name = *key.Key
		}
		rows += fmt.Sprintln(name, key.RateBounds, key.Share, key.State, key.ForMS, key.HotAt, key.Relief)
	}
	const want = `hot {1000 10} 0.5 hot 9000 [n1 n2] map[shared_reads:600]
was {0 15} 0 cooled 3000 [] map[]
large {0 15} 0 normal 0 [] map[]
_w {100 15} 0.05 normal 0 [] map[]
`
	if rows != want {
		t.Fatalf("got the rows\n%swant\n%s", rows, want)
	}
	location := document[protocol.Location](r, 200, "GET", "/v1/cluster/locate?bucket=default&key=hot", "")
	if key := report.Keys[0]; key.Partition != location.Partition || !slices.Equal(key.Replicas, location.Replicas) {
		t.Errorf("got %+v, but the key is at %+v", key, location)
	}
	if got, want := fmt.Sprint(report.Clients), "[{10.0.0.7 {1000 0} 0.5}]"; got != want {
		t.Errorf("got the clients %s, want %s", got, want)
	}
	wantNodes := []protocol.HotKeyNode{
		{Node: "n1", Answered: true, Requests: 1100},
		{Node: "n2", Answered: true, Requests: 900, Note: "runs with --hot-keys=watch; it relieves no keys"},
		{Node: "n3", Note: "did not answer; its clients are not counted"},
	}
	if !slices.Equal(report.Nodes, wantNodes) {
		t.Errorf("got the nodes %+v, want %+v", report.Nodes, wantNodes)
	}
}
