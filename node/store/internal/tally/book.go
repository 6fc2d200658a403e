package tally

import (
	"sync"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/util"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store/internal/fields"
	"github.com/quoratedb/quorate/node/store/internal/layout"
	"github.com/quoratedb/quorate/node/store/internal/logdb"
)

// Options configures Open.
type Options struct {
	// A round begins when the journal has grown by the size of all tallies, but at least by MinJournal bytes and at most
	// by MaxJournal. The changes in memory take about as much.
	MinJournal, MaxJournal int
	// OnError is called when a round cannot read a tally, which it tries again later. It must not block.
	OnError func(error)
}

// database is what a Book needs of a logdb.DB.
type database interface {
	Get(key []byte) ([]byte, error)
	Write(*leveldb.Batch) error
	NewIterator(*util.Range) *logdb.Iterator
}

// Book holds the tallies of a store. It is safe for concurrent use.
type Book struct {
	db database
	o  Options

	writing     sync.Mutex // held for a whole commit; it guards the fields up to mu
	first, next uint64     // the journal has the rows from first up to before next
	grown       int        // bytes added to the journal since the last round began
	stored      int        // bytes of all tallies' rows
	round       round
	key, row    []byte // scratch

	mu         sync.Mutex // changing an account takes both locks, except in distribute
	partitions map[uint32]*partition
	backlog    []committed // not in their accounts yet
}

// maxBacklog is the number of changes that are added to their accounts together. Those of one commit would each miss the
// processor's cache several times.
const maxBacklog = 1024

// committed is a durable change, and its batch.
type committed struct {
	seq uint64
	step.TallyWrite
}

type partition struct {
	seq      uint64 // the last batch that has changed one of its tallies since Open
	accounts map[hashring.BucketID]*account
}

// account is what is in memory of one tally.
type account struct {
	partition uint32
	summary   step.BucketSummary // with the waiting changes
	through   uint64             // its row includes the journal up to this number; 0: it has no row
	size      int                // of its row
	waiting   []byte             // the later changes, encoded
}

// Buckets implements step.Engine.
func (b *Book) Buckets(p uint32) (out []step.BucketSummary) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.distribute()
	for _, a := range b.partition(p).accounts {
		if !a.summary.Empty() {
			out = append(out, a.summary)
		}
	}
	return out
}

// Tally implements step.Engine. It does not wait for a commit in progress, and no commit waits for its read.
// Errors: step.ErrCorrupt, and those of the disk.
func (b *Book) Tally(p uint32, bucket hashring.BucketID) (t step.Tally, seq uint64, err error) {
	s := new(sheet)
	for {
		a, seq := b.copyAccount(p, bucket)
		if a == nil {
			return t, seq, nil
		}
		if err := b.read(a, s); err != nil {
			return t, 0, err
		}
		// Another row than the account's may include later batches, unless there are none. A round changes a row only once.
		_, latest := b.copyAccount(p, bucket)
		if s.through == a.through || latest == seq {
			return s.tally(a.summary.Root.Keys), seq, nil
		}
	}
}

// copyAccount returns a copy of an account, or nil, and the partition's last batch. Waiting changes are only appended
// to, so the copy can share them.
func (b *Book) copyAccount(p uint32, bucket hashring.BucketID) (a *account, seq uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.distribute()
	part := b.partition(p)
	if own := part.accounts[bucket]; own != nil {
		a = new(*own)
	}
	return a, part.seq
}

// tally returns the sheet as a tally, which has so many keys.
func (s *sheet) tally(keys uint32) step.Tally {
	t := step.Tally{Totals: s.totals, Leaves: make(map[uint16]antientropy.Digest, min(keys, step.Leaves))}
	for leaf, digest := range &s.leaves {
		if digest != (antientropy.Digest{}) {
			t.Leaves[uint16(leaf)] = digest
		}
	}
	return t
}

// read fills s with a tally's row and its waiting changes. The caller holds one of the locks, or has a copy of a.
func (b *Book) read(a *account, s *sheet) error {
	row, err := b.db.Get(layout.AppendTallyKey(nil, a.partition, a.summary.Bucket))
	if err != nil {
		return layout.ReadError(err)
	}
	if err := s.decode(row); err != nil {
		return err
	}
	if s.through > a.through { // the commit in progress has folded them in, and has yet to say so
		return nil
	}
	changes := decoder{fields.Read(a.waiting)}
	for changes.More() {
		var w step.TallyWrite
		changes.change(&w)
		s.apply(&w)
	}
	return nil
}

// Write adds the changes of the batches' tallies to rows, and writes all of that atomically and durably. After an error
// nothing more may be written.
func (b *Book) Write(rows *leveldb.Batch, batches []*step.Batch) error {
	if len(batches) == 0 {
		return b.db.Write(rows)
	}
	b.writing.Lock()
	defer b.writing.Unlock()
	b.key = layout.AppendTallyChangesKey(b.key[:0], b.next)
	b.row = appendJournalRow(b.row[:0], batches)
	rows.Put(b.key, b.row)
	size := len(b.row) + rowOverhead
	folded := b.advanceRound(rows, size)
	if err := b.db.Write(rows); err != nil {
		return err
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	for _, f := range folded {
		b.noteFolded(f)
	}
	for _, batch := range batches {
		for i := range batch.Tallies {
			b.backlog = append(b.backlog, committed{batch.Seq, batch.Tallies[i]})
		}
	}
	if len(b.backlog) >= maxBacklog {
		b.distribute()
	}
	b.next++
	b.grown += size
	return nil
}

// distribute moves the backlog to its accounts, and must precede every look at one. The caller holds mu. Only the end of
// Write adds to the backlog, so once a commit has called this, the calls of readers change nothing under it.
func (b *Book) distribute() {
	for i := range b.backlog {
		c := &b.backlog[i]
		part := b.partition(c.Partition)
		part.seq = c.seq
		part.account(c.Partition, c.Bucket).add(&c.TallyWrite)
	}
	b.backlog = b.backlog[:0]
}

func (b *Book) partition(p uint32) *partition {
	part := b.partitions[p]
	if part == nil {
		part = &partition{accounts: map[hashring.BucketID]*account{}}
		b.partitions[p] = part
	}
	return part
}

func (part *partition) account(p uint32, bucket hashring.BucketID) *account {
	a := part.accounts[bucket]
	if a == nil {
		a = &account{partition: p, summary: step.BucketSummary{Bucket: bucket}}
		part.accounts[bucket] = a
	}
	return a
}

func (a *account) add(w *step.TallyWrite) {
	a.summary.Apply(w)
	a.waiting = appendChange(a.waiting, w)
}
