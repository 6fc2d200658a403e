package scrub

import (
	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
)

// maxFresh bounds the keys that may be written while one slice is read. Beyond it the slice is read again.
const maxFresh = 16 << 10

// recount adds up a partition's rows slice by slice while writes go on. Its tallies always cover exactly the keys up to
// the cursor, as they are now:
//
//   - A write at or before the cursor adds to them what it adds to the real tallies.
//   - A slice may or may not show a write that is staged after beginSlice. So such a write replaces the slice's row.
//   - A later slice shows every other write, because it is read only when all that was staged before is durable.
//
// Reading a slice again after each write would be simpler, but would never end with a hot key.
type recount struct {
	byLeaf  bool // the rows come in the order of leaf rows, and not in that of records
	cursor  antientropy.Pos
	tallies map[hashring.BucketID]*step.Tally
	fresh   map[keyID]freshRecord // written beyond the cursor since beginSlice; nil between slices
	guessed bool                  // a real tally has changed in a way that the recount cannot follow
}

// keyID tells keys apart as well as a hash tree does.
type keyID struct {
	bucket hashring.BucketID
	hash   uint64
}

type freshRecord struct {
	at     antientropy.Pos
	record step.ScrubbedRecord
}

func newRecount(byLeaf bool) *recount {
	return &recount{byLeaf: byLeaf, tallies: map[hashring.BucketID]*step.Tally{}}
}

// OnChange implements kernel.Observer.
func (r *recount) OnChange(key []byte, now step.ScrubbedRecord, added step.TallyWrite) {
	at := antientropy.Pos{Bucket: now.Bucket, Key: key}
	if r.byLeaf {
		at.Leaf = added.Leaf
	}
	switch {
	case at.Compare(r.cursor) <= 0:
		r.tallyOf(now.Bucket).Apply(&added)
	case r.fresh != nil && len(r.fresh) <= maxFresh:
		r.fresh[keyID{now.Bucket, now.Hash}] = freshRecord{at, now}
	}
}

// OnGuess implements kernel.Observer.
func (r *recount) OnGuess() { r.guessed = true }

// beginSlice must be called before waiting for the staged writes and reading the slice after the cursor.
func (r *recount) beginSlice() { r.fresh = map[keyID]freshRecord{} }

// endSlice adds the records of a slice that ends at last, or at the partition's end unless more follow. It reports
// whether the recount is complete.
func (r *recount) endSlice(records []step.ScrubbedRecord, last antientropy.Pos, more bool) (complete bool) {
	fresh := r.fresh
	r.fresh = nil
	if len(fresh) > maxFresh {
		return false
	}
	for i := range records {
		if _, replaced := fresh[keyID{records[i].Bucket, records[i].Hash}]; !replaced {
			r.add(&records[i])
		}
	}
	for _, f := range fresh { // order-free: sums
		if !more || f.at.Compare(last) <= 0 {
			r.add(&f.record)
		}
	}
	r.cursor = last
	return !more
}

func (r *recount) add(record *step.ScrubbedRecord) {
	r.tallyOf(record.Bucket).Apply(&step.TallyWrite{
		Leaf:   step.LeafOf(record.Hash),
		Digest: antientropy.DigestOf(record.Bucket, record.Hash, record.Version),
		Totals: record.Totals,
	})
}

func (r *recount) tallyOf(b hashring.BucketID) *step.Tally {
	tally := r.tallies[b]
	if tally == nil {
		tally = &step.Tally{}
		r.tallies[b] = tally
	}
	return tally
}
