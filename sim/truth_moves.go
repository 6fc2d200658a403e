package sim

import (
	"fmt"
	"slices"

	"github.com/quoratedb/quorate/hashring"
)

// What the truth knows of places that move.

// given is what the giver of a shared place held when the stage began: the pass that ends it
// brings all of that to the newcomer.
type given struct {
	session uint64
	held    []*mint
}

// shares notes for each partition in which a stage with a shared place has just begun what
// its giver has on disk.
func (t *truth) shares() {
	a := &t.w.auth
	for p := range a.state.Partitions {
		part := &a.state.Partitions[p]
		m := part.Moving
		if m == nil || !m.Joint || a.gives[uint32(p)].session == part.Session {
			continue
		}
		g := given{session: part.Session}
		if n := t.w.holder(m.From); n != nil && !n.back {
			for _, kt := range t.order {
				if kt.partition != uint32(p) {
					continue
				}
				if o := n.ownDisk().parts[p].records[recordKey{kt.bucket, kt.key}]; o != nil {
					for _, at := range kt.attempts {
						for _, m := range at.mints {
							if o.Context.Covers(m.dot) {
								g.held = append(g.held, m)
							}
						}
					}
				}
			}
		}
		a.gives[uint32(p)] = g
	}
}

// stepped looks at a change of a place, if it was carried out.
func (a *authority) stepped(c *hashring.PlaceChange, before *hashring.State) {
	was, is := &before.Partitions[c.Partition], &a.state.Partitions[c.Partition]
	switch c.Kind {
	case hashring.PlaceReturned:
		a.w.probe.hitIf(len(is.Absent) < len(was.Absent), pReturned)
		return
	case hashring.PlaceDropped:
		a.w.probe.hitIf(len(is.Left) < len(was.Left), pDropped)
		return
	}
	if is.PlanEpoch() == was.PlanEpoch() {
		return
	}
	a.w.note("p%d: %s of the place of %s to %s", c.Partition, c.Kind, a.w.name(c.From), a.w.name(c.To))
	switch c.Kind {
	case hashring.PlaceCopy:
		a.w.probe.hit(pMoveBegun)
		for p := range a.state.Partitions {
			a.w.probe.hitIf(p != int(c.Partition) && a.state.Partitions[p].Moving != nil, pMovesOverlap)
		}
	case hashring.PlaceJoint:
		a.w.probe.hit(pMoveJoint)
	case hashring.PlaceAbort:
		a.w.probe.hit(pMoveAborted)
	case hashring.PlaceShorter:
		a.w.probe.hit(pShortened)
		a.w.truth.fewerOwners(c.Partition)
	case hashring.PlaceResized:
		a.staged = a.w.now
		a.w.probe.hit(pResized)
		a.w.truth.fewerOwners(c.Partition)
	case hashring.PlaceRebuild:
		a.staged = a.w.now
		a.w.probe.hit(pRebuilt)
	case hashring.PlaceGone:
		a.staged = a.w.now
		a.w.probe.hit(pMoveGone)
		if n := a.w.holder(c.From); n != nil {
			a.w.probe.hitIf(len(n.eng.parts[c.Partition].hints) > 0 || n.eng.hintsFor(c.To) > 0, pLeftWithHints)
		}
		a.w.truth.gone(c)
	}
	a.shake()
}

// gone: the place is the newcomer's, which holds all that the giver held when the last stage
// began (V2).
func (t *truth) gone(c *hashring.PlaceChange) {
	to := t.w.holder(c.To)
	if to == nil || to.back {
		return
	}
	purge := t.w.auth.purge(c.Partition)
	for _, m := range t.w.auth.gives[c.Partition].held {
		kt := m.by.key
		if o := to.ownDisk().parts[c.Partition].records[recordKey{kt.bucket, kt.key}]; (o == nil || !o.Context.Covers(m.dot)) && !purge.clock.Covers(m.dot) {
			t.w.violate(t.wrong(kt, "moves", "V2", "%s has the place of %s and lacks %s, which that one held when they began to share it; it has %v", to.name, t.w.name(c.From), m.by.value, o).by(m.by.op))
			return
		}
	}
}

// fewerOwners: keys of a partition may have fewer owners from now on.
func (t *truth) fewerOwners(p uint32) {
	for _, kt := range t.order {
		if kt.partition == p {
			for _, a := range kt.attempts {
				t.limitCopies(a)
			}
		}
	}
}

// limitCopies: a write is promised no more copies than an operator has left its key.
func (t *truth) limitCopies(a *attempt) {
	ring := t.w.auth.ringAt(t.w.auth.state.Version)
	if b, ok := ring.BucketByID(a.key.bucket); ok {
		a.need = min(a.need, ring.Counted(b, a.key.partition))
	}
}

// leftovers names what keeps the lists from rest: stores that have left and have not said
// that they dropped their data, and records where no list has their store.
func (w *World) leftovers() (out []string) {
	ring := w.auth.ringAt(w.auth.state.Version)
	if ring.Resizing != 0 || ring.Fewer != 0 {
		return []string{fmt.Sprintf("%d partitions that lack a bucket's n, %d places too many", ring.ResizeLeft(), ring.TooLong())}
	}
	for p := range w.auth.state.Partitions {
		part := &w.auth.state.Partitions[p]
		for _, sid := range part.Left {
			out = append(out, fmt.Sprintf("p%d: %s has left and has not dropped its data", p, w.name(sid)))
		}
		for _, n := range w.nodes {
			kept := 0
			for k := range n.eng.parts[p].records { // order-free: counted
				if b, ok := ring.BucketByID(k.bucket); !slices.Contains(part.Replicas, n.sid) || ok && !ring.Owns(uint32(p), b.N, n.sid) {
					kept++
				}
			}
			if kept > 0 {
				out = append(out, fmt.Sprintf("p%d: %s keeps %d records that it does not own", p, n.name, kept))
			}
		}
	}
	return out
}
