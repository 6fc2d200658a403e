// Package framing is the frame codec of both the peer protocol (node/peer) and the client protocol
// (node/frames, client). A frame is
//
//	CRC-32C(4) kind(1) length(3) [id(4)] payload(length)
//
// Numbers are big-endian, and the CRC covers everything after it. Only client frames have an id. A message
// above MaxPayload is sent in chunks, the first of which starts with the total length.
//
// Each protocol has its own handshake, frame kinds and scheduling of chunks. Those of clients are here too, because
// both ends of a connection need them.
package framing

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
)

// Sizes in bytes.
const (
	MaxPayload = 64 << 10
	TotalSize  = 4 // the total length in a first chunk
)

// ErrBroken is wrapped by every protocol violation. The connection must be closed.
var ErrBroken = errors.New("broken frame")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Format describes the frames of one protocol.
type Format struct {
	MaxKind byte // kinds are 1 to MaxKind
	HasID   bool
}

// Frame is a parsed frame. Its payload aliases the input.
type Frame struct {
	Kind    byte
	ID      uint32
	Payload []byte
}

// HeaderSize returns the number of bytes before the payload.
func (f Format) HeaderSize() int {
	if f.HasID {
		return 12
	}
	return 8
}

// Begin appends an unfinished header. The caller appends the payload and calls Seal.
func (f Format) Begin(dst []byte, id uint32) []byte {
	dst = append(dst, 0, 0, 0, 0, 0, 0, 0, 0)
	if f.HasID {
		dst = binary.BigEndian.AppendUint32(dst, id)
	}
	return dst
}

// Seal finishes the header of the frame in b. tail is any further payload that the caller will write
// after b, which avoids copying it.
func (f Format) Seal(b []byte, kind byte, tail []byte) {
	binary.BigEndian.PutUint32(b[4:], uint32(kind)<<24|uint32(len(b)+len(tail)-f.HeaderSize()))
	sum := crc32.Checksum(b[4:], castagnoli)
	if len(tail) > 0 {
		sum = crc32.Update(sum, castagnoli, tail)
	}
	binary.BigEndian.PutUint32(b, sum)
}

// Append appends a complete frame.
func (f Format) Append(dst []byte, kind byte, id uint32, payload []byte) []byte {
	at := len(dst)
	dst = append(f.Begin(dst, id), payload...)
	f.Seal(dst[at:], kind, nil)
	return dst
}

// Parse returns the first frame of b and its size. If size exceeds len(b), the frame is incomplete and
// at least size bytes are needed.
func (f Format) Parse(b []byte) (frame Frame, size int, err error) {
	header := f.HeaderSize()
	if len(b) < header {
		return frame, header, nil
	}
	kind, n := b[4], int(binary.BigEndian.Uint32(b[4:])&0xffffff)
	if kind == 0 || kind > f.MaxKind || n > MaxPayload {
		return frame, 0, fmt.Errorf("%w: type %d of %d bytes", ErrBroken, kind, n)
	}
	size = header + n
	if len(b) < size {
		return frame, size, nil
	}
	if got, want := crc32.Checksum(b[4:size], castagnoli), binary.BigEndian.Uint32(b); got != want {
		return frame, 0, fmt.Errorf("%w: CRC-32C %08x, expected %08x", ErrBroken, got, want)
	}
	frame = Frame{Kind: kind, Payload: b[header:size]}
	if f.HasID {
		frame.ID = binary.BigEndian.Uint32(b[8:])
	}
	return frame, size, nil
}
