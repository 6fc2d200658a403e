package httpapi

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
)

// movingRig is the cluster of testState with stores that can move places; n4 owns nothing yet.
func movingRig(t *testing.T) *rig {
	r := newRig(t)
	s := *testState(t)
	s.Feature = hashring.FeatureMoves
	s.Stores = slices.Clone(s.Stores)
	for i := range s.Stores {
		s.Stores[i].FeatureMax = hashring.FeatureMoves
	}
	if err := s.Check(); err != nil {
		t.Fatal(err)
	}
	r.b.ring = hashring.NewRing(&s)
	return r
}

// settle carries out what the ring's plan asks for, as the leader and the nodes would.
func (r *rig) settle() {
	r.t.Helper()
	for range 30 {
		plan := hashring.PlanBalance(r.b.ring.State, hashring.Aims{})
		if len(plan.Changes) == 0 {
			return
		}
		for _, c := range plan.Changes {
			for _, kind := range []hashring.PlaceKind{c.Kind, hashring.PlaceJoint, hashring.PlaceGone} {
				part := &r.b.ring.Partitions[c.Partition]
				if c.Kind, c.Epoch, c.Session = kind, part.PlanEpoch(), part.Session; kind == hashring.PlaceCopy {
					c.Session = 0
				}
				if _, err := r.b.Propose(r.t.Context(), hashring.Command{Kind: hashring.KindPlaces, Places: &hashring.Places{Changes: []hashring.PlaceChange{c}}}); err != nil {
					r.t.Fatal(err)
				}
			}
		}
	}
	r.t.Fatal("the plans do not end")
}

func TestDrainAndRemoveANode(t *testing.T) {
	r := movingRig(t)
	if a := r.want(404, "not_found", "POST", "/v1/nodes/n9:drain", ""); !strings.Contains(a.problem(t).Detail, "it has 4: n1, n2, n3, n4") {
		t.Errorf("%s", a.body)
	}
	r.want(404, "not_found", "POST", "/v1/nodes/n1:stop", "")
	r.want(409, "conflict", "POST", "/v1/nodes/n1:undrain", "")
	if a := r.want(409, "conflict", "POST", "/v1/nodes/n1:decommission", ""); !strings.Contains(a.problem(t).Detail, "8 partitions depend on it: drain it first") {
		t.Errorf("%s", a.body)
	}
	if n := NodesFromRing(r.b.ring, func(sid hashring.SID) Liveness { return Liveness{Alive: sid != testSID(4)} })[3]; n.State != NodeDown || !strings.Contains(n.Note, "quorate node remove n4") {
		t.Errorf("a dead newcomer: %+v", n)
	}
	got := decodeInto[nodeChanged](t, r.want(202, "", "POST", "/v1/nodes/n1:drain", ""))
	if got.Node != "n1" || got.State != "draining" || got.Places != 8 || got.Operation != "drain-n1" {
		t.Errorf("%+v", got)
	}
	r.want(202, "", "POST", "/v1/nodes/n1:drain", "{}") // again
	if a := r.want(409, "conflict", "POST", "/v1/nodes/n1:decommission", ""); !strings.Contains(a.problem(t).Detail, "8 partitions depend on it: wait until it is drained") {
		t.Errorf("%s", a.body)
	}
	version := r.b.ring.Version
	if a := r.want(409, "conflict", "POST", "/v1/nodes/n2:drain", ""); !strings.Contains(a.problem(t).Detail, "2 stores remain, and partitions have 3 replicas") || r.b.ring.Version != version {
		t.Errorf("%s", a.body)
	}
	all := decodeInto[operationsJSON](t, r.want(200, "", "GET", "/v1/operations", ""))
	if len(all.Operations) != 2 || all.Operations[1].ID != "drain-n1" || all.Operations[1].Left != 8 || all.Operations[1].State != "running" {
		t.Errorf("%+v", all)
	}
	r.settle()
	if n := NodesFromRing(r.b.ring, func(hashring.SID) Liveness { return Liveness{Alive: true} })[0]; n.State != NodeDraining || !strings.Contains(n.Note, "quorate node remove n1") {
		t.Errorf("%+v", n)
	}
	if o := decodeInto[operationJSON](t, r.want(200, "", "GET", "/v1/operations/drain-n1", "")); o.State != "done" || o.Left != 0 {
		t.Errorf("%+v", o)
	}
	if got := decodeInto[nodeChanged](t, r.want(200, "", "POST", "/v1/nodes/n1:decommission", "")); got.State != "retired" {
		t.Errorf("%+v", got)
	}
	r.want(404, "not_found", "POST", "/v1/nodes/n1:undrain", "")
	if a := r.want(404, "not_found", "GET", "/v1/operations/drain-n1", ""); !strings.Contains(a.problem(t).Detail, "is not draining; a drain ends") {
		t.Errorf("who waits for a drain that is taken back is told: %s", a.body)
	}
}

// Removing a lost node reports what may be lost and requires accept_loss.
func TestRemoveALostNode(t *testing.T) {
	r := movingRig(t)
	r.b.dead[testSID(2)] = true
	s := *r.b.ring.State
	s.Partitions = slices.Clone(s.Partitions)
	s.Partitions[2].Strong = strongRing(t).Partitions[2].Strong // a partition that needs it twice counts once
	r.b.ring = hashring.NewRing(&s)
	if a := r.want(409, "conflict", "POST", "/v1/nodes/n2:decommission", ""); !strings.Contains(a.problem(t).Detail, "8 partitions depend on it") {
		t.Errorf("%s", a.body)
	}
	if o := decodeInto[operationJSON](t, r.want(200, "", "GET", "/v1/operations/moves", "")); !strings.Contains(o.Note, "nodes with data that are not serving: n2") {
		t.Errorf("nothing moves, and it does not say why: %+v", o)
	}
	r.want(200, "", "POST", "/v1/nodes/n2:decommission", `{"accept_loss":true}`)
}

func TestPauseAndCancelMoves(t *testing.T) {
	r := movingRig(t)
	part := &r.b.ring.Partitions[3]
	if _, err := r.b.Propose(t.Context(), hashring.Command{Kind: hashring.KindPlaces, Places: &hashring.Places{Changes: []hashring.PlaceChange{
		{Partition: 3, Epoch: part.PlanEpoch(), Kind: hashring.PlaceCopy, From: part.Replicas[0], To: testSID(4)}}}}); err != nil {
		t.Fatal(err)
	}
	got := decodeInto[operationsJSON](t, r.want(200, "", "POST", "/v1/operations/moves:pause", ""))
	if !got.Paused || got.Operations[0].State != "paused" || got.Operations[0].Moving != 1 || fmt.Sprintf("%d %s %s", got.Moves[0].Partition, got.Moves[0].To, got.Moves[0].Stage) != "3 n4 copy" {
		t.Errorf("%+v", got)
	}
	r.want(200, "", "POST", "/v1/operations/moves:pause", "")
	if note := got.Operations[0].Note; !strings.Contains(note, "quorate ring resume") {
		t.Errorf("it does not say how to go on: %q", note)
	}
	if got = decodeInto[operationsJSON](t, r.want(200, "", "POST", "/v1/operations/moves:resume", "")); got.Paused || got.Operations[0].Note != "" {
		t.Errorf("%+v", got)
	}
	if got = decodeInto[operationsJSON](t, r.want(200, "", "POST", "/v1/operations/moves:cancel", "")); !got.Paused || len(got.Moves) != 0 {
		t.Errorf("%+v", got)
	}
	r.want(404, "not_found", "GET", "/v1/operations/7", "")
	r.want(404, "not_found", "POST", "/v1/operations/7:pause", "")
	r.want(404, "not_found", "POST", "/v1/operations/moves", "")
}

func TestPlans(t *testing.T) {
	r := movingRig(t)
	r.b.manual = true
	if o := decodeInto[operationJSON](t, r.want(200, "", "GET", "/v1/operations/moves", "")); o.State != "paused" || !strings.Contains(o.Note, "quorate ring apply") {
		t.Errorf("nothing moves before a plan is applied: %+v", o)
	}
	plan := decodeInto[planJSON](t, r.want(200, "", "POST", "/v1/cluster/plans", ""))
	if len(plan.Moves) != 6 || plan.Refused != nil || plan.Nodes[3].PlacesThen != 6 || plan.Exposed != 0 {
		t.Errorf("%+v", plan)
	}
	match := fmt.Sprint("If-Match: ", plan.RingVersion)
	r.want(400, "invalid_argument", "POST", "/v1/cluster/plans/"+plan.ID+":apply", "")
	r.want(412, "precondition_failed", "POST", "/v1/cluster/plans/"+plan.ID+":apply", "", "If-Match: 7")
	r.want(404, "not_found", "POST", "/v1/cluster/plans/7:apply", "", match)
	r.want(202, "", "POST", "/v1/cluster/plans/"+plan.ID+":apply", "", match)
	if !r.b.ring.Accepted {
		t.Error("it is not accepted")
	}
	r.settle()
	if a := r.want(412, "precondition_failed", "POST", "/v1/cluster/plans/"+plan.ID+":apply", "", match); !strings.Contains(a.problem(t).Detail, "plan again") {
		t.Errorf("%s", a.body)
	}
	plan = decodeInto[planJSON](t, r.want(200, "", "POST", "/v1/cluster/plans", `{"drain":["n1","n2"]}`))
	if plan.Refused == nil {
		t.Errorf("%+v", plan)
	}
	r.want(409, "conflict", "POST", "/v1/cluster/plans/"+plan.ID+":apply", "", fmt.Sprint("If-Match: ", plan.RingVersion))
	r.want(404, "not_found", "POST", "/v1/cluster/plans", `{"drain":["n9"]}`)
}

// A multi-step request that fails halfway must not report not_applied (S14).
func TestStepsThatWereCarriedOut(t *testing.T) {
	r := movingRig(t)
	refused := &hashring.Refusal{Code: "invalid", Detail: "somebody was faster"}
	r.b.propose = refused
	if p := r.want(409, "conflict", "POST", "/v1/operations/moves:cancel", "").problem(t); p.Outcome != "not_applied" {
		t.Errorf("nothing was done: %+v", p)
	}
	plan := decodeInto[planJSON](t, r.want(200, "", "POST", "/v1/cluster/plans", `{"drain":["n1"]}`))
	r.b.taken = 1
	p := r.want(409, "conflict", "POST", "/v1/cluster/plans/"+plan.ID+":apply", "", fmt.Sprint("If-Match: ", plan.RingVersion)).problem(t)
	if p.Outcome != "unknown" || !strings.Contains(p.Detail, "the request was partly applied") {
		t.Errorf("n1 drains: %+v", p)
	}
}

// An orchestrator goes on to the next node once this one holds everything again.
func TestReadyInSync(t *testing.T) {
	r := movingRig(t)
	r.want(200, "", "GET", "/readyz?sync", "")
	s := *r.b.ring.State
	s.Partitions = slices.Clone(s.Partitions)
	s.Partitions[2].Building = []hashring.SID{testSID(1)}
	r.b.ring = hashring.NewRing(&s)
	r.want(200, "", "GET", "/readyz", "")
	if a := r.want(503, "starting", "GET", "/readyz?sync", ""); !strings.Contains(a.problem(t).Detail, "1 of its 8 partitions are not full yet") {
		t.Errorf("%s", a.body)
	}
}

// A store that has replaced another is full for eventual buckets before it votes for strong ones. Stopping a
// second node in between would stop their partitions.
func TestReadyInSyncWaitsForStrongPartitions(t *testing.T) {
	self, b, c, old := testSID(1), testSID(2), testSID(3), testSID(9)
	for _, step := range []struct {
		name   string
		mode   hashring.Mode
		config hashring.StrongConfig
		want   NodeState
	}{
		{"no member", hashring.Strong, hashring.StrongConfig{Sets: [][]hashring.SID{{old, b, c}}}, NodeBuilding},
		{"joint", hashring.Strong, hashring.StrongConfig{Sets: [][]hashring.SID{{old, b, c}, {self, b, c}}}, NodeBuilding},
		{"a member", hashring.Strong, hashring.StrongConfig{Sets: [][]hashring.SID{{self, b, c}}}, NodeUp},
		{"excluded for good", hashring.Strong, hashring.StrongConfig{Sets: [][]hashring.SID{{b, c}}, Lost: []hashring.SID{self}}, NodeUp},
		{"no strong bucket is left", hashring.Eventual, hashring.StrongConfig{Sets: [][]hashring.SID{{old, b, c}}}, NodeUp},
	} {
		r := newRig(t)
		s := *r.b.ring.State
		s.Buckets = map[string]hashring.Bucket{"b": {ID: 1, Name: "b", Mode: step.mode, N: 3}}
		s.Partitions = slices.Clone(s.Partitions)
		s.Partitions[2].Replicas, s.Partitions[2].Strong = []hashring.SID{self, b, c}, &step.config
		r.b.ring = hashring.NewRing(&s)
		state := NodesFromRing(r.b.ring, func(hashring.SID) Liveness { return Liveness{Alive: true} })[0].State
		if status := r.do("GET", "/readyz?sync", "").StatusCode; state != step.want || (status == 200) != (step.want == NodeUp) {
			t.Errorf("%s: the node is %s, and the probe returns %d", step.name, state, status)
		}
	}
}

func TestSafeToStop(t *testing.T) {
	r := movingRig(t)
	got := decodeInto[safeJSON](t, r.want(200, "", "GET", "/v1/cluster/safe-to-stop?nodes=n1,n4", ""))
	if !got.Safe || got.Suffer != 0 {
		t.Errorf("%+v", got)
	}
	r.b.dead[testSID(2)] = true
	got = decodeInto[safeJSON](t, r.want(200, "", "GET", "/v1/cluster/safe-to-stop?nodes=n1", ""))
	if got.Safe || got.Suffer != 8 || !slices.Equal(got.Until, []string{"n2"}) || got.Partitions[0].Why != "too few of its replicas would be left for a quorum" {
		t.Errorf("%+v", got)
	}
	r.want(404, "not_found", "GET", "/v1/cluster/safe-to-stop?nodes=n9", "")
	r.want(400, "invalid_argument", "GET", "/v1/cluster/safe-to-stop?nodes=", "")
}

// A drain is refused if it would overfill a disk or lose a zone.
func TestDrainsThatDoNotFit(t *testing.T) {
	r := movingRig(t)
	nodes := NodesFromRing(r.b.ring, func(hashring.SID) Liveness { return Liveness{Alive: true} })
	room := int64(1000)
	for i := range nodes {
		nodes[i].Room, nodes[i].Disk = &room, 8000 // of 24 replicas
	}
	r.b.status = ClusterStatus{Nodes: nodes}
	if a := r.want(409, "conflict", "POST", "/v1/nodes/n1:drain", ""); !strings.Contains(a.problem(t).Detail, "node n4 would get 10664 bytes and has room for 1000") {
		t.Errorf("%s", a.body)
	}
	r.b.status = ClusterStatus{}
	s := *r.b.ring.State
	for i := range s.Stores {
		s.Stores[i].Zone = []string{"a", "b", "c", "c"}[i]
	}
	r.b.ring = hashring.NewRing(&s)
	if a := r.want(409, "conflict", "POST", "/v1/nodes/n1:drain", ""); !strings.Contains(a.problem(t).Detail, "8 partitions would be in fewer zones than now") {
		t.Errorf("%s", a.body)
	}
	r.want(202, "", "POST", "/v1/nodes/n1:drain", `{"fewer_zones":true}`)
}

func TestSetReplicas(t *testing.T) {
	r := movingRig(t)
	if got := decodeInto[replicasJSON](t, r.want(200, "", "POST", "/v1/cluster/replicas", `{"replicas":4}`)); got.Replicas != 4 || got.Becomes != 0 {
		t.Errorf("%+v", got)
	}
	r.want(200, "", "POST", "/v1/cluster/replicas", `{"replicas":4}`)
	if a := r.want(409, "conflict", "POST", "/v1/cluster/replicas", `{"replicas":5}`); !strings.Contains(a.problem(t).Detail, "only 4 are available") {
		t.Errorf("%s", a.body)
	}
	r.want(400, "invalid_argument", "POST", "/v1/cluster/replicas", `{"replicas":0}`)
	r.want(400, "invalid_argument", "POST", "/v1/cluster/replicas", ``)
	if a := r.want(409, "conflict", "POST", "/v1/cluster/replicas", `{"replicas":2}`); !strings.Contains(a.problem(t).Detail, "w=3") {
		t.Errorf("%s", a.body)
	}
	if got := decodeInto[replicasJSON](t, r.want(200, "", "POST", "/v1/cluster/replicas", `{"replicas":3}`)); got.Replicas != 3 || got.Becomes != 0 { // no list has grown yet
		t.Errorf("%+v", got)
	}
	s := *r.b.ring.State
	s.Replicas, s.Fewer, s.Partitions = 4, 3, slices.Clone(s.Partitions)
	for p := range 2 {
		s.Partitions[p].Replicas = []hashring.SID{testSID(1), testSID(2), testSID(3), testSID(4)}
	}
	r.b.ring = hashring.NewRing(&s)
	if o := decodeInto[operationJSON](t, r.want(200, "", "GET", "/v1/operations/moves", "")); o.State != "running" || o.Left < 2 {
		t.Errorf("lists are too long, and nothing is left to do: %+v", o)
	}
}

// Hints count as copies of acknowledged writes, so a node is not drained while it keeps some.
func TestANodeWithHintsIsNotDrained(t *testing.T) {
	r := movingRig(t)
	r.want(202, "", "POST", "/v1/nodes/n4:drain", "")
	r.b.status.Nodes = NodesFromRing(r.b.ring, func(hashring.SID) Liveness { return Liveness{Alive: true} })
	r.b.status.Nodes[3].Hints = 7
	if o := decodeInto[operationJSON](t, r.want(200, "", "GET", "/v1/operations/drain-n4", "")); o.State != "running" || !strings.Contains(o.Note, "7 hints") {
		t.Errorf("%+v", o)
	}
	if a := r.want(409, "conflict", "POST", "/v1/nodes/n4:decommission", ""); !strings.Contains(a.problem(t).Detail, "7 hints") {
		t.Errorf("%s", a.body)
	}
	r.want(200, "", "POST", "/v1/nodes/n4:decommission", `{"accept_loss":true}`)
}

func TestChangeNOfABucket(t *testing.T) {
	r := movingRig(t)
	r.want(201, "", "POST", "/v1/buckets", `{"name":"b","n":2,"w":2}`)
	r.want(400, "invalid_argument", "PATCH", "/v1/buckets/b", `{"n":0}`)
	r.want(422, "quorum_impossible", "PATCH", "/v1/buckets/b", `{"n":4}`)
	r.want(422, "quorum_impossible", "PATCH", "/v1/buckets/b", `{"n":1}`) // w is 2
	r.want(409, "conflict", "PATCH", "/v1/buckets/b", `{"n":3,"w":3}`)
	for range 2 {
		if b := decodeInto[bucketJSON](t, r.want(200, "", "PATCH", "/v1/buckets/b", `{"n":3}`)); b.N != 3 || b.Resizing != 8 {
			t.Errorf("%+v", b)
		}
	}
	r.want(409, "conflict", "PATCH", "/v1/buckets/default", `{"n":2}`)
	if o := decodeInto[operationJSON](t, r.want(200, "", "GET", "/v1/operations/moves", "")); o.State != "running" || !strings.Contains(o.Note, "n=3: 8 partitions") {
		t.Errorf("%+v", o)
	}
	if b := decodeInto[bucketJSON](t, r.want(200, "", "PATCH", "/v1/buckets/b", `{"n":2}`)); b.N != 2 || b.Resizing != 0 {
		t.Errorf("taken back: %+v", b)
	}
}

// Nobody knows what hints a node keeps while it is down.
func TestADrainedNodeThatIsDownMayKeepHints(t *testing.T) {
	r := movingRig(t)
	r.want(202, "", "POST", "/v1/nodes/n4:drain", "")
	r.b.status.Nodes = NodesFromRing(r.b.ring, func(hashring.SID) Liveness { return Liveness{Alive: true} })
	r.want(409, "conflict", "POST", "/v1/nodes/n4:decommission", "") // it sent no report, and gossip has not noticed yet
	r.b.dead[testSID(4)] = true
	if a := r.want(409, "conflict", "POST", "/v1/nodes/n4:decommission", ""); !strings.Contains(a.problem(t).Detail, "may keep hints") {
		t.Errorf("%s", a.body)
	}
	r.want(200, "", "POST", "/v1/nodes/n4:decommission", `{"accept_loss":true}`)
}

func TestMoreReplicasThanFitOnTheDisks(t *testing.T) {
	r := movingRig(t)
	nodes := NodesFromRing(r.b.ring, func(hashring.SID) Liveness { return Liveness{Alive: true} })
	room := int64(1000)
	for i := range nodes {
		nodes[i].Room, nodes[i].Disk = &room, 8000
	}
	r.b.status = ClusterStatus{Nodes: nodes}
	if a := r.want(409, "conflict", "POST", "/v1/cluster/replicas", `{"replicas":4}`); !strings.Contains(a.problem(t).Detail, "has room for 1000") || r.b.ring.Replicas != 3 {
		t.Errorf("%s", a.body)
	}
	room = 1 << 20
	r.want(200, "", "POST", "/v1/cluster/replicas", `{"replicas":4}`)
}

func TestOneDrainAtATime(t *testing.T) {
	r := movingRig(t)
	s := *r.b.ring.State
	s.Stores = append(s.Stores, s.Stores[3])
	s.Stores[4].SID, s.Stores[4].Node, s.Feature = testSID(5), "n5", hashring.FeatureLog
	r.b.ring = hashring.NewRing(&s)
	refused := func(want, path string, headers ...string) {
		t.Helper()
		before := r.b.ring.Version
		if a := r.want(409, "conflict", "POST", path, "", headers...); !strings.Contains(a.problem(t).Detail, want) || r.b.ring.Version != before {
			t.Errorf("%s", a.body)
		}
	}
	refusedPlan := func(want, body string) {
		t.Helper()
		plan := decodeInto[planJSON](t, r.want(200, "", "POST", "/v1/cluster/plans", body))
		refused("cannot be carried out: "+want, "/v1/cluster/plans/"+plan.ID+":apply", fmt.Sprint("If-Match: ", plan.RingVersion))
	}
	refusedPlan("it drains 2 nodes", `{"drain":["n1","n2"]}`)
	r.want(202, "", "POST", "/v1/nodes/n1:drain", "")
	if !r.b.proposed[0].SetStoreState.Alone {
		t.Error("the ring would not refuse the loser of a race")
	}
	r.want(202, "", "POST", "/v1/nodes/n1:drain", "")
	const why = "node n1 is draining and 8 of 8 partitions"
	refused("cannot be drained: "+why, "/v1/nodes/n2:drain")
	refusedPlan(why, `{"drain":["n2"]}`)
	r.settle()
	r.want(202, "", "POST", "/v1/nodes/n2:drain", "")
}

func TestEstimatesCountRecords(t *testing.T) {
	r := movingRig(t)
	nodes := NodesFromRing(r.b.ring, func(hashring.SID) Liveness { return Liveness{Alive: true} })
	room := int64(1 << 30)
	for i := range nodes[:3] { // a second for the bytes, eight for the records
		nodes[i].Room, nodes[i].Disk, nodes[i].Keys, nodes[i].Rate = &room, 1<<20, 8<<20/step.RowCost, 1<<20
	}
	r.b.status = ClusterStatus{Nodes: nodes}
	a := r.want(200, "", "POST", "/v1/cluster/plans", `{"drain":["n1"]}`)
	if plan := decodeInto[planJSON](t, a); plan.Bytes != 1<<20 || *plan.TakesMS != 9000 {
		t.Errorf("%s", a.body)
	}
}

// Moves that wait for disk space say so, and promise no time.
func TestMovesThatDoNotFit(t *testing.T) {
	r := movingRig(t)
	nodes := NodesFromRing(r.b.ring, func(hashring.SID) Liveness { return Liveness{Alive: true} })
	room := int64(-500)
	for i := range nodes {
		nodes[i].Room, nodes[i].Disk, nodes[i].Rate = &room, 6000, 1000
	}
	r.b.status = ClusterStatus{Nodes: nodes}
	if o := decodeInto[operationJSON](t, r.want(200, "", "GET", "/v1/operations/moves", "")); o.ETAMS != nil || !strings.HasSuffix(o.Note, "node n4 would get 6000 bytes and has room for 0") {
		t.Errorf("%+v", o)
	}
}

func TestRebuildsTakeTime(t *testing.T) {
	r := movingRig(t)
	r.settle()
	s := *r.b.ring.State
	s.Partitions = slices.Clone(s.Partitions)
	s.Partitions[2].Building = s.Partitions[2].Replicas[:1]
	r.b.ring = hashring.NewRing(&s)
	nodes := NodesFromRing(r.b.ring, func(hashring.SID) Liveness { return Liveness{Alive: true} })
	room := int64(1 << 20)
	for i := range nodes {
		nodes[i].Room, nodes[i].Disk, nodes[i].Rate = &room, 6000, 1000
	}
	r.b.status = ClusterStatus{Nodes: nodes}
	if o := decodeInto[operationJSON](t, r.want(200, "", "GET", "/v1/operations/moves", "")); o.BytesLeft < 1000 || o.ETAMS == nil || *o.ETAMS < 1000 {
		t.Errorf("%+v", o)
	}
}
