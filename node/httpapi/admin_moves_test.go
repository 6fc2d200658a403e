package httpapi

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/hashring/planner"
	"github.com/quoratedb/quorate/protocol"
)

// settle carries out the moves that the ring calls for, as the leader and the nodes would.
func (r *rig) settle() {
	r.t.Helper()
	for range 30 {
		changes := planner.Balance(r.b.ring.State, planner.Aims{}).Changes
		if len(changes) == 0 {
			return
		}
		for _, change := range changes {
			for _, stage := range []hashring.PlaceKind{change.Kind, hashring.PlaceJoint, hashring.PlaceGone} {
				r.advance(change, stage)
			}
		}
	}
	r.t.Fatal("the planner still finds moves after 30 rounds")
}

// advance takes a move to the given stage.
func (r *rig) advance(move hashring.PlaceChange, stage hashring.PlaceKind) {
	r.t.Helper()
	partition := &r.b.ring.Partitions[move.Partition]
	move.Kind = stage
	move.Epoch = partition.PlanEpoch()
	move.Session = partition.Session
	if stage == hashring.PlaceCopy {
		move.Session = 0
	}
	cmd := hashring.Command{Kind: hashring.KindPlaces, Places: &hashring.Places{Changes: []hashring.PlaceChange{move}}}
	if _, err := r.b.Propose(r.t.Context(), cmd); err != nil {
		r.t.Fatalf("the ring refused the move %+v: %v", move, err)
	}
}

// applyPlan applies a plan, and checks the status and the code of the response.
func (r *rig) applyPlan(status int, code string, plan protocol.Plan) *answer {
	r.t.Helper()
	return r.want(status, code, "POST", "/v1/cluster/plans/"+plan.ID+":apply", "", fmt.Sprint("If-Match: ", plan.RingVersion))
}

func TestDrainAndRemoveANode(t *testing.T) {
	r := newRig(t)
	r.want(404, "not_found", "POST", "/v1/nodes/n9:drain", "").wantDetail(t, "it has 4: n1, n2, n3, n4")
	r.want(404, "not_found", "POST", "/v1/nodes/n1:stop", "")
	r.want(409, "conflict", "POST", "/v1/nodes/n1:undrain", "")
	r.want(409, "conflict", "POST", "/v1/nodes/n1:decommission", "").wantDetail(t, "8 partitions depend on it: drain it first")

	want := protocol.NodeChange{Node: "n1", SID: testSID(1).String(), State: "draining", Places: 8, Operation: "drain-n1"}
	if got := document[protocol.NodeChange](r, 202, "POST", "/v1/nodes/n1:drain", ""); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	r.want(202, "", "POST", "/v1/nodes/n1:drain", "{}") // again
	r.want(409, "conflict", "POST", "/v1/nodes/n1:decommission", "").wantDetail(t, "8 partitions depend on it: wait until it is drained")
	version := r.b.ring.Version
	r.want(409, "conflict", "POST", "/v1/nodes/n2:drain", "").wantDetail(t, "2 stores remain, and partitions have 3 replicas")
	if r.b.ring.Version != version {
		t.Error("a refused drain changed the ring")
	}
	operations := document[protocol.OperationList](r, 200, "GET", "/v1/operations", "").Operations
	if len(operations) != 2 || operations[1].ID != "drain-n1" || operations[1].Left != 8 || operations[1].State != "running" {
		t.Errorf("got %+v, want all moves and a running drain with 8 replicas left", operations)
	}

	r.settle()
	if got := document[protocol.Operation](r, 200, "GET", "/v1/operations/drain-n1", ""); got.State != "done" || got.Left != 0 {
		t.Errorf("got %+v, want the drain done", got)
	}
	r.report(func(node *protocol.NodeStatus) { node.Version = "1" })
	if got := document[protocol.NodeChange](r, 200, "POST", "/v1/nodes/n1:decommission", ""); got.State != "retired" {
		t.Errorf("got %+v, want the node retired", got)
	}
	r.want(404, "not_found", "POST", "/v1/nodes/n1:undrain", "")
	r.want(404, "not_found", "GET", "/v1/operations/drain-n1", "").wantDetail(t, "is not draining; a drain ends")
}

func TestConsentReachesDrainsAndRemovals(t *testing.T) {
	r := newRig(t)
	r.rewriteRing(func(state *hashring.State) {
		for i, zone := range []string{"a", "b", "c", "c"} {
			state.Stores[i].Zone = zone
		}
	})
	r.want(409, "conflict", "POST", "/v1/nodes/n1:drain", "")
	r.want(202, "", "POST", "/v1/nodes/n1:drain", `{"fewer_zones":true}`)
	r.want(200, "", "POST", "/v1/nodes/n1:undrain", "")

	r.b.dead[testSID(2)] = true
	if got := document[protocol.Plan](r, 200, "POST", "/v1/cluster/plans", ""); !slices.Equal(got.WaitingFor, []string{"n2"}) {
		t.Errorf("got %+v, want the plan to wait for n2", got)
	}
	if got := document[protocol.Operation](r, 200, "GET", "/v1/operations/moves", ""); !slices.Equal(got.WaitingFor, []string{"n2"}) {
		t.Errorf("got %+v, want the moves to wait for n2", got)
	}
	r.want(409, "conflict", "POST", "/v1/nodes/n2:decommission", "")
	r.want(200, "", "POST", "/v1/nodes/n2:decommission", `{"accept_loss":true}`)
}

func TestEstimatesAreShown(t *testing.T) {
	r := newRig(t)
	r.report(func(node *protocol.NodeStatus) {
		node.DiskBytes = 6000
		node.RoomBytes = new(int64(1 << 20))
		node.RateBytes = 1000
	})
	if got := document[protocol.Plan](r, 200, "POST", "/v1/cluster/plans", ""); got.TakesMS == nil || got.Nodes[3].RoomWorstBytes == nil {
		t.Errorf("got %+v, want the plan's time and the room of n4", got)
	}
	if got := document[protocol.Operation](r, 200, "GET", "/v1/operations/moves", ""); got.ETAMS == nil {
		t.Errorf("got %+v, want the time left", got)
	}
}

func TestPauseAndCancelMoves(t *testing.T) {
	r := newRig(t)
	r.advance(hashring.PlaceChange{Partition: 3, From: r.b.ring.Partitions[3].Replicas[0], To: testSID(4)}, hashring.PlaceCopy)

	paused := document[protocol.OperationList](r, 200, "POST", "/v1/operations/moves:pause", "")
	moves := paused.Operations[0]
	if !paused.Paused || moves.State != "paused" || moves.Moving != 1 || !strings.Contains(moves.Note, "quorate ring resume") {
		t.Errorf("got %+v, want one move in progress, the rest paused, and a note on how to resume", paused)
	}
	if move := paused.Moves[0]; move.Partition != 3 || move.To != "n4" || move.Stage != "copy" {
		t.Errorf("got %+v, want partition 3 being copied to n4", move)
	}
	r.want(200, "", "POST", "/v1/operations/moves:pause", "") // again

	resumed := document[protocol.OperationList](r, 200, "POST", "/v1/operations/moves:resume", "")
	if resumed.Paused || resumed.Operations[0].Note != "" {
		t.Errorf("got %+v, want running moves without a note", resumed)
	}
	cancelled := document[protocol.OperationList](r, 200, "POST", "/v1/operations/moves:cancel", "")
	if !cancelled.Paused || len(cancelled.Moves) != 0 {
		t.Errorf("got %+v, want no move in progress and the rest paused", cancelled)
	}
	r.want(404, "not_found", "GET", "/v1/operations/7", "")
	r.want(404, "not_found", "POST", "/v1/operations/7:pause", "")
	r.want(404, "not_found", "POST", "/v1/operations/moves", "")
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

func TestPlans(t *testing.T) {
	r := newRig(t)
	plan := document[protocol.Plan](r, 200, "POST", "/v1/cluster/plans", "")
	if len(plan.Moves) != 6 || plan.Refused != nil || plan.Nodes[3].PlacesThen != 6 || plan.Exposed != 0 {
		t.Errorf("got %+v, want 6 moves to n4", plan)
	}
	r.want(400, "invalid_argument", "POST", "/v1/cluster/plans/"+plan.ID+":apply", "")
	r.want(412, "precondition_failed", "POST", "/v1/cluster/plans/"+plan.ID+":apply", "", "If-Match: 7")
	r.applyPlan(404, "not_found", protocol.Plan{ID: "7", RingVersion: plan.RingVersion})
	r.applyPlan(202, "", plan)
	if !r.b.ring.Accepted {
		t.Error("the ring does not record that the plan is accepted")
	}
	r.settle()
	r.applyPlan(412, "precondition_failed", plan).wantDetail(t, "plan again")

	plan = document[protocol.Plan](r, 200, "POST", "/v1/cluster/plans", `{"drain":["n1","n2"]}`)
	if plan.Refused == nil {
		t.Errorf("got %+v, want a plan that drains two nodes to be refused", plan)
	}
	r.applyPlan(409, "conflict", plan)
	r.want(404, "not_found", "POST", "/v1/cluster/plans", `{"drain":["n9"]}`)
}

// A request with several steps that fails halfway must not report not_applied (S14).
func TestStepsThatWereCarriedOut(t *testing.T) {
	r := newRig(t)
	r.b.propose = &hashring.Refusal{Code: "invalid", Detail: "somebody was faster"}
	if got := r.want(409, "conflict", "POST", "/v1/operations/moves:cancel", "").problem(t).Outcome; got != "not_applied" {
		t.Errorf("the first step failed: got the outcome %s, want not_applied", got)
	}
	plan := document[protocol.Plan](r, 200, "POST", "/v1/cluster/plans", `{"drain":["n1"]}`)
	r.b.taken = 1
	refusal := r.applyPlan(409, "conflict", plan)
	refusal.wantDetail(t, "the request was partly applied")
	if got := refusal.problem(t).Outcome; got != "unknown" {
		t.Errorf("the second step failed: got the outcome %s, want unknown", got)
	}
}

func TestSetHomeZone(t *testing.T) {
	r := newRig(t)
	const path = "/v1/cluster/home-zone"
	r.rewriteRing(func(state *hashring.State) {
		for i := range state.Stores {
			state.Stores[i].Zone = []string{"east", "west"}[i%2]
		}
	})
	r.want(400, "invalid_argument", "POST", path, `{}`)
	r.want(400, "invalid_argument", "POST", path, `{"zone":"north"}`).wantDetail(t, "the zones are east, west")
	if got := document[protocol.HomeZone](r, 200, "POST", path, `{"zone":"east"}`); got.Zone != "east" || len(got.Warnings) != 1 {
		t.Errorf("got %+v, want east and a warning", got)
	}
	if got := document[protocol.Ring](r, 200, "GET", "/v1/cluster/ring", ""); got.HomeZone != "east" {
		t.Errorf("the ring has the home zone %q, want east", got.HomeZone)
	}
}

func TestSetReplicas(t *testing.T) {
	r := newRig(t)
	const path = "/v1/cluster/replicas"
	if got := document[protocol.ReplicaCount](r, 200, "POST", path, `{"replicas":4}`); got != (protocol.ReplicaCount{Replicas: 4}) {
		t.Errorf("got %+v, want 4 replicas", got)
	}
	r.want(200, "", "POST", path, `{"replicas":4}`) // again
	r.want(409, "conflict", "POST", path, `{"replicas":5}`).wantDetail(t, "only 4 are available")
	r.want(400, "invalid_argument", "POST", path, `{"replicas":0}`)
	r.want(400, "invalid_argument", "POST", path, ``)
	r.want(409, "conflict", "POST", path, `{"replicas":2}`).wantDetail(t, "w=3")
	if got := document[protocol.ReplicaCount](r, 200, "POST", path, `{"replicas":3}`); got != (protocol.ReplicaCount{Replicas: 3}) {
		t.Errorf("got %+v, want 3 replicas at once, since no list has grown yet", got)
	}

	r.rewriteRing(func(state *hashring.State) {
		state.Replicas = 4
		state.Fewer = 3
		for p := range 2 {
			state.Partitions[p].Replicas = []hashring.SID{testSID(1), testSID(2), testSID(3), testSID(4)}
		}
	})
	if got := document[protocol.Operation](r, 200, "GET", "/v1/operations/moves", ""); got.State != "running" || got.Left < 2 {
		t.Errorf("got %+v, want work left for the two lists that are too long", got)
	}
}

func TestMovePrimary(t *testing.T) {
	r := newRig(t)
	r.makeStrong()
	const path = "/v1/cluster/primaries"
	got := document[protocol.PrimaryMove](r, 202, "POST", path, `{"partition":2,"to":"n3"}`)
	if got.Partition != 2 || got.From == nil || *got.From != "n1" || got.To != "n3" || got.Epoch != 5 {
		t.Errorf("got %+v, want partition 2 to move from n1 to n3 after epoch 5", got)
	}
	r.want(202, "", "POST", path, `{"partition":2,"to":"n1"}`) // it is the primary already
	if want := []string{"2 " + testSID(3).Short()}; !slices.Equal(r.b.moved, want) {
		t.Errorf("the leader was asked for %v, want %v", r.b.moved, want)
	}

	began := time.Now()
	r.want(202, "", "POST", path, `{"partition":2,"to":"n3"}`, "Quorate-Timeout: 60s")
	if allowed := r.b.moveDeadline.Sub(began); allowed < 59*time.Second || allowed > 2*time.Minute {
		t.Errorf("the client gave 60s, but the move got %v", allowed)
	}
	r.want(400, "invalid_argument", "POST", path, `{"partition":2,"to":"n3"}`, "Quorate-Timeout: soon")
	for _, body := range []string{
		``,
		`{"to":"n3"}`,
		`{"partition":8,"to":"n3"}`,
		`{"partition":-1,"to":"n3"}`,
		`{"partition":2}`,
		`{"partition":2,"to":"n9"}`,
		`{"partition":2,"to":"n4"}`,
		`{"partition":1,"to":"n2"}`,
		`{"partition":2,"to":"n3","now":true}`,
	} {
		r.want(400, "invalid_argument", "POST", path, body)
	}
	r.want(405, "method_not_allowed", "GET", path, "")

	r.b.dead[testSID(2)] = true
	r.want(503, "primary_unavailable", "POST", path, `{"partition":2,"to":"n2"}`)
	r.b.propose = hashring.ErrNotProposed
	r.want(503, "quorum_unavailable", "POST", path, `{"partition":2,"to":"n3"}`)
	r.b.ring = nil
	r.want(503, "starting", "POST", path, `{"partition":2,"to":"n3"}`)
}
