package query

import (
	"bytes"
	"encoding/binary"
	"errors"
	"syscall"

	"github.com/syndtr/goleveldb/leveldb/util"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store/internal/layout"
	"github.com/quoratedb/quorate/node/store/internal/logdb"
	"github.com/quoratedb/quorate/node/wire"
	"github.com/quoratedb/quorate/protocol"
)

// scrubRows bounds one slice of a scrub. Each row costs a point read in addition to the scan.
const scrubRows = 1024

// loadScrubRecords verifies records against their checksums and leaf rows.
func (s *Source) loadScrubRecords(l *step.Load, q step.ScrubRecordsQuery) step.Loaded {
	return s.scrubRange(l, recordRange(l.Partition, q.After), q.Names)
}

// loadScrubLeaves verifies leaf rows against their records.
func (s *Source) loadScrubLeaves(l *step.Load, q step.ScrubLeavesQuery) step.Loaded {
	return s.scrubRange(l, leafRange(l.Partition, step.LeafRowsQuery{After: q.After}), nil)
}

// scrubRange verifies a slice of the rows in r. It reads a snapshot, and writes replace a record and its leaf row
// atomically, so any mismatch is damage.
func (s *Source) scrubRange(l *step.Load, r util.Range, names map[hashring.BucketID]string) step.Loaded {
	out := step.Loaded{Token: l.Token}
	snap, err := s.DB.Snapshot()
	if err != nil {
		out.Err = layout.ReadError(err)
		return out
	}
	defer snap.Release()
	sc := scrubber{snap: snap, l: l, names: names}
	sc.walk(&out, &r)
	return out
}

type scrubber struct {
	snap  *logdb.Snapshot
	l     *step.Load
	names map[hashring.BucketID]string
	buf   []byte
}

func (s *scrubber) walk(out *step.Loaded, r *util.Range) {
	it := s.snap.NewIterator(r)
	defer it.Release()
	for it.Next() {
		if out.Scrub.Walked >= scrubRows || out.Scrub.Walked > 0 && out.Scrub.Bytes >= uint64(max(s.l.MaxBytes, 1)) {
			out.More = true
			return
		}
		k, err := layout.DecodeKey(it.Key())
		if err != nil {
			out.Err = errors.Join(step.ErrCorrupt, err)
			return
		}
		key := bytes.Clone(k.Key)
		out.Last = antientropy.Pos{Leaf: k.Leaf, Bucket: k.Bucket, Key: key}
		out.Scrub.Walked++
		intact, read := false, 0
		row, err := it.Value()
		if err == nil {
			intact, read, err = s.verify(&k, row, &out.Scrub.Counted)
		}
		if err != nil && !isDamage(err) {
			out.Err = err
			return
		}
		out.Scrub.Bytes += uint64(len(it.Key()) + len(row) + read)
		if !intact {
			out.Rows = append(out.Rows, step.Row{Bucket: k.Bucket, Key: key, Damaged: true})
		}
	}
	out.Err = layout.ReadError(it.Error())
}

// isDamage reports whether a failed read means that the row is lost. Only then may the copies of
// other owners replace it: they may lack a write.
func isDamage(err error) bool {
	return errors.Is(layout.ReadError(err), step.ErrCorrupt) || errors.Is(err, syscall.EIO)
}

// verify reports whether a record and its leaf row match, given either one, and how many extra bytes it
// read. It adds a matching record to counted.
func (s *scrubber) verify(k *layout.Key, value []byte, counted *step.Counters) (intact bool, read int, err error) {
	record, leaf := value, value
	if k.Kind == layout.KindRecord {
		name, ok := s.names[k.Bucket]
		if !ok {
			o, err := wire.DecodeRecord(value) // its bucket was deleted
			if err == nil {
				counted.Count(o)
			}
			return err == nil, 0, nil
		}
		s.buf = layout.AppendLeafKey(s.buf[:0], k.Partition, step.LeafOf(protocol.Hash(name, k.Key)), k.Bucket, k.Key)
		leaf, err = s.snap.Get(s.buf)
		read = len(leaf)
	} else {
		s.buf = layout.AppendRecordKey(s.buf[:0], k.Partition, k.Bucket, k.Key)
		record, err = s.snap.Get(s.buf)
		read = len(record)
	}
	if err != nil || len(leaf) != 8 {
		return false, read, err
	}
	o, err := wire.DecodeRecord(record)
	intact = err == nil && o.Hash() == binary.BigEndian.Uint64(leaf)
	if intact && k.Kind == layout.KindRecord {
		counted.Count(o)
	}
	return intact, read, nil
}
