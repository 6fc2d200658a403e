package wire

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// The slices that backups read and the writes that restore them.

func appendSliceRead(dst []byte, m *step.SliceRead) []byte {
	q := m.Scan
	dst = append(dst, bitIf(m.Values, msgValues)|bitIf(q.Changes, msgMore))
	dst = appendNumbers(dst, uint64(m.Bucket), uint64(q.MaxBytes), uint64(q.Limit))
	dst = appendBytes(dst, q.After)
	dst = appendCut(dst, q.Since)
	dst = appendBookmarks(dst, q.Bookmarks)
	dst = binary.AppendUvarint(dst, uint64(len(q.Known)))
	for _, f := range q.Known {
		dst = binary.BigEndian.AppendUint64(dst, f)
	}
	dst = binary.AppendUvarint(dst, uint64(len(q.Keys)))
	for _, key := range q.Keys {
		dst = appendBytes(dst, key)
	}
	return dst
}

func readSliceRequest(d *decoder, h step.Header) *step.SliceRead {
	f := d.flags(msgValues | msgMore)
	m := &step.SliceRead{Header: h, Values: f&msgValues != 0, Bucket: hashring.BucketID(d.uvarint())}
	m.Scan = &step.ScanRequest{
		Partition: h.Partition,
		Changes:   f&msgMore != 0,
		MaxBytes:  int(d.uvarintTo(math.MaxInt32)),
		Limit:     int(d.uvarintTo(step.MaxSliceKeys)),
		After:     d.bytes(protocol.MaxKey),
		Since:     readCut(d),
		Bookmarks: readBookmarks(d),
	}
	for range d.count(step.MaxSliceKeys, 8) {
		m.Scan.Known = append(m.Scan.Known, d.u64())
	}
	for range d.count(step.MaxSliceKeys, 2) {
		m.Scan.Keys = append(m.Scan.Keys, d.nonEmpty(protocol.MaxKey))
	}
	return m
}

func appendNumbers(dst []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		dst = binary.AppendUvarint(dst, n)
	}
	return dst
}

func appendCut(dst []byte, c step.Cut) []byte {
	return appendNumbers(dst, c.Incarnation, c.Index, c.Era, c.History, c.Sum)
}

func readCut(d *decoder) step.Cut {
	return step.Cut{Incarnation: d.uvarint(), Index: d.uvarint(), Era: d.uvarint(), History: d.uvarint(), Sum: d.uvarint()}
}

func appendBookmarks(dst []byte, all []step.Bookmark) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(all)))
	for _, b := range all {
		dst = append(dst, b.Store[:]...)
		dst = appendNumbers(dst, b.Epoch, b.Purges, b.Sum, b.Run, b.Stamp, b.End)
	}
	return dst
}

func readBookmarks(d *decoder) (all []step.Bookmark) {
	for range d.count(MaxStores, len(hashring.SID{})) {
		all = append(all, step.Bookmark{
			Store:  d.sid(),
			Epoch:  d.uvarint(),
			Purges: d.uvarint(),
			Sum:    d.uvarint(),
			Run:    d.uvarint(),
			Stamp:  d.uvarint(),
			End:    d.uvarint(),
		})
	}
	return all
}

// Flags of a slice.
const (
	sliceSet byte = 1 << iota
	sliceMore
)

// appendSlice appends s, which may be nil.
func (sp *splitter) appendSlice(dst []byte, s *step.Slice) []byte {
	if s == nil {
		return append(dst, 0)
	}
	dst = append(dst, sliceSet|bitIf(s.More, sliceMore))
	dst = appendBytes(dst, s.End)
	dst = appendNumbers(dst, uint64(s.Walked), s.Live.Keys, s.Live.Bytes, s.Applied)
	dst = appendCut(dst, s.Cut)
	dst = appendBookmarks(dst, s.Bookmarks)
	dst = binary.AppendUvarint(dst, uint64(len(s.Missing)))
	for _, i := range s.Missing {
		dst = binary.AppendUvarint(dst, uint64(i))
	}
	dst = sp.appendRows(dst, s.Rows, true)
	return sp.appendRows(dst, s.Log, true)
}

func readSlice(d *decoder) *step.Slice {
	f := d.flags(sliceSet | sliceMore)
	if f&sliceSet == 0 {
		if f != 0 {
			d.fail()
		}
		return nil
	}
	s := &step.Slice{
		More:      f&sliceMore != 0,
		End:       d.bytes(protocol.MaxKey),
		Walked:    int(d.uvarintTo(step.MaxSliceKeys)),
		Live:      step.Live{Keys: d.uvarint(), Bytes: d.uvarint()},
		Applied:   d.uvarint(),
		Cut:       readCut(d),
		Bookmarks: readBookmarks(d),
	}
	for range d.count(step.MaxSliceKeys, 1) {
		s.Missing = append(s.Missing, uint32(d.uvarintTo(step.MaxSliceKeys-1)))
	}
	s.Rows = readRowsUpTo(d, step.MaxSliceKeys, rowObject|rowStrong)
	s.Log = readRowsUpTo(d, step.MaxSliceKeys, rowObject|rowStrong)
	return s
}

func (sp *splitter) appendRestoreRows(dst []byte, m *step.RestoreRows) []byte {
	dst = appendNumbers(dst, uint64(m.Bucket), m.Batch.Incarnation)
	dst = appendDuration(dst, m.Timeout)
	return sp.appendRows(dst, m.Batch.Rows, true)
}

func readRestoreRows(d *decoder, h step.Header) *step.RestoreRows {
	m := &step.RestoreRows{Header: h, Bucket: hashring.BucketID(d.uvarint())}
	m.Batch.Incarnation = d.uvarint()
	m.Timeout = d.duration()
	m.Batch.Rows = readRowsWithValues(d)
	return m
}

// readRowsWithValues reads at least one row. The keys must ascend, and each must have an object with a sibling.
func readRowsWithValues(d *decoder) []step.Row {
	rows := readRows(d, rowObject)
	if len(rows) == 0 {
		d.fail()
	}
	for i, row := range rows {
		ascends := i == 0 || bytes.Compare(rows[i-1].Key, row.Key) < 0
		if !ascends || row.Object == nil || len(row.Object.Siblings) == 0 {
			d.fail()
		}
	}
	return rows
}

func appendRestoreReply(dst []byte, m *step.RestoreReply) []byte {
	dst = appendNumbers(dst, uint64(m.Code), uint64(m.Restored))
	return appendBytes(dst, []byte(m.Detail[:min(len(m.Detail), MaxDetail)]))
}

func readRestoreReply(d *decoder, h step.Header) *step.RestoreReply {
	return &step.RestoreReply{
		Header:   h,
		Reason:   readReason(d),
		Code:     protocol.Code(d.uvarintTo(uint64(protocol.CodeCount - 1))),
		Restored: int(d.uvarintTo(MaxRows)),
		Detail:   string(d.bytes(MaxDetail)),
	}
}

func appendRestore(dst []byte, r *step.Restore) []byte {
	return AppendObject(append(binary.AppendUvarint(dst, r.Incarnation), bitIf(r.Merge, 1)), r.Values)
}

func readRestore(d *decoder) *step.Restore {
	r := &step.Restore{Incarnation: d.uvarint(), Merge: d.flags(1) != 0, Values: readObject(d)}
	if r.Values != nil && len(r.Values.Siblings) == 0 {
		d.fail()
	}
	return r
}

func rowsSize(rows []step.Row) (n int) {
	for i := range rows {
		r := &rows[i]
		n += 48 + len(r.Key) + len(r.Cursor) + r.Object.Size() + r.Strong.Size()
	}
	return n
}
