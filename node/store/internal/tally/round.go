package tally

import (
	"github.com/syndtr/goleveldb/leveldb"

	"github.com/quoratedb/quorate/node/store/internal/layout"
)

// rowOverhead is about what any row or deletion costs besides its value, in bytes.
const rowOverhead = 32

// round folds the journal's rows before end into the tallies, and then deletes them.
type round struct {
	end    uint64     // the round is over once the journal begins here
	todo   []*account // to be folded
	speed  int        // the bytes that it may write for each byte that commits add to the journal
	credit int        // the bytes that it may write now
	sheet  sheet      // scratch
}

// fold is the new row of a tally, in a commit that is not durable yet.
type fold struct {
	account *account
	size    int // 0: the row is deleted
}

// advanceRound adds a part of the round's work to the rows of a commit that adds so many bytes to the journal.
func (b *Book) advanceRound(rows *leveldb.Batch, added int) (folded []fold) {
	r := &b.round
	if b.first >= r.end && !b.beginRound() {
		return nil
	}
	r.credit += added * r.speed
	for r.credit > 0 && len(r.todo) > 0 {
		f, err := b.fold(rows, r.todo[0])
		if err != nil {
			b.o.OnError(err)
			r.credit = -b.o.MinJournal
			return folded
		}
		folded = append(folded, f)
		r.todo = r.todo[1:]
		r.credit -= f.size + rowOverhead
	}
	if r.credit > 0 {
		b.trimJournal(rows)
	}
	return folded
}

// beginRound begins a round if one is due, and reports whether it has.
func (b *Book) beginRound() bool {
	limit := min(max(b.stored, b.o.MinJournal), b.o.MaxJournal)
	if b.grown < limit {
		return false
	}
	r := &b.round
	r.end = b.next
	r.credit = 0
	// The round ends before the journal has grown by half the limit, and sooner if restarts have cut rounds short.
	r.speed = 2 * (1 + (b.stored+b.grown)/limit)
	b.grown = 0

	b.mu.Lock()
	defer b.mu.Unlock()
	b.distribute()
	for _, part := range b.partitions {
		for _, a := range part.accounts {
			if len(a.waiting) > 0 || a.summary.Empty() {
				r.todo = append(r.todo, a)
			}
		}
	}
	return true
}

// fold adds a tally's new row, which includes all commits before this one. It deletes a row that is of no more use.
func (b *Book) fold(rows *leveldb.Batch, a *account) (fold, error) {
	b.mu.Lock()
	b.distribute()
	b.mu.Unlock()
	b.key = layout.AppendTallyKey(b.key[:0], a.partition, a.summary.Bucket)
	if a.summary.Empty() && len(a.waiting) == 0 && a.through < b.first {
		rows.Delete(b.key)
		return fold{account: a}, nil
	}
	s := &b.round.sheet
	if err := b.read(a, s); err != nil {
		return fold{}, err
	}
	if len(a.waiting) > 0 {
		s.through = b.next - 1
	}
	b.row = s.appendTo(b.row[:0])
	rows.Put(b.key, b.row)
	return fold{account: a, size: len(b.row)}, nil
}

// noteFolded updates an account once its new row is durable. The caller holds mu.
func (b *Book) noteFolded(f fold) {
	a := f.account
	b.stored += f.size - a.size
	a.size = f.size
	if len(a.waiting) > 0 {
		a.through = b.next - 1
		a.waiting = nil
	}
	if f.size == 0 {
		delete(b.partitions[a.partition].accounts, a.summary.Bucket)
	}
}

// trimJournal deletes the oldest rows of the journal. The next start begins behind them, because passing over millions of
// goleveldb's deletion markers would take as long as reading the rows.
func (b *Book) trimJournal(rows *leveldb.Batch) {
	r := &b.round
	for ; r.credit > 0 && b.first < r.end; b.first++ {
		b.key = layout.AppendTallyChangesKey(b.key[:0], b.first)
		rows.Delete(b.key)
		r.credit -= rowOverhead
	}
	b.key = layout.AppendMetaKey(b.key[:0], layout.MetaTally)
	b.row = appendFirst(b.row[:0], b.first)
	rows.Put(b.key, b.row)
}
