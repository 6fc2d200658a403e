package admin

import (
	"slices"
	"strings"
	"testing"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/hashring/planner"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// Removing a lost node reports what may be lost, and needs the operator's consent.
func TestRemoveALostNode(t *testing.T) {
	c, a := newCluster(t)
	c.dead[testSID(2)] = true
	c.makeStrong(2) // a partition that needs the node in both modes counts once
	_, err := a.Moves.Remove(t.Context(), 0, "n2", false)
	wantError(t, err, protocol.Conflict, "8 partitions depend on it")

	moves := must(a.Moves.Operation(t.Context(), protocol.OperationMoves))
	if !strings.Contains(moves.Note, "nodes with data that are not serving: n2") {
		t.Errorf("nothing moves, and the note does not say why: %+v", moves)
	}
	if _, err := a.Moves.Remove(t.Context(), 0, "n2", true); err != nil {
		t.Errorf("with the loss accepted: %v", err)
	}
}

func TestDrainsThatDoNotFit(t *testing.T) {
	c, a := newCluster(t)
	c.reportDisks(8000, 1000, 0) // four such disks for 24 replicas
	_, err := a.Moves.Drain(t.Context(), 0, "n1", false)
	wantError(t, err, protocol.Conflict, "node n4 would get 10664 bytes and has room for 1000")
}

func TestDrainsThatLoseAZone(t *testing.T) {
	c, a := newCluster(t)
	c.rewrite(func(state *hashring.State) {
		for i, zone := range []string{"a", "b", "c", "c"} {
			state.Stores[i].Zone = zone
		}
	})
	_, err := a.Moves.Drain(t.Context(), 0, "n1", false)
	wantError(t, err, protocol.Conflict, "8 partitions would be in fewer zones than now")
	if _, err := a.Moves.Drain(t.Context(), 0, "n1", true); err != nil {
		t.Errorf("with fewer zones accepted: %v", err)
	}
}

// Hints count as copies of acknowledged writes, so a node is not drained while it keeps some.
func TestANodeWithHintsIsNotDrained(t *testing.T) {
	c, a := newCluster(t)
	must(a.Moves.Drain(t.Context(), 0, "n4", false))
	c.report(func(*protocol.NodeStatus) {})
	c.survey.Nodes[3].Hints = 7
	drain := must(a.Moves.Operation(t.Context(), "drain-n4"))
	if drain.State != protocol.OperationRunning || !strings.Contains(drain.Note, "7 hints") {
		t.Errorf("got %+v, want a running drain that mentions 7 hints", drain)
	}
	_, err := a.Moves.Remove(t.Context(), 0, "n4", false)
	wantError(t, err, protocol.Conflict, "7 hints")
	if _, err := a.Moves.Remove(t.Context(), 0, "n4", true); err != nil {
		t.Errorf("with the loss accepted: %v", err)
	}
}

// Nobody knows what hints a node keeps while it is down.
func TestADrainedNodeThatIsDownMayKeepHints(t *testing.T) {
	c, a := newCluster(t)
	must(a.Moves.Drain(t.Context(), 0, "n4", false))
	c.report(func(*protocol.NodeStatus) {}) // no node has reported its version
	for _, gossipHasNoticed := range []bool{false, true} {
		c.dead[testSID(4)] = gossipHasNoticed
		_, err := a.Moves.Remove(t.Context(), 0, "n4", false)
		wantError(t, err, protocol.Conflict, "may keep hints")
	}
	if _, err := a.Moves.Remove(t.Context(), 0, "n4", true); err != nil {
		t.Errorf("with the loss accepted: %v", err)
	}
}

func TestMoreReplicasThanFitOnTheDisks(t *testing.T) {
	c, a := newCluster(t)
	c.reportDisks(8000, 1000, 0)
	_, err := a.Moves.SetReplicas(t.Context(), 0, 4)
	wantError(t, err, protocol.Conflict, "has room for 1000")
	if c.ring.Replicas != 3 {
		t.Errorf("the ring has %d replicas after a refusal, want 3", c.ring.Replicas)
	}
	c.reportDisks(8000, 1<<20, 0)
	if _, err := a.Moves.SetReplicas(t.Context(), 0, 4); err != nil {
		t.Errorf("with enough room: %v", err)
	}
}

func TestOneDrainAtATime(t *testing.T) {
	c, a := newCluster(t)
	c.join(5)
	c.proposed = nil
	applyPlan := func(drain ...string) error {
		doc := must(a.Moves.Plan(t.Context(), &protocol.PlanRequest{Drain: drain}))
		_, err := a.Moves.Apply(t.Context(), 0, must(ParsePlanID(doc.ID)))
		return err
	}
	wantError(t, applyPlan("n1", "n2"), protocol.Conflict, "cannot be carried out: it drains 2 nodes")

	must(a.Moves.Drain(t.Context(), 0, "n1", false))
	if !c.proposed[0].SetStoreState.Alone {
		t.Error("the command lacks Alone, so the ring would not refuse the loser of a race")
	}
	must(a.Moves.Drain(t.Context(), 0, "n1", false)) // the same drain is no second one

	const why = "node n1 is draining and 8 of 8 partitions"
	_, err := a.Moves.Drain(t.Context(), 0, "n2", false)
	wantError(t, err, protocol.Conflict, "cannot be drained: "+why)
	wantError(t, applyPlan("n2"), protocol.Conflict, "cannot be carried out: "+why)
	if len(c.proposed) != 1 {
		t.Errorf("got %d commands, want only the first drain", len(c.proposed))
	}

	c.settle()
	if _, err := a.Moves.Drain(t.Context(), 0, "n2", false); err != nil {
		t.Errorf("after the first drain is done: %v", err)
	}
}

func TestCancellingADrainUndrainsItsNode(t *testing.T) {
	_, a := newCluster(t)
	id := must(a.Moves.Drain(t.Context(), 0, "n1", false)).Operation
	_, err := a.Moves.Pause(t.Context(), 0, id)
	wantError(t, err, protocol.Conflict, "moves:pause")
	if list := must(a.Moves.Cancel(t.Context(), 0, id)); len(list.Operations) != 1 || list.Paused {
		t.Errorf("got %+v, want only the operation of all moves, not paused", list)
	}
}

func TestEstimatesCountRecords(t *testing.T) {
	c, a := newCluster(t)
	c.reportDisks(1<<20, 1<<30, 1<<20) // a second for a node's bytes
	for i := range 3 {
		c.survey.Nodes[i].Keys = 8 << 20 / step.WriteCost // eight seconds for its records
	}
	c.survey.Nodes[3].DiskBytes = 0
	doc := must(a.Moves.Plan(t.Context(), &protocol.PlanRequest{Drain: []string{"n1"}}))
	if doc.Bytes != 1<<20 || *doc.TakesMS != 9000 {
		t.Errorf("got %d bytes in %d ms, want 1 MiB in 9000 ms", doc.Bytes, *doc.TakesMS)
	}
}

// Moves that wait for disk space say so, and promise no time.
func TestMovesThatDoNotFit(t *testing.T) {
	c, a := newCluster(t)
	c.reportDisks(6000, -500, 1000)
	moves := must(a.Moves.Operation(t.Context(), protocol.OperationMoves))
	if moves.ETAMS != nil || !strings.HasSuffix(moves.Note, "node n4 would get 6000 bytes and has room for 0") {
		t.Errorf("got %+v, want no estimate and a note on the disk of n4", moves)
	}
}

func TestRebuildsTakeTime(t *testing.T) {
	c, a := newCluster(t)
	c.settle()
	c.rewrite(func(state *hashring.State) { state.Partitions[2].Building = state.Partitions[2].Replicas[:1] })
	c.reportDisks(6000, 1<<20, 1000)
	moves := must(a.Moves.Operation(t.Context(), protocol.OperationMoves))
	if moves.BytesLeft < 1000 || moves.ETAMS == nil || *moves.ETAMS < 1000 {
		t.Errorf("got %+v, want at least 1000 bytes and a second left", moves)
	}
}

func TestMovesMentionRecordsWithoutAnIntactCopy(t *testing.T) {
	c, a := newCluster(t)
	c.reportDisks(6000, 1<<20, 1000)
	c.survey.Damage = map[string]string{testSID(2).String(): "damaged records"}
	moves := must(a.Moves.Operation(t.Context(), protocol.OperationMoves))
	if moves.ETAMS != nil || moves.Note != "n2 has damaged records" {
		t.Errorf("got %+v, want no estimate and a note on the records of n2", moves)
	}
}

func TestOperationsSayForWhomTheyWait(t *testing.T) {
	nothing := func(*fakeCluster, *Admin) {}
	drain := func(_ *fakeCluster, a *Admin) { must(a.Moves.Drain(t.Context(), 0, "n1", false)) }
	grow := func(_ *fakeCluster, a *Admin) { must(a.Moves.SetReplicas(t.Context(), 0, 4)) }
	beginMove := func(c *fakeCluster, _ *Admin) {
		c.advance(planner.Balance(c.ring.State, planner.Aims{}).Changes[0], hashring.PlaceCopy)
	}
	for name, test := range map[string]struct {
		before    func(*fakeCluster, *Admin)
		dies      byte
		operation string
		waitsFor  string
	}{
		"the drained node dies":           {drain, 1, "drain-n1", "n1"},
		"the only target of a drain dies": {drain, 4, "drain-n1", "n4"},
		"all moves include that drain":    {drain, 4, "moves", "n4"},
		"an owner dies during a join":     {nothing, 2, "moves", "n2"},
		"the target of a move dies":       {beginMove, 4, "moves", "n4"},
		"the fourth replica's node dies":  {grow, 4, "moves", "n4"},
	} {
		t.Run(name, func(t *testing.T) {
			c, a := newCluster(t)
			test.before(c, a)
			c.dead[testSID(test.dies)] = true

			op := must(a.Moves.Operation(t.Context(), test.operation))
			if op.State == protocol.OperationDone || op.ETAMS != nil || !slices.Equal(op.WaitingFor, []string{test.waitsFor}) {
				t.Errorf("got %+v, want it to wait for %s without an estimate", op, test.waitsFor)
			}
			command := `"quorate node remove ` + test.waitsFor + ` --yes"`
			if !strings.Contains(op.Note, command) {
				t.Errorf("the note %q does not name %s", op.Note, command)
			}
			doc := must(a.Moves.Plan(t.Context(), &protocol.PlanRequest{}))
			if slices.ContainsFunc(doc.Moves, func(move protocol.PlannedMove) bool { return move.To == test.waitsFor }) {
				t.Errorf("the plan has moves to %s, which is down: %+v", test.waitsFor, doc.Moves)
			}
		})
	}
}

func TestManualRebalancingWaitsForAPlan(t *testing.T) {
	c, _ := newCluster(t)
	a := New(Config{Ring: c, Peers: c, Health: c, ManualRebalance: true})
	moves := must(a.Moves.Operation(t.Context(), protocol.OperationMoves))
	if moves.State != protocol.OperationPaused || !strings.Contains(moves.Note, "quorate ring apply") {
		t.Errorf("got %+v, want paused moves with a note on how to start them", moves)
	}
	doc := must(a.Moves.Plan(t.Context(), &protocol.PlanRequest{}))
	moves = &must(a.Moves.Apply(t.Context(), 0, must(ParsePlanID(doc.ID)))).Operations[0]
	if moves.State != protocol.OperationRunning {
		t.Errorf("got %+v, want the moves to run once the plan is applied", moves)
	}
}
