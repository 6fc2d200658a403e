package sim

import (
	"math/bits"
	"slices"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// The ground truth for lost stores and building replicas.

// lost records the loss of a disk. Each version on it has one copy fewer until the machine regains it. A
// write acked by W stores is guaranteed as long as fewer than W copies are lost.
func (t *truth) lost(n *node, e *engine) {
	t.w.strong.lostStore(n, e)
	for _, ct := range t.w.counters.order {
		ct.lost(t.w, n)
	}
	for _, kt := range t.order {
		if t.hasHint(kt, e) {
			kt.noteHintHeld(n, t.w.now) // its read reply may still be in flight
		}
		t.lostRow(n, kt, t.inStore(kt, e))
	}
}

// hasHint reports whether e holds a hint for the key.
func (t *truth) hasHint(kt *keyTruth, e *engine) bool {
	hints := e.parts[kt.partition].hints
	return len(hints) > 0 && slices.ContainsFunc(t.w.sids, func(sid hashring.SID) bool {
		return hints[hintKey{kt.bucket, sid, kt.key}].object != nil
	})
}

func (t *truth) lostRow(n *node, kt *keyTruth, o *version.Object) {
	if o == nil {
		return
	}
	for _, a := range kt.attempts {
		for _, m := range a.mints {
			if !o.Context.Covers(m.dot) {
				continue
			}
			if m.lost == 0 {
				kt.degraded = append(kt.degraded, m)
			}
			m.lost |= 1 << n.idx
			if !a.forfeit && bits.OnesCount64(m.lost) >= a.need {
				a.forfeit, kt.strict = true, false
			}
		}
	}
}

// regained records that a machine again has the versions in o on disk.
func (kt *keyTruth) regained(o *version.Object, machine uint64) {
	if o == nil || len(kt.degraded) == 0 {
		return
	}
	kt.degraded = slices.DeleteFunc(kt.degraded, func(m *mint) bool {
		if o.Context.Covers(m.dot) {
			m.lost &^= machine
		}
		return m.lost == 0
	})
}

// inStore returns the join of a key's record and hints in e.
func (t *truth) inStore(kt *keyTruth, e *engine) *version.Object {
	rows := &e.parts[kt.partition]
	var o *version.Object
	if k := (recordKey{kt.bucket, kt.key}); !rows.corrupt[k] {
		o = rows.records[k]
	}
	if len(rows.hints) > 0 {
		for _, sid := range t.w.sids {
			o = version.Join(o, rows.hints[hintKey{kt.bucket, sid, kt.key}].object)
		}
	}
	return o
}

// knows reports whether a reply covers must. An absent version at or below the newest purge clock counts
// as deleted, even if the coordinator does not know that clock yet.
func (t *truth) knows(c *call, r *step.Reply, must version.Vector) bool {
	if r.Context.Seen.Dominates(must) {
		return true
	}
	if r.Receipt.Owners == 0 {
		return false // absence from a fallback proves nothing
	}
	ring := t.newest()
	return ring != nil && c.key != nil && r.Context.Seen.Join(vectorOf(ring.PurgeClock(c.key.partition))).Dominates(must)
}

// newest returns the newest ring that any node knows. Its effects, such as purged or expired values, may
// reach other nodes before the ring itself does.
func (t *truth) newest() (ring *hashring.Ring) {
	for _, n := range t.w.nodes {
		if n.ring != nil && (ring == nil || n.ring.Version > ring.Version) {
			ring = n.ring
		}
	}
	return ring
}

// agreed returns a partition's epoch if all running nodes know it, and 0 otherwise.
func (a *authority) agreed(p uint32) uint64 {
	epoch := a.state.Partitions[p].PlanEpoch()
	for _, n := range a.w.nodes {
		if n.up && (n.ring == nil || n.ring.Partitions[p].PlanEpoch() != epoch) {
			return 0
		}
	}
	return epoch
}

// counting returns the number of acks that a write needed and the mask of stores whose acks count: the
// full owners, if all nodes agreed on them throughout the request. joint is the mask of the two stores
// that share a place.
func (t *truth) counting(a *attempt, r *step.Reply) (need int, stores, joint uint64) {
	p := a.key.partition
	part := &t.w.auth.state.Partitions[p]
	if a.epoch != part.PlanEpoch() {
		return min(a.need, max(1, r.Receipt.Need)), ^uint64(0), 0
	}
	ring := t.w.auth.ringAt(t.w.auth.state.Version)
	for _, sid := range ring.Filled(p, len(part.Replicas)) {
		stores |= t.bit(sid) // including stores that were lost after they acked
	}
	b, _ := ring.BucketByID(a.key.bucket)
	if from, to := ring.Joint(p, ring.Counted(b, p)); !from.IsZero() {
		joint = t.bit(from) | t.bit(to)
	}
	return a.need, stores | joint, joint
}

func (t *truth) bit(sid hashring.SID) uint64 { return 1 << slices.Index(t.w.sids, sid) }

// filled checks, when a store becomes full, that every read quorum of full owners includes every acked
// strict write (E13).
func (t *truth) filled(pl hashring.Place) {
	ring := t.w.auth.ringAt(t.w.auth.state.Version)
	t.w.note("%s is full in p%d", t.w.name(pl.SID), pl.Partition)
	t.w.probe.hitIf(t.w.auth.purge(pl.Partition).generation > 0, pFilledAfterPurge)
	for _, kt := range t.order {
		if kt.partition != pl.Partition || kt.conflict == hashring.LWW || !kt.strict {
			continue
		}
		b, ok := ring.BucketByID(kt.bucket)
		if !ok || len(ring.Missing(kt.partition, b)) > 0 { // strict reads are refused
			continue
		}
		n := ring.Counted(b, kt.partition)
		full := ring.Filled(kt.partition, n)
		if len(full) == 0 { // the bucket's own owners are still building, so reads are refused
			continue
		}
		read, write := ring.Quorum(kt.partition, n)
		for _, a := range kt.attempts {
			acked := a.answered && a.outcome == protocol.Applied
			byQuorum := !a.sloppy && a.need >= write
			if !acked || !byQuorum || a.forfeit || a.nothing {
				continue
			}
			if t.lacking(kt, a, full) >= read {
				t.w.violate(t.wrong(kt, "fill", "E13",
					"%s became full, but of %d full owners %d lack the acked %s, and a read asks only %d",
					t.w.name(pl.SID), len(full), t.lacking(kt, a, full), a.value, read).by(a.op))
				return
			}
		}
	}
}

// lacking counts the stores whose disks have neither the write nor a successor, unless it was purged.
func (t *truth) lacking(kt *keyTruth, a *attempt, stores []hashring.SID) (lack int) {
	purge := t.w.auth.purge(kt.partition)
	for _, sid := range stores {
		n := t.w.holder(sid)
		if n == nil || n.rolledBack {
			continue // lostRow accounts for lost stores
		}
		rows := &n.ownDisk().parts[kt.partition]
		o := rows.records[recordKey{kt.bucket, kt.key}]
		if !slices.ContainsFunc(a.mints, func(m *mint) bool { return o != nil && o.Context.Covers(m.dot) || purge.clock.Covers(m.dot) }) {
			lack++
		}
	}
	return lack
}

// marks reports whether the shard has a mark for the target, staged or on disk.
func (s *shard) marks(p uint32, target hashring.SID) bool {
	lines, staged := s.lines[p]
	if !staged {
		lines = s.n.eng.parts[p].counters.Hints
	}
	return slices.ContainsFunc(lines, func(l antientropy.HintLine) bool { return l.Target == target && l.Dirty != 0 })
}

// ownersHave reports whether all full owners of the key have o on disk.
func (t *truth) ownersHave(kt *keyTruth, ring *hashring.Ring, o *version.Object) bool {
	b, ok := ring.BucketByID(kt.bucket)
	if !ok {
		return true // the bucket was deleted
	}
	for _, sid := range ring.Filled(kt.partition, ring.Counted(b, kt.partition)) {
		n := t.w.holder(sid)
		if n == nil || n.rolledBack {
			continue // lost
		}
		if !t.w.auth.has(kt.partition, n.ownDisk().parts[kt.partition].records[recordKey{kt.bucket, kt.key}], o) {
			return false
		}
	}
	return true
}

// lostWith reports whether n's lost store held all siblings of o.
func (t *truth) lostWith(kt *keyTruth, n *node, o *version.Object) bool {
	for i := range o.Siblings {
		if m := kt.mints[o.Siblings[i].Dot]; m == nil || m.lost&(1<<n.idx) == 0 {
			return false
		}
	}
	return true
}

// replaced reports whether version d was purged, or has a successor that is in by or on some disk.
func (t *truth) replaced(kt *keyTruth, d version.Dot, by version.Vector) bool {
	m := kt.mints[d]
	purge := t.w.auth.purge(kt.partition)
	return m == nil || purge.settled(m) || slices.ContainsFunc(m.coveredBy, func(c *mint) bool {
		return by.Covers(c.dot) || c.owners|c.fallbacks != 0
	})
}

// skewed checks that no last-write-wins write is accepted over a timestamp far ahead of n's cluster time
// (E9).
func (t *truth) skewed(n *node, kt *keyTruth, held []*mint, a *attempt) {
	for _, old := range held {
		if ahead := old.hlc.MS() - n.clusterTime().LatestMS; ahead > step.MaxSkew.Milliseconds() && old.by != a {
			t.w.violate(t.wrong(kt, "clock", "E9", "%s accepts %s with a clock %d ms behind the timestamp of %s",
				n.name, a.value, ahead, old.by.value).by(a.op, old.by.op))
			return
		}
	}
}
