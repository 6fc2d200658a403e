// Package fields writes and reads the varints and byte strings of which the store's own rows and files are made.
package fields

import "encoding/binary"

// AppendUvarints appends numbers one after another.
func AppendUvarints(dst []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		dst = binary.AppendUvarint(dst, n)
	}
	return dst
}

// AppendBytes appends the length of b, and b.
func AppendBytes(dst, b []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(b))), b...)
}

// Reader reads fields in order. Once one is missing, all others read as zero, so a caller checks only at the end.
type Reader struct {
	rest []byte
	bad  bool
}

// Read returns a Reader of b. Byte strings that it returns alias b.
func Read(b []byte) Reader { return Reader{rest: b} }

// Left returns the number of unread bytes, which is 0 after a failure.
func (r *Reader) Left() int { return len(r.rest) }

// More reports whether there is another field to read.
func (r *Reader) More() bool { return len(r.rest) > 0 }

// Bad reports whether a field was missing, or Fail was called.
func (r *Reader) Bad() bool { return r.bad }

// Done reports whether everything has been read, without a failure.
func (r *Reader) Done() bool { return !r.bad && !r.More() }

// Fail ends the reading, for a field that the caller finds invalid.
func (r *Reader) Fail() { *r = Reader{bad: true} }

// Uvarint reads an unsigned number.
func (r *Reader) Uvarint() uint64 {
	v, size := binary.Uvarint(r.rest)
	r.skip(size)
	return v
}

// Varint reads a signed number.
func (r *Reader) Varint() int64 {
	v, size := binary.Varint(r.rest)
	r.skip(size)
	return v
}

// skip passes over a varint, given the size that encoding/binary has returned for it.
func (r *Reader) skip(size int) {
	if size <= 0 {
		r.Fail()
		return
	}
	r.rest = r.rest[size:]
}

// Bytes reads what AppendBytes wrote.
func (r *Reader) Bytes() []byte {
	size := r.Uvarint()
	if size > uint64(len(r.rest)) {
		r.Fail()
		return nil
	}
	return r.Fixed(int(size))
}

// Fixed reads a field of a known size. The result has that size even if the field is missing.
func (r *Reader) Fixed(size int) []byte {
	if size > len(r.rest) {
		r.Fail()
		return make([]byte, size)
	}
	field := r.rest[:size:size]
	r.rest = r.rest[size:]
	return field
}
