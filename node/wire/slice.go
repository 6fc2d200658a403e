package wire

import (
	"encoding/binary"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// The slices that backups read and the writes that restore them.

func appendSliceRead(dst []byte, m *step.SliceRead) []byte {
	q := m.Scan
	dst = append(dst, bitIf(m.Values, msgValues))
	dst = binary.AppendUvarint(dst, uint64(m.Bucket))
	dst = appendCut(binary.AppendUvarint(appendBytes(dst, q.After), uint64(q.Limit)), q.Since)
	dst = binary.AppendUvarint(dst, uint64(len(q.Known)))
	for _, f := range q.Known {
		dst = binary.BigEndian.AppendUint64(dst, f)
	}
	return dst
}

func readSliceRequest(d *decoder, h step.Header) *step.SliceRead {
	m := &step.SliceRead{Header: h, Values: d.flags(msgValues) != 0, Bucket: hashring.BucketID(d.uvarint())}
	m.Scan = &step.ScanRequest{
		Partition: h.Partition,
		After:     d.bytes(protocol.MaxKey),
		Limit:     int(d.uvarintTo(protocol.MaxListLimit)),
		Since:     readCut(d),
	}
	for range d.count(protocol.MaxListLimit, 8) {
		m.Scan.Known = append(m.Scan.Known, d.u64())
	}
	return m
}

func appendCut(dst []byte, c step.Cut) []byte {
	for _, n := range [...]uint64{c.Incarnation, c.Index, c.Era, c.History} {
		dst = binary.AppendUvarint(dst, n)
	}
	return dst
}

func readCut(d *decoder) step.Cut {
	return step.Cut{Incarnation: d.uvarint(), Index: d.uvarint(), Era: d.uvarint(), History: d.uvarint()}
}

// Flags of a slice.
const (
	sliceSet byte = 1 << iota
	sliceMore
	sliceBehind
)

// appendSlice appends s, which may be nil.
func (sp *splitter) appendSlice(dst []byte, s *step.Slice) []byte {
	if s == nil {
		return append(dst, 0)
	}
	dst = append(dst, sliceSet|bitIf(s.More, sliceMore)|bitIf(s.Behind, sliceBehind))
	dst = appendCut(binary.AppendUvarint(appendBytes(dst, s.End), uint64(s.Walked)), s.Cut)
	dst = binary.AppendUvarint(dst, uint64(len(s.Missing)))
	for _, i := range s.Missing {
		dst = binary.AppendUvarint(dst, uint64(i))
	}
	return sp.appendRows(sp.appendRows(dst, s.Rows, true), s.Log, true)
}

func readSlice(d *decoder) *step.Slice {
	f := d.flags(sliceSet | sliceMore | sliceBehind)
	if f&sliceSet == 0 {
		if f != 0 {
			d.fail()
		}
		return nil
	}
	s := &step.Slice{
		More:   f&sliceMore != 0,
		Behind: f&sliceBehind != 0,
		End:    d.bytes(protocol.MaxKey),
		Walked: int(d.uvarintTo(protocol.MaxListLimit)),
		Cut:    readCut(d),
	}
	for range d.count(protocol.MaxListLimit, 1) {
		s.Missing = append(s.Missing, uint32(d.uvarintTo(protocol.MaxListLimit-1)))
	}
	s.Rows, s.Log = readRows(d, rowObject|rowStrong), readRows(d, rowObject|rowStrong)
	return s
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
