package logdb

import (
	"io"
	"slices"
)

const (
	// aheadBytes is how far ahead of a scanner the operating system is asked to read. A client's sync may queue behind that.
	aheadBytes = 512 << 10
	// joinBytes is the largest gap between two values that one read crosses, and readBytes bounds such a read.
	joinBytes = 128
	readBytes = 256 << 10
	// searchBytes is read at a time in the search for a header after damage.
	searchBytes = 64 << 10
)

// scanner reads a segment from front to back. It reads the keys of every frame, but only the values that are asked for.
// It passes over what it cannot read or trust, so callers learn of damage by missing a value.
type scanner struct {
	file       io.ReaderAt
	id         segmentID
	size       int64
	offset     int64 // of the next frame
	withShared bool  // next includes the values that lie within earlier ones

	header []byte // of the next frame, if it came with the rows of the last
	ahead  int64  // the operating system was asked to read up to here
	rows   []byte
	values []storedValue
	data   []byte
}

// storedValue is a value of a separable key, as its frame describes it.
type storedValue struct {
	key []byte
	at  pointer
}

func (s *scanner) done() bool { return s.offset >= s.size }

// next returns the values of the next frame, which are valid until the next call. If there is no intact frame at the
// offset, it moves on to where one may begin, and ok is false.
func (s *scanner) next() (values []storedValue, ok bool) {
	s.readAhead()
	start, head := s.offset, s.header
	s.header = nil
	if len(head) < headerSize {
		head = s.readAt(nil, start, headerSize)
	}
	size := s.id.frameSize(head, start)
	if size == 0 {
		s.search()
		return nil, false
	}
	s.offset += size
	h := decodeHeader(head)
	s.rows = s.readAt(s.rows, s.offset-h.rowsSize, h.rowsSize+headerSize)
	if int64(len(s.rows)) < h.rowsSize {
		return nil, false
	}
	rows := s.rows[:h.rowsSize]
	s.header = s.rows[h.rowsSize:]
	if checksum(rows) != h.rowsSum {
		return nil, false
	}
	s.values = s.values[:0]
	err := h.eachRow(s.id.number, rows, func(c change) {
		if c.kind == rowApart && c.at.size > 0 { // an empty value has the offset of the next one
			s.values = append(s.values, storedValue{c.key, c.at})
		}
		if c.kind == rowShared && s.withShared {
			at, _ := decodePointer(c.value)
			s.values = append(s.values, storedValue{c.key, at})
		}
	})
	if err != nil {
		return nil, false
	}
	return s.values, true
}

// readAhead keeps the disk reading in order. Reads that skip values would look random to the operating system.
func (s *scanner) readAhead() {
	if s.ahead < s.offset+aheadBytes/2 {
		from := max(s.ahead, s.offset)
		s.ahead = s.offset + aheadBytes
		willRead(s.file, from, s.ahead-from)
	}
}

// readAt reads into buf, and returns as much as it got.
func (s *scanner) readAt(buf []byte, offset, size int64) []byte {
	size = max(0, min(size, s.size-offset))
	buf = slices.Grow(buf[:0], int(size))[:size]
	n, _ := s.file.ReadAt(buf, offset)
	return buf[:n]
}

// search moves to the next valid header, or by searchBytes if there is none so near.
func (s *scanner) search() {
	s.data = s.readAt(s.data, s.offset, searchBytes+headerSize)
	for i := 1; i < len(s.data); i++ {
		if s.id.frameSize(s.data[i:], s.offset+int64(i)) > 0 {
			s.offset += int64(i)
			return
		}
	}
	s.offset += searchBytes
}

// read visits values, with few reads if they are in the order of their offsets. stored is valid only during the visit, and is nil
// if the value cannot be read or fails its checksum.
func (s *scanner) read(values []storedValue, visit func(v storedValue, stored []byte)) {
	for len(values) > 0 {
		n := neighbours(values)
		from := values[0].at.offset
		s.data = s.readAt(s.data, int64(from), int64(values[n-1].at.end()-from))
		if n > 1 && uint64(len(s.data)) < values[n-1].at.end()-from {
			n = 1 // a bad sector must not hide the values beyond it
		}
		for _, v := range values[:n] {
			var stored []byte
			if v.at.end()-from <= uint64(len(s.data)) {
				stored = s.data[v.at.offset-from:][:v.at.size]
			}
			if stored != nil && checksum(stored) != v.at.sum {
				stored = nil
			}
			visit(v, stored)
		}
		values = values[n:]
	}
}

// neighbours returns how many of the first values one read should fetch.
func neighbours(values []storedValue) int {
	for n := 1; n < len(values); n++ {
		gap := int64(values[n].at.offset) - int64(values[n-1].at.end())
		if gap < 0 || gap > joinBytes || values[n].at.end()-values[0].at.offset > readBytes {
			return n
		}
	}
	return len(values)
}
