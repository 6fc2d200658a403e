package sim

import (
	"fmt"
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
)

// purgeIndex holds a partition's entries in order.
type purgeIndex []step.PurgeEntry

func (x purgeIndex) find(at step.PurgePos) (int, bool) {
	return slices.BinarySearchFunc(x, at, step.PurgeEntry.Compare)
}

func (x *purgeIndex) remove(at step.PurgePos) {
	if i, found := x.find(at); found {
		*x = slices.Delete(*x, i, i+1)
	}
}

func (x *purgeIndex) apply(w *step.RecordWrite) {
	x.remove(w.OldSlot.Pos(w.Bucket, w.Key))
	slot := step.PurgeSlotOf(w.Object)
	if slot.IsZero() {
		return
	}
	entry := step.PurgeEntry{PurgePos: slot.Pos(w.Bucket, slices.Clone(w.Key)), Context: w.Object.Context}
	x.remove(entry.PurgePos)
	i, _ := x.find(entry.PurgePos)
	*x = slices.Insert(*x, i, entry)
}

func (x purgeIndex) load(l *step.Load, q step.PurgeIndexQuery) step.Loaded {
	out := step.Loaded{Token: l.Token}
	i, _ := x.find(q.From)
	for ; i < len(x) && !out.More && q.Selects(x[i].PurgePos); i++ {
		out.Purge = append(out.Purge, x[i])
		out.More = len(out.Purge) == l.MaxRows
	}
	return out
}

// checkIndex verifies that every record which needs an entry has it, with its context (E5b).
func (r *rows) checkIndex() error {
	for _, k := range r.keys() {
		o := r.records[k]
		slot := step.PurgeSlotOf(o)
		if slot.IsZero() {
			continue
		}
		i, found := r.index.find(slot.Pos(k.bucket, []byte(k.key)))
		if !found || !r.index[i].Context.Equal(o.Context) {
			return fmt.Errorf("the purge index lacks the entry of key %q, which has %v", k.key, o)
		}
	}
	return nil
}

// staleEntries counts the entries that a store must remove without waiting for a round: those of deleted buckets, and all
// if no record has one.
func (r *rows) staleEntries(ring *hashring.Ring) (n int) {
	noneNeeded := true
	for _, tally := range r.tallies { // order-free: all must agree
		noneNeeded = noneNeeded && tally.Tombstones+tally.Expiring == 0
	}
	for i := range r.index {
		if noneNeeded || ring != nil && ring.Deleted(r.index[i].Bucket) {
			n++
		}
	}
	return n
}
