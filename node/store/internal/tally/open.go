package tally

import (
	"bytes"
	"fmt"

	"github.com/syndtr/goleveldb/leveldb/util"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store/internal/layout"
	"github.com/quoratedb/quorate/node/store/internal/logdb"
)

// Open reads the tallies and their journal. Errors: step.ErrCorrupt, and those of the disk.
func Open(db *logdb.DB, o Options) (*Book, error) {
	b := &Book{db: db, o: o, first: 1, partitions: map[uint32]*partition{}}
	row, err := db.Get(layout.AppendMetaKey(nil, layout.MetaTally))
	if row != nil {
		b.first, err = decodeFirst(row)
	}
	if err != nil {
		return nil, layout.ReadError(err)
	}
	b.next = b.first
	if err := b.each(layout.AppendHead(nil, layout.NoPartition, layout.KindTally), b.loadTally); err != nil {
		return nil, err
	}
	if err := b.each(layout.AppendTallyChangesKey(nil, b.first), b.loadChanges); err != nil {
		return nil, err
	}
	return b, nil
}

// each visits the rows from a key to the end of its kind.
func (b *Book) each(from []byte, visit func(key, row []byte) error) error {
	it := b.db.NewIterator(&util.Range{Start: from, Limit: layout.Upper(from[:layout.HeadSize])})
	defer it.Release()
	for it.Next() {
		row, err := layout.RowAt(it, true)
		if err == nil {
			err = visit(it.Key(), row)
		}
		if err != nil {
			return err
		}
	}
	return layout.ReadError(it.Error())
}

func (b *Book) loadTally(key, row []byte) error {
	p, bucket, err := layout.DecodeTallyKey(key)
	if err != nil {
		return fmt.Errorf("%w: %w", step.ErrCorrupt, err)
	}
	s := &b.round.sheet
	if err := s.decode(row); err != nil {
		return err
	}
	a := b.partition(p).account(p, bucket)
	a.through = s.through
	a.size = len(row)
	a.summary.Totals = s.totals
	for _, digest := range &s.leaves {
		a.summary.Root = a.summary.Root.Plus(digest)
	}
	b.stored += len(row)
	return nil
}

func (b *Book) loadChanges(key, row []byte) error {
	b.key = layout.AppendTallyChangesKey(b.key[:0], b.next)
	if !bytes.Equal(key, b.key) {
		return fmt.Errorf("%w: row %d of the tallies' journal is missing", step.ErrCorrupt, b.next)
	}
	err := eachChange(row, func(w *step.TallyWrite) {
		if a := b.partition(w.Partition).account(w.Partition, w.Bucket); a.through < b.next {
			a.add(w)
		}
	})
	b.next++
	b.grown += len(row) + rowOverhead
	return err
}
