package framing

import "io"

const (
	readBuffer = 32 << 10 // grows to one frame at most
	// slabBytes bounds the allocation that the payloads of one read share. It is the most memory that a
	// small, long-lived key can pin.
	slabBytes = 4 << 10
)

// Reader splits a stream into frames. Call Fill, then Next until it returns false, and repeat. The steps
// are separate so that the caller can handle all frames of one read as a batch.
type Reader struct {
	format Format
	buf    []byte
	unread []byte // part of buf
	need   int    // size of the incomplete frame in unread
	slab   []byte
}

// NewReader returns a Reader with an empty buffer.
func NewReader(f Format) *Reader { return &Reader{format: f, buf: make([]byte, readBuffer)} }

// Fill reads once from src and invalidates earlier payloads. Frames may be available even if it fails.
func (r *Reader) Fill(src io.Reader) (int, error) {
	have := copy(r.buf, r.unread)
	if r.need > len(r.buf) {
		r.buf = append(r.buf[:have], make([]byte, r.need-have)...)
	}
	r.unread = nil // do not keep an outgrown buffer while blocked
	n, err := src.Read(r.buf[have:])
	r.unread = r.buf[:have+n]
	return n, err
}

// Next returns the next buffered frame. ok is false if that frame is incomplete or broken.
func (r *Reader) Next() (f Frame, ok bool, err error) {
	f, size, err := r.format.Parse(r.unread)
	if err != nil || size > len(r.unread) {
		r.need, r.slab = size, nil
		return f, false, err
	}
	r.unread = r.unread[size:]
	return f, true, nil
}

// Keep returns a copy of a payload that stays valid after Fill.
func (r *Reader) Keep(payload []byte) []byte {
	if n := len(payload); n > cap(r.slab)-len(r.slab) {
		r.slab = make([]byte, 0, max(n, min(slabBytes, n+len(r.unread))))
	}
	at := len(r.slab)
	r.slab = append(r.slab, payload...)
	return r.slab[at:len(r.slab):len(r.slab)]
}
