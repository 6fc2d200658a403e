package sim

import (
	"fmt"
	"maps"
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
)

// Buckets implements step.Engine.
func (e *engine) Buckets(p uint32) (out []step.BucketSummary) {
	tallies := e.parts[p].tallies
	for _, b := range slices.Sorted(maps.Keys(tallies)) {
		out = append(out, tallies[b].Summary(b))
	}
	return out
}

// Tally implements step.Engine.
func (e *engine) Tally(p uint32, b hashring.BucketID) (step.Tally, uint64, error) {
	r := &e.parts[p]
	return copyOfTally(r.tallies[b]), r.tallySeq, nil
}

// forgetSeqs is called at a start, because the new process numbers its batches anew.
func (e *engine) forgetSeqs() {
	for i := range e.parts {
		e.parts[i].tallySeq = 0
	}
}

func copyOfTally(t *step.Tally) step.Tally {
	if t == nil {
		return step.Tally{}
	}
	return step.Tally{Totals: t.Totals, Leaves: maps.Clone(t.Leaves)}
}

func (r *rows) cloneTallies() map[hashring.BucketID]*step.Tally {
	out := map[hashring.BucketID]*step.Tally{}
	for b, tally := range r.tallies { // order-free: a copy
		out[b] = new(copyOfTally(tally))
	}
	return out
}

func (r *rows) applyTally(w *step.TallyWrite, seq uint64) {
	if r.tallies == nil {
		r.tallies = map[hashring.BucketID]*step.Tally{}
	}
	tally := r.tallies[w.Bucket]
	if tally == nil {
		tally = &step.Tally{}
		r.tallies[w.Bucket] = tally
	}
	tally.Apply(w)
	if len(tally.Leaves) == 0 && tally.Totals == (step.Totals{}) {
		delete(r.tallies, w.Bucket)
	}
	r.tallySeq = seq
}

// checkTallies counts the records anew, without the code that has made the tallies. It leaves the sums of the leaves to
// the scrub, which must find no drift unless a fault has caused some.
func (r *rows) checkTallies() error {
	want := map[hashring.BucketID]step.Totals{}
	for k, o := range r.records { // order-free: sums
		one := step.Totals{Tombstones: 1, Bytes: uint64(o.Size())}
		if !isTombstone(o) {
			one = step.Totals{Keys: 1, Bytes: one.Bytes, LiveBytes: uint64(len(k.key))}
		}
		for _, s := range o.Siblings {
			if !s.Tombstone {
				one.LiveBytes += uint64(len(s.Value))
			}
			if !s.Tombstone && s.ExpiryMS != 0 {
				one.Expiring = 1
			}
		}
		want[k.bucket] = want[k.bucket].Plus(one)
	}
	got := map[hashring.BucketID]step.Totals{}
	for _, b := range slices.Sorted(maps.Keys(r.tallies)) {
		summary := r.tallies[b].Summary(b)
		got[b] = summary.Totals
		if records := want[b].Keys + want[b].Tombstones; uint64(summary.Root.Keys) != records {
			return fmt.Errorf("the leaves of bucket %d count %d records, but it has %d", b, summary.Root.Keys, records)
		}
	}
	if !maps.Equal(got, want) {
		return fmt.Errorf("the buckets have the totals %+v, but their rows add up to %+v", got, want)
	}
	return nil
}
