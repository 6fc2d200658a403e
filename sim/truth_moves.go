package sim

import (
	"fmt"
	"slices"

	"github.com/quoratedb/quorate/hashring"
)

// The ground truth for moves.

// jointStart is what the old owner held when the joint stage began. The stage's pass must bring all of it
// to the new owner.
type jointStart struct {
	session uint64
	held    []*mint
}

// shares records a jointStart for each partition that has just entered the joint stage.
func (t *truth) shares() {
	a := &t.w.auth
	for p := range a.state.Partitions {
		part := &a.state.Partitions[p]
		m := part.Moving
		if m == nil || !m.Joint || a.joints[uint32(p)].session == part.Session {
			continue
		}
		g := jointStart{session: part.Session}
		if n := t.w.holder(m.From); n != nil && !n.rolledBack {
			for _, kt := range t.order {
				if kt.partition != uint32(p) {
					continue
				}
				if a.state.Resizing == kt.bucket && !t.owns(hashring.NewRing(a.state), kt, m.From) {
					continue // an aborted change of n has left the record, and the store is to clear it (V15)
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
		a.joints[uint32(p)] = g
	}
}

// stepped updates the probes and the ground truth if a place change was applied.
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
	a.w.note("p%d: place change %s, from %s to %s", c.Partition, c.Kind, a.w.name(c.From), a.w.name(c.To))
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
	a.maybeLoseLeader()
}

// gone checks, when a move completes, that the new owner has everything that the old owner held at the
// start of the joint stage (V2).
func (t *truth) gone(c *hashring.PlaceChange) {
	to := t.w.holder(c.To)
	if to == nil || to.rolledBack {
		return
	}
	purge := t.w.auth.purge(c.Partition)
	for _, m := range t.w.auth.joints[c.Partition].held {
		kt := m.by.key
		if o := to.ownDisk().parts[c.Partition].records[recordKey{kt.bucket, kt.key}]; (o == nil || !o.Context.Covers(m.dot)) &&
			!purge.clock.Covers(m.dot) {
			t.w.violate(t.wrong(kt, "moves", "V2", "%s took over from %s but lacks %s, which predates the joint stage; it has %v",
				to.name, t.w.name(c.From), m.by.value, o).by(m.by.op))
			return
		}
	}
}

// fewerOwners applies limitCopies to all writes in a partition.
func (t *truth) fewerOwners(p uint32) {
	for _, kt := range t.order {
		if kt.partition == p {
			for _, a := range kt.attempts {
				t.limitCopies(a)
			}
		}
	}
}

// limitCopies caps a write's guaranteed copies at the key's current number of owners.
func (t *truth) limitCopies(a *attempt) {
	ring := t.w.auth.ringAt(t.w.auth.state.Version)
	if b, ok := ring.BucketByID(a.key.bucket); ok {
		a.need = min(a.need, ring.Counted(b, a.key.partition))
	}
}

// leftovers describes unfinished ownership changes: pending resizes, former owners that have not reported
// dropping their data, and records on stores that do not own them.
func (w *World) leftovers() (out []string) {
	ring := w.auth.ringAt(w.auth.state.Version)
	if ring.Resizing != 0 || ring.Fewer != 0 {
		return []string{fmt.Sprintf("%d partitions still to resize, %d surplus places", ring.ResizeLeft(), ring.TooLong())}
	}
	for p := range w.auth.state.Partitions {
		part := &w.auth.state.Partitions[p]
		for _, sid := range part.Left {
			out = append(out, fmt.Sprintf("p%d: %s has left but has not dropped its data", p, w.name(sid)))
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
