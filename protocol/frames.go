package protocol

import (
	"encoding/binary"
	"errors"
	"math"
	"time"
)

// The messages of the frames port; docs/FRAMES.md has their layouts. The encoding is canonical: a decoder rejects
// unknown flags, flags that are set for empty fields, and numbers that are not in their shortest form.
//
// The texts of a message lie together behind its numbers, so that a decoder allocates one string and slices it. A
// typical PUT or GET costs one allocation, or none if its texts repeat (TextCache).

// FramesVersion is the version of the messages. A Hello must include it.
const FramesVersion uint16 = 4

// The decoders' limits, in bytes. Those of a request exceed the API's, so that an oversized request gets the proper
// error and not a decoding failure.
const (
	// MaxEncodedRequest is the largest value plus all other fields at their limits.
	MaxEncodedRequest = MaxValue + 256<<10
	// MaxEncodedReply fits the siblings of four sides of a network split, each at MaxObject, plus overhead.
	MaxEncodedReply = 4*MaxObject + 1<<20

	maxEncodedBucket = 255
	maxEncodedKey    = 16 << 10
	maxEncodedText   = 32 << 10 // a context with MaxContextActors actors takes 25 KiB
	maxEncodedName   = 256      // of a node, a code or a reason
	maxEncodedDetail = 4096     // the encoder truncates a longer one
)

// The decoders' limits for the lists of a reply.
const (
	maxEncodedNodes    = 1024
	maxEncodedSiblings = 16 * MaxSiblings // sixteen sides of a network split, each at its limit
)

var (
	// ErrMalformed means that the input is not a valid encoding.
	ErrMalformed = errors.New("malformed encoding")
	// ErrTooLarge means that a request exceeds the decoder's limits.
	ErrTooLarge = errors.New("the request is too large to be sent")
)

// flagIf returns flag if set is true, and 0 otherwise.
func flagIf[F byte | uint16](set bool, flag F) F {
	if set {
		return flag
	}
	return 0
}

func appendLength(dst []byte, n int) []byte { return binary.AppendUvarint(dst, uint64(n)) }

// decoder reads from the front of rest. After the first failure every read returns zeros, so a caller checks bad
// once, at the end.
type decoder struct {
	rest []byte
	bad  bool
}

func (d *decoder) fail() {
	d.bad = true
	d.rest = nil
}

// require fails unless ok is true.
func (d *decoder) require(ok bool) {
	if !ok {
		d.fail()
	}
}

// take reads n bytes, or nil if n is 0. They alias the input; their capacity is clipped so that an append cannot
// overwrite the next field.
func (d *decoder) take(n int) []byte {
	d.require(n <= len(d.rest))
	if d.bad || n == 0 {
		return nil
	}
	b := d.rest[:n:n]
	d.rest = d.rest[n:]
	return b
}

var zeros [16]byte

// fixed is take for a field of at most 16 bytes. It returns n bytes even if it fails.
func (d *decoder) fixed(n int) []byte {
	if len(d.rest) < n {
		d.fail()
		return zeros[:n]
	}
	b := d.rest[:n]
	d.rest = d.rest[n:]
	return b
}

func (d *decoder) u8() byte    { return d.fixed(1)[0] }
func (d *decoder) u16() uint16 { return binary.BigEndian.Uint16(d.fixed(2)) }
func (d *decoder) u32() uint32 { return binary.BigEndian.Uint32(d.fixed(4)) }
func (d *decoder) u64() uint64 { return binary.BigEndian.Uint64(d.fixed(8)) }

func (d *decoder) uvarint() uint64 {
	v, n := binary.Uvarint(d.rest)
	padded := n > 1 && d.rest[n-1] == 0
	if n <= 0 || padded {
		d.fail()
		return 0
	}
	d.rest = d.rest[n:]
	return v
}

func (d *decoder) varint() int64 {
	zigzag := d.uvarint()
	return int64(zigzag>>1) ^ -int64(zigzag&1)
}

// upTo reads a uvarint of at most limit.
func (d *decoder) upTo(limit uint64) uint64 {
	v := d.uvarint()
	if v > limit {
		d.fail()
		return 0
	}
	return v
}

// given is upTo for a field that a flag has announced, and that therefore must not be 0.
func (d *decoder) given(limit uint64) uint64 {
	v := d.upTo(limit)
	d.require(v != 0)
	return v
}

// milliseconds reads a duration above zero.
func (d *decoder) milliseconds() time.Duration {
	return time.Duration(d.given(uint64(math.MaxInt64/time.Millisecond))) * time.Millisecond
}

// count reads the length of a list whose elements take at least each bytes. The remaining input bounds the result,
// so it is safe to allocate.
func (d *decoder) count(limit, each int) int {
	n := int(d.upTo(uint64(limit)))
	if n > len(d.rest)/each {
		d.fail()
		return 0
	}
	return n
}
