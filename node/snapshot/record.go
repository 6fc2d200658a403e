package snapshot

import (
	"encoding/binary"
	"errors"
	"math"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// Record is a key with its live values. docs/BACKUP.md describes its encoding.
type Record struct {
	Key []byte
	// Fingerprint identifies the key's version and content (step.Row.Fingerprint). 0 means that the key is absent.
	Fingerprint uint64
	Values      []Value // newest first; none where only the key matters
}

// Value is a sibling, or a counter.
type Value struct {
	Data        []byte
	ContentType string
	ExpiryMS    int64 // unix milliseconds, 0: never

	Counter bool // it has only ExpiryMS and the following fields
	Sum     version.Sum
	Stripes uint8
}

// Limits of a decoded record. They exceed those of a write, because merges drop nothing (E15).
const (
	maxValues = 16 * protocol.MaxSiblings
	maxWraps  = 64 // a counter's sum is below 2^70
)

// ErrMalformed means that the input is not a valid encoding.
var ErrMalformed = errors.New("malformed records")

// Size returns the approximate size of the record in memory, in bytes.
func (r *Record) Size() int {
	n := 64 + len(r.Key)
	for i := range r.Values {
		n += 64 + len(r.Values[i].Data) + len(r.Values[i].ContentType)
	}
	return n
}

// AppendRecord appends the encoding of r.
func AppendRecord(dst []byte, r *Record) []byte {
	dst = appendBytes(dst, r.Key)
	dst = binary.BigEndian.AppendUint64(dst, r.Fingerprint)
	dst = binary.AppendUvarint(dst, uint64(len(r.Values)))
	for i := range r.Values {
		dst = AppendValue(dst, &r.Values[i])
	}
	return dst
}

// AppendValue appends the encoding of v.
func AppendValue(dst []byte, v *Value) []byte {
	switch {
	case !v.Counter:
		dst = append(dst, kindPlain)
		dst = binary.AppendUvarint(dst, uint64(v.ExpiryMS))
		dst = appendBytes(dst, v.ContentType)
		return appendBytes(dst, v.Data)
	case v.ExpiryMS != 0:
		dst = append(dst, kindExpiringCounter)
		dst = binary.AppendUvarint(dst, uint64(v.ExpiryMS))
		return binary.AppendVarint(dst, v.Sum.Low)
	}
	dst = append(dst, kindCounter)
	dst = binary.AppendVarint(dst, v.Sum.Low)
	dst = binary.AppendVarint(dst, v.Sum.Wraps)
	return append(dst, v.Stripes)
}

// The first byte of an encoded Value.
const (
	kindPlain = iota
	kindCounter
	kindExpiringCounter // it is from a strong bucket, so it fits 64 bits and has no stripes
)

func appendBytes[T string | []byte](dst []byte, b T) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(b))), b...)
}

// DecodeRecord decodes the record at the start of b, which it aliases, and returns the rest of b. The error
// is ErrMalformed.
func DecodeRecord(b []byte) (r Record, rest []byte, err error) {
	d := decoder{b: b}
	r = d.record()
	return r, d.b, d.err
}

// decoder reads from the front of b. After the first error, every read returns a zero value.
type decoder struct {
	b   []byte
	err error
}

func (d *decoder) fail() { d.b, d.err = nil, ErrMalformed }

func (d *decoder) uvarint(limit uint64) uint64 {
	v, n := binary.Uvarint(d.b)
	if n <= 0 || v > limit {
		d.fail()
		return 0
	}
	d.b = d.b[n:]
	return v
}

func (d *decoder) varint(limit uint64) int64 {
	zigzag := d.uvarint(limit)
	return int64(zigzag>>1) ^ -int64(zigzag&1)
}

func (d *decoder) take(n uint64) []byte {
	if n > uint64(len(d.b)) {
		d.fail()
		return nil
	}
	v := d.b[:n:n]
	d.b = d.b[n:]
	return v
}

func (d *decoder) fixed64() uint64 {
	b := d.take(8)
	if d.err != nil {
		return 0
	}
	return binary.BigEndian.Uint64(b)
}

func (d *decoder) record() (r Record) {
	r.Key = d.take(d.uvarint(protocol.MaxKey))
	if len(r.Key) == 0 {
		d.fail()
	}
	r.Fingerprint = d.fixed64()
	for n := d.uvarint(maxValues); n > 0 && d.err == nil; n-- {
		r.Values = append(r.Values, d.value())
	}
	return r
}

func (d *decoder) value() (v Value) {
	switch d.uvarint(kindExpiringCounter) {
	case kindExpiringCounter:
		v.Counter = true
		v.ExpiryMS = int64(d.uvarint(math.MaxInt64))
		v.Sum.Low = d.varint(math.MaxUint64)
		if v.ExpiryMS == 0 {
			d.fail()
		}
	case kindCounter:
		v.Counter = true
		v.Sum.Low = d.varint(math.MaxUint64)
		v.Sum.Wraps = d.varint(2 * maxWraps)
		v.Stripes = uint8(d.uvarint(step.MaxStripes))
	default:
		v.ExpiryMS = int64(d.uvarint(math.MaxInt64))
		v.ContentType = string(d.take(d.uvarint(protocol.MaxContentType)))
		v.Data = d.take(d.uvarint(protocol.MaxValue))
	}
	return v
}
