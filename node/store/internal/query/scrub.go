package query

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"syscall"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store/internal/layout"
	"github.com/quoratedb/quorate/node/store/internal/logdb"
	"github.com/quoratedb/quorate/node/wire"
	"github.com/quoratedb/quorate/protocol"
)

const (
	// scrubDamaged bounds the damaged rows of one slice to what a shard's quarantine has room for.
	scrubDamaged = 256
	// lookupBytes is what a lookup reads: one block of a table.
	lookupBytes = 4 << 10
)

// scrubSlice is one slice of a scrub. It reads a snapshot, and writes replace a record and its leaf row atomically, so
// any mismatch between them is damage.
type scrubSlice struct {
	snap *logdb.Snapshot
	l    *step.Load
	out  step.Loaded
	buf  []byte
}

// scrub runs walk on a new slice.
func (s *Source) scrub(l *step.Load, walk func(*scrubSlice) error) step.Loaded {
	snap, err := s.DB.Snapshot()
	if err != nil {
		return step.Loaded{Token: l.Token, Err: layout.ReadError(err)}
	}
	defer snap.Release()
	slice := scrubSlice{snap: snap, l: l, out: step.Loaded{Token: l.Token}}
	slice.out.Err = walk(&slice)
	return slice.out
}

// begin counts a further row, unless the slice is full.
func (s *scrubSlice) begin(k *layout.Key) bool {
	out := &s.out
	full := out.Scrub.Walked >= uint64(s.l.MaxRows) || out.Scrub.Bytes >= uint64(s.l.MaxBytes) || len(out.Rows) >= scrubDamaged
	if full {
		out.More = true
		return false
	}
	out.Scrub.Walked++
	out.Last = antientropy.Pos{Leaf: k.Leaf, Bucket: k.Bucket, Key: append(out.Last.Key[:0], k.Key...)}
	return true
}

// errMismatch means that a record and its leaf row are not of the same version, or that one of them is missing.
var errMismatch = fmt.Errorf("%w: it does not match its leaf row", step.ErrCorrupt)

// judge reports a key as damaged if err means that its row is lost, and returns any other error. Only a lost row may be
// replaced by the copies of other owners: they may lack a write.
func (s *scrubSlice) judge(k *layout.Key, err error) error {
	lost := errors.Is(layout.ReadError(err), step.ErrCorrupt) || errors.Is(err, syscall.EIO)
	if !lost {
		return err
	}
	s.out.Rows = append(s.out.Rows, step.Row{Bucket: k.Bucket, Key: bytes.Clone(k.Key), Damaged: true})
	return nil
}

// lookUp reads another row of the snapshot.
func (s *scrubSlice) lookUp(key []byte) ([]byte, error) {
	row, err := s.snap.Get(key)
	s.out.Scrub.Bytes += lookupBytes + uint64(len(row))
	return row, err
}

// loadScrubRecords verifies records against their checksums, and some against their leaf rows.
func (s *Source) loadScrubRecords(l *step.Load, q step.ScrubRecordsQuery) step.Loaded {
	return s.scrub(l, func(slice *scrubSlice) error {
		r := recordRange(l.Partition, q.After)
		it := slice.snap.NewIterator(&r)
		defer it.Release()
		for it.Next() {
			k, err := layout.DecodeKey(it.Key())
			if err != nil {
				return errors.Join(step.ErrCorrupt, err)
			}
			if !slice.begin(&k) {
				return nil
			}
			row, err := layout.RowAt(it, !q.Values && !s.Log.doubts(it))
			slice.out.Scrub.Bytes += uint64(len(it.Key()) + len(row))
			if err == nil {
				err = slice.checkRecord(&k, row, &q)
			}
			if err != nil {
				err = slice.judge(&k, err)
			}
			if err != nil {
				return err
			}
		}
		return layout.ReadError(it.Error())
	})
}

// checkRecord adds a record, or its summary, to the intact ones, or returns why it is not.
func (s *scrubSlice) checkRecord(k *layout.Key, row []byte, q *step.ScrubRecordsQuery) error {
	name, exists := q.Names[k.Bucket]
	if !exists {
		return nil
	}
	o, err := wire.DecodeSummary(row)
	if err != nil {
		return errors.Join(step.ErrCorrupt, err)
	}
	record := step.ScrubbedRecord{Bucket: k.Bucket, Hash: protocol.Hash(name, k.Key), Version: o.Hash(), Totals: step.TotalsOf(k.Key, o)}
	leaf := step.LeafOf(record.Hash)
	if _, suspect := slices.BinarySearch(q.Leaves, leaf); suspect {
		s.buf = layout.AppendLeafKey(s.buf[:0], k.Partition, leaf, k.Bucket, k.Key)
		version, err := s.lookUp(s.buf)
		if err != nil {
			return err
		}
		if len(version) != 8 || binary.BigEndian.Uint64(version) != record.Version {
			return errMismatch
		}
	}
	if err := s.checkEntry(k, step.PurgeSlotOf(o), q.DueMS); err != nil {
		return err
	}
	s.out.Scrub.Records = append(s.out.Scrub.Records, record)
	return nil
}

// errNoEntry means that no purge would find a record. Its repair writes the entry again.
var errNoEntry = fmt.Errorf("%w: it has no entry in the purge index", step.ErrCorrupt)

// checkEntry looks up a record's entry in the purge index, if a round could drop the record at dueMS.
func (s *scrubSlice) checkEntry(k *layout.Key, slot step.PurgeSlot, dueMS int64) error {
	at := slot.Pos(k.Bucket, k.Key)
	notDue := dueMS <= 0 || at.Timed() && at.Rank > uint64(dueMS)
	if slot.IsZero() || notDue {
		return nil
	}
	s.buf = layout.AppendPurgeKey(s.buf[:0], k.Partition, at)
	row, err := s.lookUp(s.buf)
	if err != nil {
		return err
	}
	if _, err := layout.DecodePurgeRow(row); err != nil {
		return errNoEntry
	}
	return nil
}

// loadScrubLeaves verifies leaf rows against their records.
func (s *Source) loadScrubLeaves(l *step.Load, q step.ScrubLeavesQuery) step.Loaded {
	return s.scrub(l, func(slice *scrubSlice) error {
		selected := step.LeafRowsQuery{Leaves: q.Leaves, After: q.After}
		r := leafRange(l.Partition, selected)
		rows := leafWalk{it: slice.snap.NewIterator(&r), partition: l.Partition, q: selected}
		defer rows.it.Release()
		for rows.next() && slice.begin(&rows.key) {
			err := slice.checkLeafRow(&rows.key, rows.version)
			if err != nil {
				err = slice.judge(&rows.key, err)
			}
			if err != nil {
				return err
			}
		}
		return rows.err
	})
}

func (s *scrubSlice) checkLeafRow(k *layout.Key, version uint64) error {
	s.buf = layout.AppendRecordKey(s.buf[:0], k.Partition, k.Bucket, k.Key)
	row, err := s.lookUp(s.buf)
	if err != nil {
		return err
	}
	o, err := wire.DecodeRecord(row)
	if err != nil || o.Hash() != version {
		return errMismatch
	}
	return nil
}
