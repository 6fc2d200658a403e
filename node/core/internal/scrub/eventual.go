package scrub

import (
	"errors"
	"slices"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// eventualCheck is the part of a turn that concerns the partition's eventual buckets.
type eventualCheck struct {
	*turn
	values   bool            // it reads all values in the log too
	epoch    uint64          // the partition's when it began
	suspects map[uint16]bool // the leaves that need a closer look
	again    bool            // a repair has spoiled its sums
}

func (t *turn) checkEventual() {
	p := t.partition
	e := &eventualCheck{
		turn:     t,
		values:   p.Scrub.Values,
		epoch:    t.c.Ring().Partitions[p.ID()].PlanEpoch(),
		suspects: map[uint16]bool{},
	}
	p.Scrub.Soon = false
	e.addUp(newRecount(true), e.readLeafRows, e.correctTallies)
}

// reader reads the slice after a position, and gives then the records that its rows stand for.
type reader func(after antientropy.Pos, then func(*step.Loaded, []step.ScrubbedRecord))

// addUp runs a recount to its end, and then calls then. The recount is nil if its sums are of no use.
func (e *eventualCheck) addUp(r *recount, read reader, then func(*recount)) {
	if len(e.partition.Trees()) == 0 { // this store has no place here, or has left it
		e.end()
		return
	}
	e.partition.Observe(r)
	onSlice := func(l *step.Loaded, records []step.ScrubbedRecord) {
		if l.Err == nil && !r.endSlice(records, l.Last, l.More) {
			e.addUp(r, read, then)
			return
		}
		e.partition.Observe(nil)
		switch {
		case errors.Is(l.Err, step.ErrCorrupt): // a damaged table hides rows, which the other kind of row will reveal
			e.suspectAll()
			then(nil)
		case l.Err != nil:
			e.end()
		case r.guessed:
			e.again = true
			then(nil)
		default:
			then(r)
		}
	}
	e.pay(func() {
		r.beginSlice()
		e.c.WhenAllDurable(func() { read(r.cursor, onSlice) })
	})
}

func (e *eventualCheck) suspectAll() {
	for leaf := range uint16(step.Leaves) {
		e.suspects[leaf] = true
	}
}

func (e *eventualCheck) readLeafRows(after antientropy.Pos, then func(*step.Loaded, []step.ScrubbedRecord)) {
	e.load(step.LeafRowsQuery{After: after}, func(l *step.Loaded) {
		e.charge(uint64(kernel.SizeOf(l.Rows)) + uint64(len(l.Rows))*kernel.LeafRowBytes)
		e.c.Stats().Repair.Scrubbed += uint64(len(l.Rows))
		records := make([]step.ScrubbedRecord, 0, len(l.Rows))
		for i := range l.Rows {
			if record, counts := e.recordOf(&l.Rows[i]); counts {
				records = append(records, record)
			}
		}
		then(l, records)
	})
}

// recordOf returns what a leaf row says of its record, unless the row belongs in no tree.
func (e *eventualCheck) recordOf(row *step.Row) (record step.ScrubbedRecord, counts bool) {
	ring := e.c.Ring()
	bucket, exists := ring.BucketByID(row.Bucket)
	if !exists {
		e.dropIfForgotten(row)
		return record, false
	}
	hash := protocol.Hash(bucket.Name, row.Key)
	if step.LeafOf(hash) != row.Leaf || ring.PartitionOf(hash) != e.partition.ID() {
		e.c.Stats().Repair.Mismatched++
		e.suspects[row.Leaf] = true
		return record, false
	}
	return step.ScrubbedRecord{Bucket: row.Bucket, Hash: hash, Version: row.Version}, true
}

// dropIfForgotten drops a record of a deleted bucket that has no tally here, and so would never be reclaimed (D10).
func (e *eventualCheck) dropIfForgotten(row *step.Row) {
	summary := e.partition.Bucket(row.Bucket)
	if summary.Empty() && e.c.Ring().Deleted(row.Bucket) {
		e.c.Records.StageGone(e.partition, row)
	}
}

// correctTallies makes tallies and trees agree with the leaf rows, from which exchanges and repairs take their versions.
func (e *eventualCheck) correctTallies(leafRows *recount) {
	if leafRows != nil {
		for _, b := range e.bucketsOf(leafRows) {
			differences, err := e.differences(b, leafRows.tallyOf(b))
			if err != nil {
				e.end()
				return
			}
			for _, w := range differences {
				e.partition.Correct(w)
				e.c.Stats().Repair.Drift++
			}
		}
		e.c.Stats().Repair.Drift += uint64(e.partition.CheckTrees(leafRows.tallies))
	}
	e.addUp(newRecount(false), e.readRecords, e.compareRecords)
}

// bucketsOf returns the existing buckets of which the recount or the partition has a tally, in order.
func (e *eventualCheck) bucketsOf(r *recount) []hashring.BucketID {
	buckets := slices.Concat(e.partition.Buckets(), kernel.SortedKeys(r.tallies))
	slices.Sort(buckets)
	return slices.DeleteFunc(slices.Compact(buckets), func(b hashring.BucketID) bool {
		_, exists := e.c.Ring().BucketByID(b)
		return !exists
	})
}

// differences returns, leaf by leaf, what leads from a bucket's tally to the counted one. It reads the tally only if
// their roots differ.
func (e *eventualCheck) differences(b hashring.BucketID, counted *step.Tally) (out []step.TallyWrite, err error) {
	if counted.Summary(b).Root == e.partition.Bucket(b).Root {
		return nil, nil
	}
	tally, err := e.partition.Tally(b)
	if err != nil {
		e.noteError(err)
		return nil, err
	}
	for leaf := range uint16(step.Leaves) {
		if counted.Leaves[leaf] != tally.Leaves[leaf] {
			out = append(out, step.TallyWrite{Bucket: b, Leaf: leaf, Digest: counted.Leaves[leaf].Minus(tally.Leaves[leaf])})
		}
	}
	return out, nil
}

func (e *eventualCheck) readRecords(after antientropy.Pos, then func(*step.Loaded, []step.ScrubbedRecord)) {
	query := step.ScrubRecordsQuery{After: after, Names: e.bucketNames(), Values: e.values, DueMS: e.c.Now().Cluster.EarliestMS}
	e.check(query, func(l *step.Loaded) { then(l, l.Scrub.Records) })
}

// check reads a slice of a query that returns damaged records, and quarantines them.
func (e *eventualCheck) check(q step.Query, then func(*step.Loaded)) {
	e.load(q, func(l *step.Loaded) {
		e.charge(l.Scrub.Bytes)
		e.c.Stats().Repair.Scrubbed += l.Scrub.Walked
		for i := range l.Rows {
			row := &l.Rows[i]
			if !e.c.Ring().Deleted(row.Bucket) { // the rows of a bucket that has just been deleted go in any order
				e.c.Quarantine.Add(e.partition.ID(), row.Bucket, row.Key)
			}
		}
		then(l)
	})
}

// bucketNames returns the name of every bucket by its id.
func (e *eventualCheck) bucketNames() map[hashring.BucketID]string {
	names := map[hashring.BucketID]string{}
	for name, bucket := range e.c.Ring().Buckets { // order-free: a map
		names[bucket.ID] = name
	}
	return names
}

// compareRecords compares the records with the tallies. A damaged record is missing from the recount, so a bucket whose
// digest is right has been counted whole.
func (e *eventualCheck) compareRecords(records *recount) {
	if records != nil {
		for _, b := range e.bucketsOf(records) {
			counted := records.tallyOf(b)
			differences, err := e.differences(b, counted)
			if err != nil {
				e.end()
				return
			}
			for _, w := range differences {
				e.suspects[w.Leaf] = true
			}
			if off := counted.Minus(e.partition.Bucket(b).Totals); len(differences) == 0 && off != (step.Totals{}) {
				e.partition.Correct(step.TallyWrite{Bucket: b, Totals: off})
				e.c.Stats().Repair.Recounted++
			}
		}
	}
	e.lookCloser()
}

// lookCloser finds the keys that make the suspect leaves differ. A record without a leaf row shows only among the
// records, and a lost record only among the leaf rows.
func (e *eventualCheck) lookCloser() {
	if len(e.suspects) == 0 {
		e.complete()
		return
	}
	leaves := kernel.SortedKeys(e.suspects)
	records := func(after antientropy.Pos) step.Query {
		return step.ScrubRecordsQuery{After: after, Names: e.bucketNames(), Leaves: leaves}
	}
	leafRows := func(after antientropy.Pos) step.Query { return step.ScrubLeavesQuery{After: after, Leaves: leaves} }
	start := antientropy.Pos{}
	e.checkAll(records, start, func() { e.checkAll(leafRows, start, e.complete) })
}

// checkAll checks all slices of a query after a position, as far as they are readable.
func (e *eventualCheck) checkAll(query func(after antientropy.Pos) step.Query, after antientropy.Pos, then func()) {
	e.pay(func() {
		e.check(query(after), func(l *step.Loaded) {
			switch {
			case l.Err != nil && !errors.Is(l.Err, step.ErrCorrupt):
				e.end()
			case l.Err == nil && l.More:
				e.checkAll(query, l.Last, then)
			default:
				then()
			}
		})
	})
}

// complete ends a check that has read everything.
func (e *eventualCheck) complete() {
	e.c.Stats().Repair.Scrubs++
	if e.values && !e.again {
		e.partition.Scrub.ValuesReadIn = e.epoch
	}
	e.end()
}

func (e *eventualCheck) end() {
	e.partition.Observe(nil)
	if e.again {
		e.partition.Scrub.Soon = true
	}
	if e.values {
		e.partition.Scrub.Values = false // whoever still waits asks again
	}
	e.checkStrong()
}
