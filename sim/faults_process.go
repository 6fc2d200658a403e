package sim

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
)

// classes lists all fault classes. Changing the list changes what every seed does.
var classes = slices.Concat(processFaults, networkFaults, legalFaults, otherFaults, []class{cloneFault}, strongFaults,
	moveFaults, delayFaults, zoneFaults)

var processFaults = []class{
	{
		name:  "kill",
		about: "a process or machine crashes and restarts",
		draw: func(f *Fault, r *rand.Rand, d *Draw) {
			f.nodes = some(r, d, 1)
			f.For = lasting(r, 5*time.Second, time.Minute)
			f.PowerLost = r.IntN(2) == 1
		},
		begin: func(w *World, f *Fault) {
			n := w.nodes[f.nodes[0]]
			n.kill(f.PowerLost)
			f.undone(n.start)
		},
	},
	{
		name:  "kill_owners",
		about: "several owners of a partition crash",
		least: 2,
		draw: func(f *Fault, r *rand.Rand, d *Draw) {
			f.For = lasting(r, 5*time.Second, 30*time.Second)
			f.Partition = r.IntN(d.Partitions)
		},
		begin: func(w *World, f *Fault) {
			r := f.rand()
			owners := w.auth.state.Partitions[f.Partition].Replicas
			for _, i := range r.Perm(len(owners))[:1+r.IntN(len(owners))] {
				n := w.bySID[owners[i]] // the machine, even if its store has been replaced
				n.kill(r.IntN(2) == 0)
				f.undone(n.start)
			}
		},
	},
	{
		name:  "kill_all",
		about: "all machines lose power at once",
		draw: func(f *Fault, r *rand.Rand, _ *Draw) {
			f.For = between(r, 10*time.Millisecond, 3*time.Second)
		},
		begin: func(w *World, f *Fault) {
			w.probe.hit(pKillAll)
			w.probe.hitIf(w.now-w.probe.lastAck < 5*time.Millisecond, pCrashAfterAck)
			for _, n := range w.nodes {
				n.kill(true)
			}
			w.truth.durable("power loss")
			r := f.rand()
			for _, n := range w.nodes {
				f.undone(func() { w.do(between(r, 0, time.Second), n.start) })
			}
		},
	},
	{
		name:  "storm",
		about: "one or two nodes restart repeatedly",
		draw: func(f *Fault, r *rand.Rand, d *Draw) {
			f.nodes, f.For = some(r, d, 1+r.IntN(2)), between(r, 2*time.Second, 8*time.Second)
		},
		begin: func(w *World, f *Fault) {
			r := f.rand()
			for _, i := range f.nodes {
				n := w.nodes[i]
				var again func()
				again = func() {
					n.kill(false)
					f.later(w, between(r, time.Millisecond, 500*time.Millisecond), n.start)
					f.later(w, between(r, 500*time.Millisecond, 2*time.Second), again)
				}
				again()
				f.undone(n.start)
			}
		},
	},
	{
		name:  "pause",
		about: "a process is paused (SIGSTOP) for up to two minutes",
		draw: func(f *Fault, r *rand.Rand, d *Draw) {
			f.nodes = some(r, d, 1)
			f.For = lasting(r, 6*time.Second, 2*time.Minute)
			f.Suspends = r.IntN(3) == 2
		},
		begin: func(w *World, f *Fault) {
			n := w.nodes[f.nodes[0]]
			if !n.up {
				return
			}
			w.probe.hit(pPause)
			inc := n.inc
			n.pause(f.Suspends)
			f.undone(func() {
				if n.inc == inc {
					n.resume()
				}
			})
		},
	},
	{
		name:  "stall",
		about: "a disk hangs for up to a minute",
		draw: func(f *Fault, r *rand.Rand, d *Draw) {
			f.nodes, f.For = some(r, d, 1), lasting(r, 3*time.Second, time.Minute)
		},
		begin: func(w *World, f *Fault) {
			w.probe.hit(pStall)
			n := w.nodes[f.nodes[0]]
			n.disk.stalled = max(n.disk.stalled, w.now+f.For)
		},
	},
	{
		name:  "eio",
		about: "a sync fails once and the process exits (D2)",
		draw: func(f *Fault, r *rand.Rand, d *Draw) {
			f.nodes, f.For = some(r, d, 1), between(r, 2*time.Second, 10*time.Second)
		},
		begin: func(w *World, f *Fault) {
			n := w.nodes[f.nodes[0]]
			n.disk.eio = true
			f.undone(func() { n.disk.eio = false; n.start() })
		},
	},
	{
		name:  "enospc",
		about: "a disk's free space falls below the reserve (D3)",
		draw: func(f *Fault, r *rand.Rand, d *Draw) {
			f.nodes, f.For = some(r, d, 1+r.IntN(2)), lasting(r, 10*time.Second, time.Minute)
		},
		begin: func(w *World, f *Fault) {
			w.probe.hit(pLowSpace)
			for _, i := range f.nodes {
				n := w.nodes[i]
				n.space(+1)
				f.undone(func() { n.space(-1) })
			}
		},
	},
	{
		name:  "overload",
		about: "the load multiplies while processors slow down",
		draw: func(f *Fault, r *rand.Rand, d *Draw) {
			f.nodes = some(r, d, d.Nodes)
			f.For = between(r, time.Second, 4*time.Second)
			f.Factor = 3 + 5*r.Float64()
		},
		begin: func(w *World, f *Fault) {
			w.probe.hit(pOverload)
			w.load.boost *= f.Factor
			slow := float64(10*time.Millisecond) / float64(w.draw.StepTime)
			for _, i := range f.nodes {
				w.nodes[i].slow = slow
			}
			f.undone(func() {
				w.load.boost /= f.Factor
				for _, i := range f.nodes {
					w.nodes[i].slow, w.nodes[i].overloadEnd = 1, w.now
				}
			})
		},
	},
}

func (f *Fault) rand() *rand.Rand { return rand.New(rand.NewPCG(f.seed, 2)) }

// space adds or removes one low-space fault, and notifies the shards if the state changes.
func (n *node) space(by int) {
	was := n.disk.full > 0
	n.disk.full += by
	switch is := n.disk.full > 0; {
	case is == was || !n.up:
	case is:
		n.tell(step.DiskLow)
	default:
		n.tell(step.DiskRecovered)
	}
}

var otherFaults = []class{
	{
		name:  "clock_jump",
		about: "a wall clock jumps forward or back by 10 ms to a day",
		draw: func(f *Fault, r *rand.Rand, d *Draw) {
			f.nodes = some(r, d, 1)
			most := []float64{10, 1000, 60_000, 3600_000, 86_400_000}[r.IntN(5)]
			f.OffsetMS = int64((2*r.Float64() - 1) * most)
		},
		begin: func(w *World, f *Fault) {
			n := w.nodes[f.nodes[0]]
			w.probe.hitIf(f.OffsetMS < 0, pClockBack)
			n.clock.offMS += f.OffsetMS
			w.note("%s: the wall clock jumps by %v ms", n.name, f.OffsetMS)
		},
	},
	{
		name:  "clock_back_restart",
		about: "a machine crashes and restarts with its clock set back",
		draw: func(f *Fault, r *rand.Rand, d *Draw) {
			f.nodes = some(r, d, 1)
			f.For = between(r, 10*time.Millisecond, 5*time.Second)
			f.OffsetMS = -int64(r.IntN(600_000))
		},
		begin: func(w *World, f *Fault) {
			n := w.nodes[f.nodes[0]]
			w.probe.hit(pClockBackRestart)
			n.kill(true)
			n.clock.offMS += f.OffsetMS
			f.undone(n.start)
		},
	},
	{
		name:  "clock_drift",
		about: "clocks run up to 10 % fast or slow",
		draw: func(f *Fault, r *rand.Rand, d *Draw) {
			f.nodes = some(r, d, 1+r.IntN(3))
			f.For = between(r, 5*time.Second, time.Minute)
			f.Factor = 0.9 + 0.2*r.Float64()
		},
		begin: func(w *World, f *Fault) {
			w.clockDrift += f.For / 10
			for _, i := range f.nodes {
				n := w.nodes[i]
				n.clock.setRate(w.now, w.legalRate(f.Factor))
				f.undone(func() { n.clock.setRate(w.now, 1) })
			}
		},
	},
	{
		name:  "clock_strobe",
		about: "a wall clock jumps back and forth",
		draw: func(f *Fault, r *rand.Rand, d *Draw) {
			f.nodes = some(r, d, 1)
			f.For = between(r, time.Second, 10*time.Second)
			f.OffsetMS = int64(1 + r.IntN(10_000))
		},
		begin: func(w *World, f *Fault) {
			n, by := w.nodes[f.nodes[0]], f.OffsetMS
			r := f.rand()
			moved := false
			var again func()
			again = func() {
				moved = !moved
				if moved {
					n.clock.offMS += by
				} else {
					n.clock.offMS -= by
				}
				f.later(w, between(r, 10*time.Millisecond, 500*time.Millisecond), again)
			}
			again()
			f.undone(func() {
				if moved {
					n.clock.offMS -= by
				}
			})
		},
	},
	{
		name:  "gossip_lies",
		about: "gossip reports dead nodes as alive and live nodes as dead",
		draw: func(f *Fault, r *rand.Rand, d *Draw) {
			f.For = lasting(r, 8*time.Second, time.Minute)
		},
		begin: func(w *World, f *Fault) {
			w.probe.hit(pFalseView)
			r := f.rand()
			for _, n := range w.nodes {
				if r.IntN(2) == 0 {
					continue
				}
				n.view.lies = map[*node]bool{}
				for _, o := range w.nodes {
					if o != n && r.IntN(2) == 0 {
						n.view.lies[o] = r.IntN(3) == 0
					}
				}
				f.undone(func() { n.view.lies = nil })
			}
		},
	},
	{
		name:  "authority_outage",
		about: "the Raft group has no quorum",
		draw: func(f *Fault, r *rand.Rand, d *Draw) {
			f.For = lasting(r, 15*time.Second, 3*time.Minute)
		},
		begin: func(w *World, f *Fault) {
			w.probe.hit(pOutage)
			w.auth.outage++
			f.undone(func() { w.auth.outage-- })
		},
	},
	{
		name:  "epochs",
		about: "partition epochs advance, and nodes learn of it at different times",
		draw: func(f *Fault, r *rand.Rand, d *Draw) {
			f.For = between(r, time.Second, 5*time.Second)
			f.Moves = 1 + r.IntN(4)
		},
		begin: func(w *World, f *Fault) {
			r := f.rand()
			for i := range f.Moves {
				f.later(w, time.Duration(i)*f.For/5, func() { w.auth.moveEpoch(uint32(r.IntN(w.draw.Partitions))) })
			}
			f.undone(func() {})
		},
	},
	{
		name:  "stale_ring",
		about: "nodes miss ring updates and coordinate with an old ring",
		draw: func(f *Fault, r *rand.Rand, d *Draw) {
			f.nodes, f.For = some(r, d, 1+r.IntN(d.Nodes)), lasting(r, 10*time.Second, time.Minute)
		},
		begin: func(w *World, f *Fault) {
			for _, i := range f.nodes {
				n := w.nodes[i]
				n.ringBlocked++
				f.undone(func() { n.ringBlocked-- })
			}
		},
	},
	{
		name:  "buckets",
		about: "buckets are created and changed during the run",
		draw: func(f *Fault, r *rand.Rand, d *Draw) {
			f.Updates = r.IntN(3) == 0
		},
		begin: func(w *World, f *Fault) { w.auth.changeBuckets(f) },
	},
	{
		name:  "gone",
		about: "a machine never returns, and the simulator does not replace it",
		off:   true,
		draw: func(f *Fault, r *rand.Rand, d *Draw) {
			f.nodes = some(r, d, 1)
		},
		begin: func(w *World, f *Fault) {
			n := w.nodes[f.nodes[0]]
			n.kill(true)
			n.gone = true
		},
	},
	{
		name:  "bit_flip",
		about: "a synced record fails its checksum",
		draw: func(f *Fault, r *rand.Rand, d *Draw) {
			f.nodes = some(r, d, 1)
		},
		begin: func(w *World, f *Fault) {
			if r := f.rand(); r.IntN(3) > 0 || !w.nodes[f.nodes[0]].flipLog(r) {
				w.nodes[f.nodes[0]].flip(r)
			}
		},
	},
	{
		name:  "leaf_rot",
		about: "a row of the leaf index does not match its record (D5)",
		draw: func(f *Fault, r *rand.Rand, d *Draw) {
			f.nodes = some(r, d, 1)
		},
		begin: func(w *World, f *Fault) { w.nodes[f.nodes[0]].rot(f.rand()) },
	},
	{
		name:  "wipe",
		about: "a store's directory is lost, and a new store replaces it",
		least: 2,
		draw: func(f *Fault, r *rand.Rand, d *Draw) {
			f.nodes, f.For = some(r, d, 1), lasting(r, 5*time.Second, 30*time.Second)
		},
		begin: func(w *World, f *Fault) {
			if n := w.nodes[f.nodes[0]]; w.canLose(n) {
				w.probe.hit(pWiped)
				n.loseStore("wiped")
				f.undone(n.start)
			}
		},
	},
	{
		name:  "rollback",
		about: "a store is rolled back to an older image, then set aside and replaced",
		least: 2,
		draw: func(f *Fault, r *rand.Rand, d *Draw) {
			f.nodes, f.For = some(r, d, 1), between(r, 5*time.Second, 30*time.Second)
		},
		begin: func(w *World, f *Fault) {
			n := w.nodes[f.nodes[0]]
			if n.eng.boots == 0 {
				return // it was never started
			}
			image, store := n.eng.clone(), n.store
			f.undone(func() {
				n.kill(true)
				n.start() // makes the image older than the registered start
				w.do(2*time.Second, func() { n.rollBack(image, store) })
			})
		},
	},
}

// rollBack replaces the store with an older image, provided all nodes know of a start registered since.
// Only then is the rollback detectable however often the image starts (D6).
func (n *node) rollBack(image *engine, store int) {
	w := n.w
	st, known := w.auth.ringAt(w.auth.state.Version).Store(n.sid)
	sameStore := known && !n.suspect && n.store == store
	if !sameStore {
		return
	}
	startedSince := !slices.Contains(image.starts, st.Nonce)
	if !startedSince || !w.canLose(n) || !n.startKnown(st.Nonce) {
		return
	}
	n.kill(true)
	w.note("%s is rolled back to boot %d", n.name, image.boots)
	w.truth.lost(n, n.eng)
	n.eng = image
	n.rolledBack = true
	image.since = w.now
	clear(w.truth.acked[n.idx])
	w.truth.durable("rollback")
	n.start()
}

// startKnown reports whether all other nodes know the given start of n. Without the authority they
// validate a start against their own ring, and an old ring would accept an equally old image.
func (n *node) startKnown(nonce uint64) bool {
	for _, o := range n.w.nodes {
		if o == n {
			continue
		}
		if o.ring == nil {
			return false
		}
		if st, ok := o.ring.Store(n.sid); !ok || st.Nonce != nonce {
			return false
		}
	}
	return true
}

// moveEpoch commits a new epoch for a partition without changing its owners.
func (a *authority) moveEpoch(p uint32) {
	if a.outage > 0 {
		return
	}
	next := *a.state
	next.Version++
	next.Partitions = append([]hashring.Partition{}, a.state.Partitions...)
	part := &next.Partitions[p]
	part.Epoch++
	part.Placed = part.Epoch
	if len(part.Building) > 0 || part.Moving != nil {
		part.Session = next.Version
	}
	a.w.probe.hit(pEpochMoved)
	a.moved++
	a.publish(&next)
}

// maxLate limits the number of buckets created during a run.
const maxLate = 20

func (a *authority) changeBuckets(f *Fault) {
	if a.outage > 0 {
		return
	}
	if f.Updates && len(a.late) > 0 { // change only the default R, which weakens no check
		one := 1 + int(f.seed%2)
		// refused if R is unchanged
		_ = a.apply(hashring.Command{Kind: hashring.KindUpdateBucket, UpdateBucket: &hashring.UpdateBucket{Name: a.late[0], R: &one}})
		return
	}
	if len(a.late) >= maxLate {
		return
	}
	name := fmt.Sprintf("late%d", len(a.late))
	a.must(hashring.Command{
		Kind: hashring.KindCreateBucket,
		CreateBucket: &hashring.Bucket{
			Name:   name,
			Sloppy: f.seed&64 == 0,
			N:      1 + int(f.seed%uint64(cmp.Or(a.state.Fewer, a.state.Replicas))),
		},
	})
	a.late = append(a.late, name)
	a.w.probe.hit(pLateBucket)
}
