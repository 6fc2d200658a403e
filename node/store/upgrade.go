package store

import (
	"errors"
	"fmt"
	"math"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/util"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/wire"
)

// upgradeCounters rewrites counters rows of the first format, which lack the number of expiring records,
// by scanning their partitions. It leaves damaged rows for their readers to report, and does not count
// damaged records.
func (s *Store) upgradeCounters() error {
	var batch leveldb.Batch
	it := s.db.NewIterator(nil)
	defer it.Release()
	for p := uint64(0); p < math.MaxUint32; p++ {
		if !it.Seek(appendHead(nil, uint32(p), 0)) {
			break
		}
		k, err := DecodeKey(it.Key())
		if err != nil || k.Partition == NoPartition {
			break // store-wide rows come last
		}
		if p = uint64(k.Partition); !it.Seek(appendCountersKey(nil, k.Partition)) {
			break
		}
		if at, err := DecodeKey(it.Key()); err != nil || at.Kind != KindCounters || at.Partition != k.Partition {
			continue
		}
		row, _ := it.Brief() // counters are never in the log
		c, format, err := decodeCountersOf(row)
		if err != nil || format != countersFormat1 {
			continue
		}
		if c.Expiring, err = s.countExpiring(k.Partition); err != nil {
			return err
		}
		batch.Put(appendCountersKey(nil, k.Partition), appendCounters(nil, &c))
	}
	if err := it.Error(); err != nil {
		return s.damagedRow("the counters", readError(err))
	}
	if batch.Len() == 0 {
		return nil
	}
	if err := s.db.Write(&batch); err != nil {
		return s.explain(fmt.Sprintf("upgrade %d counters rows", batch.Len()), err)
	}
	return nil
}

func (s *Store) countExpiring(p uint32) (n uint64, err error) {
	prefix := appendHead(nil, p, KindRecord)
	it := s.db.NewIterator(&util.Range{Start: prefix, Limit: upper(prefix)})
	defer it.Release()
	for it.Next() {
		o, err := decodeAt(it, true, wire.DecodeSummary)
		if errors.Is(err, step.ErrCorrupt) {
			continue
		}
		if err != nil {
			return 0, err
		}
		for i := range o.Siblings {
			if s := &o.Siblings[i]; !s.Tombstone && s.ExpiryMS != 0 {
				n++
				break
			}
		}
	}
	if err := readError(it.Error()); err != nil && !errors.Is(err, step.ErrCorrupt) {
		return 0, s.explain("count expiring records", err)
	}
	return n, nil
}
