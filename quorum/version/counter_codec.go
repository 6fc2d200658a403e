package version

import (
	"encoding/binary"
	"math"
)

// maxShares bounds a decoded counter. It is far above what a write may create, because merges drop nothing.
const maxShares = 1 << 16

// AppendCounter appends c as records, messages and context tokens hold it: stripes, two claims, and the
// shares. c must not be nil.
func AppendCounter(b []byte, c *Counter) []byte {
	b = binary.AppendUvarint(b, uint64(c.Stripes))
	for _, k := range c.Claims {
		b = binary.AppendUvarint(b, uint64(k.UpToMS))
		if k.UpToMS != 0 {
			b = binary.BigEndian.AppendUint64(b, k.Holder)
		}
	}
	b = binary.AppendUvarint(b, uint64(len(c.Shares)))
	for _, s := range c.Shares {
		b = binary.AppendUvarint(binary.BigEndian.AppendUint64(b, uint64(s.First.Actor)), s.First.Counter)
		b = binary.AppendVarint(binary.AppendUvarint(b, s.Added.At), s.Added.Total)
		b = binary.AppendVarint(binary.AppendUvarint(b, s.Deleted.At), s.Deleted.Total)
	}
	return b
}

// DecodeCounter decodes the counter at the start of b and returns the rest of b. It returns nil unless
// the counter is valid and encoded exactly as AppendCounter would.
func DecodeCounter(b []byte) (c *Counter, rest []byte) {
	d, c := decoder{b: b}, &Counter{}
	c.Stripes = uint8(min(d.uvarint(), MaxStripes))
	for range c.Claims {
		if upTo := int64(d.uvarint() & math.MaxInt64); upTo != 0 {
			c.claim(Claim{d.fixed64(), upTo})
		}
	}
	n := d.uvarint()
	if n > maxShares || n > uint64(len(d.b)) {
		return nil, nil
	}
	for i := range int(n) {
		s := Share{First: Dot{Actor(d.fixed64()), d.uvarint()}, Added: d.mark(), Deleted: d.mark()}
		inOrder := i == 0 || c.Shares[i-1].First.Compare(s.First) < 0
		if d.bad || !s.valid() || !inOrder {
			return nil, nil
		}
		c.Shares = append(c.Shares, s)
	}
	var buf [256]byte
	if d.bad || string(AppendCounter(buf[:0], c)) != string(b[:len(b)-len(d.b)]) {
		return nil, nil
	}
	return c, d.b
}

func (d *decoder) mark() Mark {
	at, zigzag := d.uvarint(), d.uvarint()
	return Mark{at, int64(zigzag>>1) ^ -int64(zigzag&1)}
}

func (s Share) valid() bool {
	fits := func(m Mark) bool { return m == Mark{} || m.At >= s.First.Counter }
	return s.First.Counter > 0 && s.Added.At|s.Deleted.At != 0 && fits(s.Added) && fits(s.Deleted)
}
