package wire

import (
	"encoding/binary"
	"slices"

	"github.com/quoratedb/quorate/quorum/strong"
)

// The body of a stored entry is a count of embedded values, those values, the index, and the entry as messages have it.
//
// An entry with a large value embeds all its values: each is a size (4 bytes) and the very row that AppendStrongValue
// makes, so that the store can point to it instead of writing it again. Tombstones take their places in the entry.

// embeddedData is the size of data from which a value's row is large enough to stay in the store's log.
const embeddedData = 240

// embeddedCount returns how many values the stored form of e embeds.
func embeddedCount(e *strong.Entry) int {
	for c := range e.Changes {
		if len(c.Value.Data) >= embeddedData {
			return 1 + len(e.More)
		}
	}
	return 0
}

// AppendStrongEntry appends the stored form of an entry.
func AppendStrongEntry(dst []byte, e *strong.Entry) []byte {
	from, count := len(dst), embeddedCount(e)
	dst = binary.AppendUvarint(append(dst, StrongFormat), uint64(count))
	if count > 0 {
		dst = appendEmbedded(dst, e)
		e = withPlaceholders(e)
	}
	return sealRow(unsplit.appendEntry(binary.AppendUvarint(dst, e.Index), e), from)
}

func appendEmbedded(dst []byte, e *strong.Entry) []byte {
	for c := range e.Changes {
		dst = binary.BigEndian.AppendUint32(dst, 0)
		at := len(dst)
		dst = AppendStrongValue(dst, c.Value)
		binary.BigEndian.PutUint32(dst[at-4:], uint32(len(dst)-at))
	}
	return dst
}

func withPlaceholders(e *strong.Entry) *strong.Entry {
	out := *e
	out.Value = &strong.Value{Version: e.Value.Version, Tombstone: true}
	out.More = slices.Clone(e.More)
	for i := range out.More {
		out.More[i].Value = out.Value
	}
	return &out
}

// DecodeStrongEntry decodes a stored entry. Its key and data alias b.
func DecodeStrongEntry(b []byte) (*strong.Entry, error) {
	const what = "log entry"
	d, err := openRow(what, b)
	if err != nil {
		return nil, err
	}
	var rows [][]byte
	readEmbedded(&d, func(row []byte) { rows = append(rows, row) })
	e := readEntry(&d, d.uvarint(), new(effect))
	if e != nil && (!fillPlaceholders(e, rows) || embeddedCount(e) != len(rows)) {
		d.fail()
	}
	return e, d.closeRow(what, len(b))
}

func readEmbedded(d *decoder, visit func(row []byte)) {
	for n := d.uvarint(); n > 0; n-- {
		size := uint64(d.u32())
		if d.bad || size > uint64(len(d.b)) {
			d.fail()
			return
		}
		row := d.b[:size:size]
		d.b = d.b[size:]
		visit(row)
	}
}

// fillPlaceholders decodes rows into the first values of e, and reports whether they belong there.
func fillPlaceholders(e *strong.Entry, rows [][]byte) bool {
	for c := range e.Changes {
		if len(rows) == 0 {
			break
		}
		v, err := DecodeStrongValue(rows[0])
		if err != nil || !c.Value.Tombstone || v.Version != c.Value.Version || v.Omitted != 0 {
			return false
		}
		*c.Value = *v
		rows = rows[1:]
	}
	return true
}

// EmbeddedValues visits the offset and size of each value's row within a stored entry. It verifies no checksum.
func EmbeddedValues(entry []byte, visit func(at, size int)) {
	d := decoder{b: entry[min(1, len(entry)):]}
	readEmbedded(&d, func(row []byte) { visit(len(entry)-len(d.b)-len(row), len(row)) })
}
