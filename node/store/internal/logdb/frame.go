package logdb

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
)

// A segment is a sequence of frames, one for each write. Numbers are big-endian.
//
//	header  offset in the segment, size of values, size of rows, CRC-32C of rows,
//	        salted CRC-32C of these; 4 bytes each
//	values  those of separable keys, in the order of their rows
//	rows    kind (1 byte), key size (uvarint), key, value size (uvarint), then
//	        for rowInline the value, for rowApart its CRC-32C
//
// Values have their own checksums, so a damaged one does not affect the rest of the frame.
// A frame without rows ends the segment.
const headerSize = 20

const (
	rowDelete byte = iota
	rowInline
	rowApart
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
	return headerSize + int64(binary.BigEndian.Uint32(b[4:])) + int64(binary.BigEndian.Uint32(b[8:]))
}

// frameBuilder encodes the leveldb.Batch that is replayed into it.
type frameBuilder struct {
	separable  func(prefix uint64) bool
	head, rows []byte // head is header and values
	ambiguous  bool   // a value could be mistaken for a pointer
}

// keepBytes is the largest buffer kept for the next frame.
const keepBytes = 4 << 20

func (f *frameBuilder) reset() {
	if cap(f.head) > keepBytes {
		f.head, f.rows = nil, nil
	}
	f.head = append(f.head[:0], make([]byte, headerSize)...)
	f.rows = f.rows[:0]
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
	f.beginRow(rowApart, key, len(value))
	f.rows = binary.BigEndian.AppendUint32(f.rows, checksum(value))
	f.head = append(f.head, value...)
	f.ambiguous = f.ambiguous || isPointer(value)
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

func (f frame) valuesEnd() uint64 { return headerSize + uint64(binary.BigEndian.Uint32(f.bytes[4:])) }

func (f frame) rowsIntact() bool {
	return checksum(f.bytes[f.valuesEnd():]) == binary.BigEndian.Uint32(f.bytes[12:])
}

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
	values, rows := decoder{b: f.bytes[headerSize:f.valuesEnd()]}, decoder{b: f.bytes[f.valuesEnd():]}
	offset := uint64(binary.BigEndian.Uint32(f.bytes)) + headerSize
	for len(rows.b) > 0 {
		c := change{kind: rows.take(1)[0]}
		c.key = rows.take(rows.uvarint())
		if size := rows.uvarint(); c.kind == rowApart {
			c.value, c.at = values.take(size), pointer{f.segment, offset, size, rows.uint32()}
			offset += size
		} else {
			c.value = rows.take(size)
		}
		if rows.bad || values.bad || c.kind > rowApart {
			return errFrame
		}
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
