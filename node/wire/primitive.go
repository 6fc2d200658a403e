package wire

import (
	"encoding/binary"
	"math"
	"time"

	"github.com/quoratedb/quorate/hashring"
)

func appendBytes(dst, b []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(b))), b...)
}

func appendString(dst []byte, s string) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(s))), s...)
}

func appendDuration(dst []byte, d time.Duration) []byte { return binary.AppendVarint(dst, int64(d)) }

// bitIf returns bit if set is true, and 0 otherwise.
func bitIf(set bool, bit byte) byte {
	if set {
		return bit
	}
	return 0
}

// decoder reads from the front of b. Errors are sticky: after the first, every read returns a zero value,
// so callers check bad once at the end.
type decoder struct {
	b   []byte
	bad bool
}

func (d *decoder) fail() { d.bad, d.b = true, nil }

// done reports whether all input was read without error.
func (d *decoder) done() bool { return !d.bad && len(d.b) == 0 }

func (d *decoder) u8() byte {
	if len(d.b) == 0 {
		d.fail()
		return 0
	}
	v := d.b[0]
	d.b = d.b[1:]
	return v
}

// flags reads a byte in which only the known bits may be set.
func (d *decoder) flags(known byte) byte {
	v := d.u8()
	if v&^known != 0 {
		d.fail()
		return 0
	}
	return v
}

// upTo reads a one-byte enumeration of at most limit.
func (d *decoder) upTo(limit byte) byte {
	v := d.u8()
	if v > limit {
		d.fail()
		return 0
	}
	return v
}

func (d *decoder) u32() uint32 {
	if len(d.b) < 4 {
		d.fail()
		return 0
	}
	v := binary.BigEndian.Uint32(d.b)
	d.b = d.b[4:]
	return v
}

func (d *decoder) u64() uint64 {
	if len(d.b) < 8 {
		d.fail()
		return 0
	}
	v := binary.BigEndian.Uint64(d.b)
	d.b = d.b[8:]
	return v
}

func (d *decoder) id16() (v [16]byte) {
	if len(d.b) < 16 {
		d.fail()
		return v
	}
	copy(v[:], d.b)
	d.b = d.b[16:]
	return v
}

func (d *decoder) sid() hashring.SID { return d.id16() }

func (d *decoder) uvarint() uint64 {
	if len(d.b) > 0 && d.b[0] < 0x80 { // the common case
		v := uint64(d.b[0])
		d.b = d.b[1:]
		return v
	}
	v, n := binary.Uvarint(d.b)
	if n <= 0 || n > 1 && d.b[n-1] == 0 { // truncated, too long, or not the shortest form
		d.fail()
		return 0
	}
	d.b = d.b[n:]
	return v
}

// uvarintTo reads a uvarint of at most limit.
func (d *decoder) uvarintTo(limit uint64) uint64 {
	v := d.uvarint()
	if v > limit {
		d.fail()
		return 0
	}
	return v
}

// nonZero fails if v is 0. It is used for fields that a flag marked as present.
func (d *decoder) nonZero(v uint64) uint64 {
	if v == 0 {
		d.fail()
	}
	return v
}

func (d *decoder) varint() int64 {
	u := d.uvarint()
	v := int64(u >> 1)
	if u&1 != 0 {
		v = ^v
	}
	return v
}

func (d *decoder) duration() time.Duration { return time.Duration(d.varint()) }

// number reads a varint that fits an int on every platform.
func (d *decoder) number() int {
	v := d.varint()
	if v > math.MaxInt32 || v < math.MinInt32 {
		d.fail()
		return 0
	}
	return int(v)
}

// count reads the length of a list whose elements take at least each bytes. The result is bounded by the
// remaining input, so it is safe to allocate.
func (d *decoder) count(limit, each int) int {
	return d.fitting(d.uvarint(), limit, each)
}

// fitting is count for a number that was already read.
func (d *decoder) fitting(n uint64, limit, each int) int {
	if n > uint64(limit) || n > uint64(len(d.b)/each) {
		d.fail()
		return 0
	}
	return int(n)
}

// bytes reads a byte string of at most limit bytes, or nil if empty. The result aliases the input; its
// capacity is clipped so that an append cannot overwrite the next field.
func (d *decoder) bytes(limit int) []byte {
	n := d.count(limit, 1)
	if n == 0 {
		return nil
	}
	v := d.b[:n:n]
	d.b = d.b[n:]
	return v
}

// nonEmpty is like bytes but rejects an empty string.
func (d *decoder) nonEmpty(limit int) []byte {
	v := d.bytes(limit)
	if len(v) == 0 {
		d.fail()
	}
	return v
}

func (d *decoder) text(limit int) string { return string(d.bytes(limit)) }
