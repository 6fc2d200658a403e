package sim

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/memhistory"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/version"
)

// engine holds a store's durable rows. Unsynced batches wait in the shards and may be lost in a crash.
type engine struct {
	parts       []rows
	bound       version.HLC   // greatest durable clock bound of all shards (E9)
	boots       uint64        // durable boot count (D6)
	starts      []uint64      // nonces of its starts
	ring        uint64        // version of the last saved ring state
	irreparable bool          // irreparable damage was found: the store will be set aside (D4)
	since       time.Duration // when it was formatted or rolled back
	drift       *drift        // its most recent drift
	history     memhistory.History
}

// rows holds one partition's data.
type rows struct {
	records  map[recordKey]*version.Object
	sorted   []recordKey // cached keys of records; nil: out of date
	leaves   map[recordKey]leafRow
	hints    map[hintKey]storedHint
	index    purgeIndex
	counters step.Counters
	tallies  map[hashring.BucketID]*step.Tally
	tallySeq uint64 // the last batch of this process that has changed a tally
	corrupt  map[recordKey]bool
	rotted   map[recordKey]bool // records whose leaf rows do not match
	strong   *strongRows        // nil: the store was never in the partition's sets
}

type recordKey struct {
	bucket hashring.BucketID
	key    string
}

// leafRow is a record's entry in the leaf index (D5).
type leafRow struct {
	leaf    uint16
	version uint64
}

type hintKey struct {
	bucket hashring.BucketID
	target hashring.SID
	key    string
}

type storedHint struct {
	object *version.Object
	gen    uint64
}

func newEngine(partitions int) *engine {
	e := &engine{parts: make([]rows, partitions)}
	for i := range e.parts {
		e.parts[i] = rows{records: map[recordKey]*version.Object{}, leaves: map[recordKey]leafRow{}, hints: map[hintKey]storedHint{}}
	}
	return e
}

// Record, Hint and Counters implement step.Engine. They return durable data only.
func (e *engine) Record(p uint32, b hashring.BucketID, key []byte) (*version.Object, error) {
	r := &e.parts[p]
	if r.corrupt != nil && r.corrupt[recordKey{b, string(key)}] {
		return nil, step.ErrCorrupt
	}
	return r.records[recordKey{b, string(key)}], nil
}

// Summary treats half of all versions as large. As in the log, damage then hits only their values.
func (e *engine) Summary(p uint32, b hashring.BucketID, key []byte) (*version.Object, error) {
	if o := e.parts[p].records[recordKey{b, string(key)}]; o.Hash()%2 == 1 {
		if summary := o.Summary(); summary.IsSummary() {
			return summary, nil
		}
	}
	return e.Record(p, b, key)
}

func (e *engine) Hint(p uint32, b hashring.BucketID, key []byte, target hashring.SID) (*version.Object, uint64, error) {
	h := e.parts[p].hints[hintKey{b, target, string(key)}]
	return h.object, h.gen, nil
}

func (e *engine) Counters(p uint32) (step.Counters, error) { return e.parts[p].counters, nil }

func (e *engine) HistoryEnd() step.HistoryPosition { return e.history.End() }

// apply makes one batch durable.
func (e *engine) apply(b *step.Batch) {
	e.history.Apply(b)
	for i := range b.Stale {
		e.parts[b.Stale[i].Partition].index.remove(b.Stale[i].PurgePos)
	}
	for i := range b.Records {
		w := &b.Records[i]
		r := &e.parts[w.Partition]
		r.index.apply(w)
		k := recordKey{w.Bucket, string(w.Key)}
		if r.corrupt[k] || r.rotted[k] {
			delete(r.rotted, k)
			delete(r.corrupt, k)
		}
		if w.Object == nil {
			delete(r.records, k)
			delete(r.leaves, k)
			r.sorted = nil
		} else {
			if r.sorted != nil && r.records[k] == nil {
				r.sorted = nil
			}
			r.records[k] = w.Object
			r.leaves[k] = leafRow{w.Leaf, w.Version}
		}
	}
	for i := range b.Hints {
		w := &b.Hints[i]
		k := hintKey{w.Bucket, w.Target, string(w.Key)}
		if w.Object == nil {
			delete(e.parts[w.Partition].hints, k)
		} else {
			e.parts[w.Partition].hints[k] = storedHint{w.Object, w.Gen}
		}
	}
	for i := range b.Tallies {
		e.parts[b.Tallies[i].Partition].applyTally(&b.Tallies[i], b.Seq)
	}
	for i := range b.Counters {
		e.parts[b.Counters[i].Partition].counters = b.Counters[i].Counters
	}
	for i := range b.Strong {
		w := &b.Strong[i]
		r := &e.parts[w.Partition]
		if r.strong == nil {
			r.strong = newStrongRows()
		}
		r.strong.apply(&w.Write)
	}
	e.bound = max(e.bound, b.HLCBound)
}

// clone returns an image of the store.
func (e *engine) clone() *engine {
	out := *e
	out.history = e.history.Clone()
	out.starts = slices.Clone(e.starts)
	out.parts = make([]rows, len(e.parts))
	for i := range e.parts {
		r := &e.parts[i]
		to := rows{
			records:  maps.Clone(r.records),
			leaves:   maps.Clone(r.leaves),
			hints:    maps.Clone(r.hints),
			index:    slices.Clone(r.index),
			counters: r.counters,
			tallies:  r.cloneTallies(),
			strong:   r.strong.clone(),
		}
		out.parts[i] = to
	}
	return &out
}

func (e *engine) hintCount() (n int) {
	for i := range e.parts {
		n += len(e.parts[i].hints)
	}
	return n
}

func (e *engine) hintsFor(target hashring.SID) (n int) {
	for i := range e.parts {
		for _, h := range e.parts[i].counters.Hints {
			if h.Target == target {
				n += int(h.Hints)
			}
		}
	}
	return n
}

// recount verifies the tallies and counters, which every batch updates, against the rows.
func (e *engine) recount() error {
	for p := range e.parts {
		r := &e.parts[p]
		if err := errors.Join(r.checkIndex(), r.checkTallies()); err != nil {
			return fmt.Errorf("partition %d: %w", p, err)
		}
		hints := map[hashring.SID]antientropy.HintLine{}
		for k, h := range r.hints { // order-free: sums
			c := hints[k.target]
			c.Target = k.target
			c.Hints = c.Hints + 1
			c.Bytes = c.Bytes + uint64(h.object.Size())
			hints[k.target] = c
		}
		got := r.counters
		same := true
		for _, h := range got.Hints { // ages and marks cannot be derived from the rows
			same = same && hints[h.Target].Hints == h.Hints && hints[h.Target].Bytes == h.Bytes
			delete(hints, h.Target)
		}
		same = same && len(hints) == 0
		if !same {
			return fmt.Errorf("partition %d has counters %+v, but its hints add up to %v", p, got, hints)
		}
	}
	return nil
}

func isTombstone(o *version.Object) bool {
	for i := range o.Siblings {
		if !o.Siblings[i].Tombstone {
			return false
		}
	}
	return true
}
