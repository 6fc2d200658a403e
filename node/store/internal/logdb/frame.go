package logdb

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"

	"github.com/quoratedb/quorate/node/store/internal/compression"
)

// A segment is a sequence of frames, one for each write. Numbers are big-endian.
//
//	header  offset in the segment, size of values, size of rows, CRC-32C of rows,
//	        salted CRC-32C of these; 4 bytes each
//	values  those of separable keys, in the order of their rows
//	rows    kind (1 byte), key size (uvarint), key, value size (uvarint), then
//	        for rowInline the value, for rowApart its CRC-32C, for rowMoved and rowShared a pointer
//
// Values have their own checksums, so a damaged one does not affect the rest of the frame.
// They may be compressed; sizes and checksums are those of the stored bytes.
// A frame without rows ends the segment.
const headerSize = 20

const (
	rowDelete byte = iota
	rowInline
	rowApart
	rowMoved  // the mover has copied the value to a segment of its own
	rowShared // the value lies within one of an earlier frame of this segment
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checksum(b []byte) uint32 { return crc32.Checksum(b, castagnoli) }

// segmentID seeds the checksums of a segment's frame headers.
type segmentID struct {
	number uint64
	salt   uint32 // random for each database, so that no client can forge a header
}

func (id segmentID) sum(header []byte) uint32 {
	return crc32.Update(id.salt+uint32(id.number), castagnoli, header[:headerSize-4])
}

// frameSize returns the size of the frame whose header b begins with, or 0 if b is not a
// header that was written at this offset.
func (id segmentID) frameSize(b []byte, offset int64) int64 {
	if len(b) < headerSize || int64(binary.BigEndian.Uint32(b)) != offset || binary.BigEndian.Uint32(b[16:]) != id.sum(b) {
		return 0
	}
	h := decodeHeader(b)
	return headerSize + h.valuesSize + h.rowsSize
}

// header is the decoded header of a frame.
type header struct {
	offset, valuesSize, rowsSize int64
	rowsSum                      uint32
}

func decodeHeader(b []byte) header {
	return header{
		offset:     int64(binary.BigEndian.Uint32(b)),
		valuesSize: int64(binary.BigEndian.Uint32(b[4:])),
		rowsSize:   int64(binary.BigEndian.Uint32(b[8:])),
		rowsSum:    binary.BigEndian.Uint32(b[12:]),
	}
}

// frameBuilder encodes the leveldb.Batch that is replayed into it.
type frameBuilder struct {
	separable  func(prefix uint64) bool
	sharedRow  func(key, value []byte) []byte // see DB.sharedRow
	compressed []compression.Value            // of the batch's values that are still to come
	head, rows []byte                         // head is header and values
	ambiguous  bool                           // a value could be mistaken for a pointer, or for a compressed one
}

// keepBytes is the largest buffer kept for the next frame.
const keepBytes = 4 << 20

func (f *frameBuilder) reset() {
	if cap(f.head) > keepBytes {
		f.head, f.rows = nil, nil
	}
	f.head = append(f.head[:0], make([]byte, headerSize)...)
	f.rows = f.rows[:0]
	f.compressed = nil
	f.ambiguous = false
}

func (f *frameBuilder) beginRow(kind byte, key []byte, size int) {
	f.rows = append(binary.AppendUvarint(append(f.rows, kind), uint64(len(key))), key...)
	f.rows = binary.AppendUvarint(f.rows, uint64(size))
}

// Put adds a row.
func (f *frameBuilder) Put(key, value []byte) {
	if !f.separable(prefixOf(key)) {
		f.beginRow(rowInline, key, len(value))
		f.rows = append(f.rows, value...)
		return
	}
	f.ambiguous = f.ambiguous || isPointer(value)
	if len(f.compressed) > 0 && len(value) > 0 && &value[0] == &f.compressed[0].Plain[0] {
		value = f.compressed[0].Compressed
		f.compressed = f.compressed[1:]
	} else if row := f.sharedRow(key, value); row != nil {
		f.beginRow(rowShared, key, len(row))
		f.rows = append(f.rows, row...)
		return
	}
	f.putApart(key, value, checksum(value))
}

func (f *frameBuilder) putApart(key, stored []byte, sum uint32) {
	f.beginRow(rowApart, key, len(stored))
	f.rows = binary.BigEndian.AppendUint32(f.rows, sum)
	f.head = append(f.head, stored...)
}

func (f *frameBuilder) putMoved(key, row []byte) {
	f.beginRow(rowMoved, key, len(row))
	f.rows = append(f.rows, row...)
}

// Delete adds a deletion.
func (f *frameBuilder) Delete(key []byte) { f.beginRow(rowDelete, key, 0) }

// finish returns the frame, which is valid until the next reset.
func (f *frameBuilder) finish(id segmentID, offset int64) frame {
	binary.BigEndian.PutUint32(f.head, uint32(offset))
	binary.BigEndian.PutUint32(f.head[4:], uint32(len(f.head)-headerSize))
	binary.BigEndian.PutUint32(f.head[8:], uint32(len(f.rows)))
	binary.BigEndian.PutUint32(f.head[12:], checksum(f.rows))
	binary.BigEndian.PutUint32(f.head[16:], id.sum(f.head))
	f.head = append(f.head, f.rows...)
	return frame{id.number, f.head}
}

// frame is a complete frame with a valid header.
type frame struct {
	segment uint64
	bytes   []byte
}

func (f frame) rows() []byte { return f.bytes[headerSize+decodeHeader(f.bytes).valuesSize:] }

func (f frame) rowsIntact() bool { return checksum(f.rows()) == decodeHeader(f.bytes).rowsSum }

// change is one row of a frame.
type change struct {
	kind       byte
	key, value []byte
	at         pointer // of the value, for rowApart
}

func (c *change) intact() bool { return c.kind != rowApart || checksum(c.value) == c.at.sum }

var errFrame = errors.New("cannot decode the rows of a frame")

// each visits the rows in order.
func (f frame) each(visit func(change)) error {
	h := decodeHeader(f.bytes)
	return h.eachRow(f.segment, f.rows(), func(c change) {
		if c.kind == rowApart {
			c.value = f.bytes[c.at.offset-uint64(h.offset):][:c.at.size:c.at.size]
		}
		visit(c)
	})
}

// valueOf returns the last value of a separable key in the frame, as it is stored, or nil. It verifies no checksum.
func (f frame) valueOf(key []byte) (value []byte) {
	_ = f.each(func(c change) { // the caller is going through the same rows, and gets the error
		if c.kind == rowApart && bytes.Equal(c.key, key) {
			value = c.value
		}
	})
	return value
}

// eachRow visits the rows of a frame in order, without the values that lie apart.
func (h header) eachRow(segment uint64, encoded []byte, visit func(change)) error {
	rows := decoder{b: encoded}
	offset := uint64(h.offset) + headerSize
	end := offset + uint64(h.valuesSize)
	for len(rows.b) > 0 {
		c := change{kind: rows.take(1)[0]}
		c.key = rows.take(rows.uvarint())
		size := rows.uvarint()
		if c.kind == rowApart {
			c.at = pointer{segment, offset, size, rows.uint32()}
		} else {
			c.value = rows.take(size)
		}
		if rows.bad || c.at.size > end-offset || c.kind > rowShared {
			return errFrame
		}
		offset += c.at.size
		visit(c)
	}
	return nil
}

// decoder reads fields and remembers whether one was missing.
type decoder struct {
	b   []byte
	bad bool
}

func (d *decoder) take(n uint64) (b []byte) {
	if n > uint64(len(d.b)) {
		d.bad = true
		return nil
	}
	b, d.b = d.b[:n:n], d.b[n:]
	return b
}

func (d *decoder) uvarint() uint64 {
	v, n := binary.Uvarint(d.b)
	d.b, d.bad = d.b[max(n, 0):], d.bad || n <= 0
	return v
}

func (d *decoder) uint32() uint32 {
	if b := d.take(4); !d.bad {
		return binary.BigEndian.Uint32(b)
	}
	return 0
}
