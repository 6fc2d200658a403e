package wire

import (
	"encoding/binary"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// Flags of a row.
const (
	rowObject byte = 1 << iota
	rowTarget
	rowCursor
	rowStrong // a value of a strong bucket
)

const minRow = 1 + 1 + 2 + 1 // flags, bucket, key of one byte, generation

// appendRows appends rows, with their objects if objects is set. A HintDone omits them, since it only
// identifies hints.
func (sp *splitter) appendRows(dst []byte, rows []step.Row, objects bool) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(rows)))
	for i := range rows {
		r := &rows[i]
		f := bitIf(objects && r.Object != nil, rowObject) | bitIf(!r.Target.IsZero(), rowTarget) | bitIf(len(r.Cursor) != 0, rowCursor) |
			bitIf(objects && r.Strong != nil, rowStrong)
		dst = binary.AppendUvarint(append(dst, f), uint64(r.Bucket))
		dst = appendBytes(dst, r.Key)
		dst = binary.AppendUvarint(dst, r.Gen)
		if f&rowTarget != 0 {
			dst = append(dst, r.Target[:]...)
		}
		if f&rowCursor != 0 {
			dst = appendBytes(dst, r.Cursor)
		}
		if f&rowObject != 0 {
			dst = sp.appendObject(dst, r.Object)
		}
		if f&rowStrong != 0 {
			dst = sp.appendStrongValue(dst, r.Strong)
		}
	}
	return dst
}

// readRows reads rows. values holds those of rowObject and rowStrong that they may have.
func readRows(d *decoder, values byte) []step.Row { return readRowsUpTo(d, MaxRows, values) }

func readRowsUpTo(d *decoder, most int, values byte) []step.Row {
	n := d.count(most, minRow)
	if n == 0 {
		return nil
	}
	known := rowTarget | rowCursor | values
	rows := make([]step.Row, n)
	for i := 0; i < n && !d.bad; i++ {
		readRow(d, &rows[i], known)
	}
	return rows
}

func readRow(d *decoder, r *step.Row, known byte) {
	f := d.flags(known)
	r.Bucket = hashring.BucketID(d.uvarint())
	r.Key = d.nonEmpty(protocol.MaxKey)
	r.Gen = d.uvarint()
	if f&rowTarget != 0 {
		r.Target = d.sid()
		if r.Target.IsZero() {
			d.fail()
		}
	}
	if f&rowCursor != 0 {
		r.Cursor = d.nonEmpty(MaxCursor)
	}
	if f&rowObject != 0 {
		r.Object = readObject(d)
	}
	if f&rowStrong != 0 {
		r.Strong = readStrongValue(d)
	}
}
