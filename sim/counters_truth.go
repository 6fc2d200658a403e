package sim

import (
	"math/bits"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// counterTruth is the ground truth for one counter (E14). Sets of increments are masks of their indexes.
type counterTruth struct {
	keyTruth // only its identity
	adds     []increment
	wipes    []*counterWipe
	read     version.Context // of the latest read

	acked   uint64
	strict  uint64 // acked by a majority of at least two owners
	refused uint64 // every copy returned not_applied
	// forfeit are the increments that not all other owners had when a copy of the counter was lost. They
	// may be lost, and so may their claims.
	forfeit uint64
	forgot  bool // a copy was lost or purged, and with it perhaps a delete
}

type increment struct {
	delta            int64
	copies, refusals int
}

// counterWipe is one delete, with the increments that it may cover and those that it must cover if acked.
type counterWipe struct {
	may, must uint64
	acked     bool
}

// decode returns the increments that a sum includes, and those that it includes twice. ok is false if no
// such sets exist.
func (ct *counterTruth) decode(sum int64) (set, twice uint64, ok bool) {
	for i, a := range ct.adds {
		for times := 0; sum>>(2*i)&3 != 0; times++ {
			if times == 2 {
				return set, twice, false
			}
			sum = sum - a.delta
			twice = twice | set&(1<<i)
			set = set | 1<<i
		}
	}
	return set, twice, sum == 0
}

// deletable returns the increments that a delete may have covered.
func (ct *counterTruth) deletable() (set uint64) {
	for _, d := range ct.wipes {
		set |= d.may
	}
	return set
}

// shows checks a sum that must include the given increments, and returns those that it does.
func (ct *counterTruth) shows(w *World, o *version.Object, must uint64, where string) uint64 {
	sum := o.Counter().Sum().Low
	set, twice, ok := ct.decode(sum)
	switch missing := must &^ set &^ ct.forfeit &^ ct.deletable(); {
	case !ok:
		w.violate(w.truth.wrong(&ct.keyTruth, "counter", "MISCOUNT", "%s shows %d, which is no sum of the increments", where, sum))
	case twice&^ct.forfeit != 0:
		w.violate(w.truth.wrong(&ct.keyTruth, "counter", "COUNTED_TWICE", "%s includes increment %d twice",
			where, bits.TrailingZeros64(twice&^ct.forfeit)))
	case set&ct.refused != 0:
		w.violate(w.truth.wrong(&ct.keyTruth, "counter", "NOT_APPLIED_YET_DONE", "%s includes increment %d, which returned not_applied",
			where, bits.TrailingZeros64(set&ct.refused)))
	case missing != 0:
		w.violate(w.truth.wrong(&ct.keyTruth, "counter", "E14", "%s lacks the acked increment %d, which no delete has seen",
			where, bits.TrailingZeros64(missing)))
	}
	return set
}

// replied checks a node's reply, whether or not its client gets it.
func (cc *counterCall) replied(w *World, c *call, r *step.Reply) {
	ct, bit := cc.of, uint64(1)<<cc.add
	switch {
	case c.req.Op == protocol.OpGet && (r.Code == protocol.OK || r.Code == protocol.KeyNotFound):
		ct.shows(w, r.Object, cc.must, "a read")
	case c.req.Op == protocol.OpDelete:
		cc.removes.may &= 1<<len(ct.adds) - 1 // its read is over
		cc.removes.acked = r.Outcome == protocol.Applied
	case r.Outcome == protocol.Applied:
		ct.acked |= bit
		if rc := r.Receipt; c.req.W == 0 && rc.Fallbacks == 0 && rc.Need >= 2 {
			ct.strict |= bit
		}
		ct.shows(w, r.Object, bit, "the reply to an increment")
	case r.Outcome == protocol.NotApplied:
		a := &ct.adds[cc.add]
		a.refusals++
		if a.refusals == a.copies {
			ct.refused |= bit
		}
	}
}

// staged notes n's new record of the counter, which is nil if n drops it.
func (ct *counterTruth) staged(w *World, n *node, o *version.Object) {
	ct.forgot = ct.forgot || o == nil
	if w.logging() {
		w.note("%s stages %s/%s: %v", n.name, ct.name, ct.key, o)
	}
}

// lost records that n has lost its copy of the counter.
func (ct *counterTruth) lost(w *World, n *node) {
	if ct == nil {
		return
	}
	ring := w.auth.ringAt(w.auth.state.Version)
	b, _ := ring.BucketByID(ct.bucket)
	safe, others := ^uint64(0), 0
	for _, sid := range ring.Filled(ct.partition, ring.Counted(b, ct.partition)) {
		if o := w.holder(sid); o != nil && o != n && !o.rolledBack && !o.ownDisk().parts[ct.partition].corrupt[recordKey(ct.truthKey)] {
			set, _, _ := ct.decode(ct.record(o).Counter().Sum().Low)
			safe, others = safe&set, others+1
		}
	}
	if others == 0 {
		safe = 0
	}
	ct.forfeit, ct.forgot = ct.forfeit|(1<<len(ct.adds)-1)&^safe, true
	w.probe.hitIf(ct.acked&safe != 0 && len(ct.adds) < maxIncrements, pCounterLostDisk)
}

// verify checks that the owners agree on every counter, and that it holds what was acked and not deleted.
func (cs *counters) verify(w *World) {
	ring := w.auth.ringAt(w.auth.state.Version)
	for _, ct := range cs.order {
		b, _ := ring.BucketByID(ct.bucket)
		for _, sid := range ring.Owners(ct.partition, ring.N(b, ct.partition)) {
			n := w.holder(sid)
			if n == nil || w.failed() {
				continue
			}
			set := ct.shows(w, ct.record(n), ct.acked, "the final record")
			for _, d := range ct.wipes {
				if d.acked && set&d.must != 0 && !ct.forgot {
					w.violate(w.truth.wrong(&ct.keyTruth, "counter", "E14",
						"the final record includes increment %d, which an acked delete has seen", bits.TrailingZeros64(set&d.must)))
					break
				}
			}
		}
	}
}

// divergent describes a counter on which the owners differ, if there is one.
func (cs *counters) divergent(w *World) []string {
	ring := w.auth.ringAt(w.auth.state.Version)
	for _, ct := range cs.order {
		b, _ := ring.BucketByID(ct.bucket)
		var first *node
		for _, sid := range ring.Owners(ct.partition, ring.N(b, ct.partition)) {
			switch n := w.holder(sid); {
			case first == nil:
				first = n
			case n != nil && ct.record(first).Counter().Sum() != ct.record(n).Counter().Sum():
				return []string{"the owners of the counter " + ct.name + "/" + ct.key + " differ"}
			}
		}
	}
	return nil
}
