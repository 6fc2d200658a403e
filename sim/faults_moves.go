package sim

import (
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/hashring/planner"
)

// moveFaults change ownership (PROTOCOLS.md, 2.2). The Raft group may lose its leader at any stage.
var moveFaults = []class{
	{
		name:  "move",
		about: "several places move to other stores at once, and some moves are aborted",
		least: 2,
		draw: func(f *Fault, r *rand.Rand, d *Draw) {
			f.For = lasting(r, 20*time.Second, time.Minute)
			f.Moves = 1 + r.IntN(10)
		},
		begin: func(w *World, f *Fault) {
			r := f.rand()
			w.auth.loseLeaders(f)
			var again func()
			again = func() {
				w.auth.movePlace(r, uint32(r.IntN(w.draw.Partitions)))
				f.later(w, between(r, 10*time.Millisecond, f.For/time.Duration(f.Moves)), again)
			}
			again()
		},
	},
	{
		name:  "rebalance",
		about: "idle stores get their share of places; usually a store is also drained and later returns",
		least: 2,
		draw: func(f *Fault, r *rand.Rand, d *Draw) {
			f.nodes = some(r, d, 1)
			f.For = lasting(r, 30*time.Second, 2*time.Minute)
			f.Drains = r.IntN(4) > 0
		},
		begin: func(w *World, f *Fault) {
			w.auth.loseLeaders(f)
			if n := w.nodes[f.nodes[0]]; f.Drains {
				w.auth.drain(n, hashring.StoreUp, hashring.StoreDraining)
				f.undone(func() { w.auth.drain(n, hashring.StoreDraining, hashring.StoreUp) })
			}
			w.auth.rebalance(f, nil)
		},
	},
	{
		name:  "replicas",
		about: "the number of replicas goes up or down",
		least: 2,
		draw: func(f *Fault, r *rand.Rand, d *Draw) {
			f.For = lasting(r, 30*time.Second, 2*time.Minute)
			f.Replicas = 1 + r.IntN(min(5, d.Nodes))
		},
		begin: func(w *World, f *Fault) {
			w.auth.loseLeaders(f)
			if f.Replicas < survivingSet && w.draw.Strong.On && w.damaged() { // the rule of canLoseStrong, when the damage comes first
				return
			}
			if err := w.auth.apply(hashring.Command{
				Kind:        hashring.KindSetReplicas,
				SetReplicas: &hashring.SetReplicas{Replicas: f.Replicas},
			}); err != nil {
				w.note("%v replicas refused: %v", f.Replicas, err)
			}
			w.auth.rebalance(f, nil)
		},
	},
	{
		name:  "resize",
		about: "an eventual bucket's n changes, even during an earlier change",
		least: 2,
		draw: func(f *Fault, r *rand.Rand, d *Draw) {
			f.For = lasting(r, 30*time.Second, 2*time.Minute)
		},
		begin: func(w *World, f *Fault) {
			w.auth.loseLeaders(f)
			r, s := f.rand(), w.auth.state
			names, n := slices.Sorted(maps.Keys(s.Buckets)), 1+r.IntN(s.Replicas)
			name := names[r.IntN(len(names))]
			err := w.auth.apply(hashring.Command{Kind: hashring.KindUpdateBucket, UpdateBucket: &hashring.UpdateBucket{Name: name, N: &n}})
			w.note("bucket %s: set n=%d: %v", name, n, err)
			w.auth.rebalance(f, nil)
		},
	},
	{
		name:  "remove",
		about: "a store is removed, with or without draining, and its machine joins with a new store",
		least: 4,
		draw: func(f *Fault, r *rand.Rand, d *Draw) {
			f.nodes = some(r, d, 1)
			f.For = between(r, 30*time.Second, 2*time.Minute)
			f.Drains = r.IntN(2) == 1
		},
		begin: func(w *World, f *Fault) {
			w.auth.loseLeaders(f)
			n := w.nodes[f.nodes[0]]
			if f.Drains {
				w.auth.drain(n, hashring.StoreUp, hashring.StoreDraining)
				f.undone(func() { w.auth.drain(n, hashring.StoreDraining, hashring.StoreUp) })
			}
			f.later(w, f.For/2, func() { w.auth.remove(n) })
			w.auth.rebalance(f, nil)
		},
	},
	{
		name:  "silent",
		about: "a machine is down or cut off until others take its places, then returns with its data",
		least: 4,
		draw: func(f *Fault, r *rand.Rand, d *Draw) {
			f.nodes = some(r, d, 1)
			f.For = between(r, 10*time.Second, 2*time.Minute)
			f.CutOff = r.IntN(2) == 1
		},
		begin: func(w *World, f *Fault) {
			w.auth.loseLeaders(f)
			n := w.nodes[f.nodes[0]]
			if !f.CutOff {
				n.kill(true)
				f.undone(n.start)
			} else {
				w.cutWhere(f, func(a, b *node) bool { return a == n || b == n })
			}
			f.later(w, between(f.rand(), 0, f.For/2), func() { w.auth.rebalance(f, n) })
		},
	},
}

// loseLeaders enables maybeLoseLeader for the duration of f.
func (a *authority) loseLeaders(f *Fault) {
	a.leaderLoss++
	f.undone(func() { a.leaderLoss-- })
}

// maybeLoseLeader sometimes deposes the Raft leader. It is called when a stage of a move begins.
func (a *authority) maybeLoseLeader() {
	if a.leaderLoss == 0 || a.w.ctlRand.IntN(5) > 0 {
		return
	}
	a.w.probe.hit(pLeaderLostInMove)
	a.depose()
	a.outage++
	a.w.do(between(a.w.ctlRand, 0, 5*time.Second), func() { a.outage-- })
}

// movePlace starts a move to a random store, or aborts the current move.
func (a *authority) movePlace(r *rand.Rand, p uint32) {
	part := &a.state.Partitions[p]
	c := hashring.PlaceChange{
		Partition: p,
		Epoch:     part.PlanEpoch(),
		Kind:      hashring.PlaceCopy,
		From:      part.Replicas[r.IntN(len(part.Replicas))],
		To:        a.w.nodes[r.IntN(len(a.w.nodes))].sid,
	}
	if m := part.Moving; m != nil {
		if r.IntN(3) > 0 {
			return
		}
		c.Kind = hashring.PlaceAbort
		c.From = m.From
		c.To = m.To
	}
	a.place(c)
}

// place applies changes if the group has a leader. Refused changes are skipped.
func (a *authority) place(changes ...hashring.PlaceChange) {
	if a.outage > 0 || len(changes) == 0 {
		return
	}
	slices.SortFunc(changes, func(x, y hashring.PlaceChange) int { return int(x.Partition) - int(y.Partition) })
	if err := a.apply(hashring.Command{Kind: hashring.KindPlaces, Places: &hashring.Places{Changes: changes}}); err != nil {
		a.w.note("place changes refused: %v", err)
	}
}

// drain starts or cancels the draining of n's store.
func (a *authority) drain(n *node, from, to hashring.StoreState) {
	if st, ok := a.ringAt(a.state.Version).Store(n.sid); ok && st.State == from {
		err := a.apply(hashring.Command{Kind: hashring.KindSetStoreState, SetStoreState: &hashring.SetStoreState{SID: n.sid, State: to}})
		a.w.probe.hitIf(err == nil && to == hashring.StoreDraining, pDrained) // refused if the other stores cannot take its places
	}
}

// remove retires n's store if the fault model allows its loss.
func (a *authority) remove(n *node) {
	a.drain(n, hashring.StoreDraining, hashring.StoreUp) // canLose requires all stores to be up
	if a.outage > 0 || !a.w.canLose(n) {
		return
	}
	if a.apply(hashring.Command{
		Kind:          hashring.KindSetStoreState,
		SetStoreState: &hashring.SetStoreState{SID: n.sid, State: hashring.StoreRetired},
	}) == nil {
		a.w.probe.hit(pRemoved)
		n.loseStore("removed")
		n.start()
	}
}

// finishPlans completes the planner's work after healing, except for evening out the load.
func (a *authority) finishPlans() {
	if !a.planned {
		return
	}
	plan := planner.Balance(a.state, planner.Aims{})
	a.place(slices.DeleteFunc(plan.Changes, func(c hashring.PlaceChange) bool { return c.Kind == hashring.PlaceCopy })...)
	a.grow(plan.Grow)
}

func (a *authority) grow(places []hashring.Place) {
	if len(places) > 0 && a.outage == 0 {
		err := a.apply(hashring.Command{Kind: hashring.KindGrow, Grow: &hashring.Grow{Places: places}})
		a.w.probe.hitIf(err == nil, pGrown)
	}
}

// damaged reports whether any store has damaged data.
func (w *World) damaged() bool {
	return slices.ContainsFunc(w.nodes, func(n *node) bool { return n.eng.damaged() > 0 })
}

// rebalance applies the planner's changes, a few at a time, for the duration of f.
func (a *authority) rebalance(f *Fault, gone *node) {
	r := f.rand()
	a.planned = true
	aims := planner.Aims{
		Alive: func(sid hashring.SID) bool { n := a.w.holder(sid); return n != nil && n != gone && n.up },
		Gone:  func(sid hashring.SID) bool { return gone != nil && gone.sid == sid },
	}
	var again func()
	again = func() {
		if gone == nil || !a.w.damaged() { // giving up one copy while another is damaged could leave none
			plan := planner.Balance(a.state, aims)
			a.place(plan.Changes[:min(len(plan.Changes), 1+r.IntN(4))]...)
			a.grow(plan.Grow[:min(1, len(plan.Grow))])
		}
		f.later(a.w, between(r, 100*time.Millisecond, 3*time.Second), again)
	}
	again()
}
