package wire

import (
	"encoding/binary"
	"fmt"
	"github.com/quoratedb/quorate/protocol"
	"math"
	"time"
)

// Flags of a client's request.
const (
	crqOwnerOnly uint16 = 1 << iota
	crqNewest
	crqSloppy // sloppy=true; crqStrict is sloppy=false
	crqStrict
	crqCounts
	crqTTL
	crqTimeout
	crqRing
	crqTexts // this and the next six: one flag per field of texts()
	_
	_
	_
	_
	_
	_
	crqDelta // increment only; since version 2
)

// opStriped is the operation byte of an increment with Stripes, since version 3. No flag was left for it.
const opStriped = 0x80 | byte(ClientIncrement)

// texts returns the optional text fields in the order of their flags.
func (r *ClientRequest) texts() [7]*string {
	return [7]*string{&r.ContentType, &r.Context, &r.ReadAfter, &r.Consistency, &r.IfMatch, &r.IfNoneMatch, &r.IdempotencyKey}
}

// AppendClientRequest appends r, which must pass Check:
//
//	op(1) flags(2) bucket length(1) key length(uvarint)
//	[r w pw (uvarint each)] [ttl ns (uvarint)] [timeout ns (uvarint)] [ring version (uvarint)] [delta (varint)] [stripes(1)]
//	[length of each text that is given (uvarint)]
//	bucket, texts, key, value to the end
func AppendClientRequest(dst []byte, r *ClientRequest) []byte {
	texts := r.texts()
	var f uint16
	set := func(is bool, bit uint16) {
		if is {
			f |= bit
		}
	}
	set(r.OwnerOnly, crqOwnerOnly)
	set(r.Newest, crqNewest)
	set(r.Sloppy == protocol.Yes, crqSloppy)
	set(r.Sloppy == protocol.No, crqStrict)
	set(r.R|r.W|r.PW != 0, crqCounts)
	set(r.TTL != 0, crqTTL)
	set(r.Timeout != 0, crqTimeout)
	set(r.RingVersion != 0, crqRing)
	set(r.Op == ClientIncrement && r.Delta != 0, crqDelta)
	for i, t := range texts {
		set(*t != "", crqTexts<<i)
	}
	op := byte(r.Op)
	if r.Op == ClientIncrement && r.Stripes != 0 {
		op = opStriped
	}
	dst = append(dst, op, byte(f>>8), byte(f), byte(len(r.Bucket)))
	dst = binary.AppendUvarint(dst, uint64(len(r.Key)))
	if f&crqCounts != 0 {
		dst = binary.AppendUvarint(binary.AppendUvarint(binary.AppendUvarint(dst, uint64(r.R)), uint64(r.W)), uint64(r.PW))
	}
	if f&crqTTL != 0 {
		dst = binary.AppendUvarint(dst, uint64(r.TTL))
	}
	if f&crqTimeout != 0 {
		dst = binary.AppendUvarint(dst, uint64(r.Timeout))
	}
	if f&crqRing != 0 {
		dst = binary.AppendUvarint(dst, r.RingVersion)
	}
	if f&crqDelta != 0 {
		dst = binary.AppendVarint(dst, r.Delta)
	}
	if op == opStriped {
		dst = append(dst, r.Stripes)
	}
	for _, t := range texts {
		if *t != "" {
			dst = binary.AppendUvarint(dst, uint64(len(*t)))
		}
	}
	dst = append(dst, r.Bucket...)
	for _, t := range texts {
		dst = append(dst, *t...)
	}
	return append(append(dst, r.Key...), r.Value...)
}

// ClientRequestSize returns an upper bound on the encoded size of r.
func ClientRequestSize(r *ClientRequest) int {
	n := 64 + len(r.Bucket) + len(r.Key) + len(r.Value)
	for _, t := range r.texts() {
		n += len(*t)
	}
	return n
}

// DecodeClientRequest decodes b into r or returns ErrMalformed. Key and Value alias b. cache may be nil.
func DecodeClientRequest(b []byte, r *ClientRequest, cache *TextCache) error {
	d := decoder{b: b}
	*r = ClientRequest{}
	if d.clientRequest(r, cache); d.bad {
		return fmt.Errorf("%w: client request of %d bytes", ErrMalformed, len(b))
	}
	return nil
}

func (d *decoder) clientRequest(r *ClientRequest, cache *TextCache) {
	op, f := d.u8(), d.u16()
	if r.Op = ClientOp(op); op == opStriped {
		r.Op = ClientIncrement
	}
	if r.Op == 0 || r.Op >= clientOpEnd || f&crqDelta != 0 && r.Op != ClientIncrement || f&crqSloppy != 0 && f&crqStrict != 0 {
		d.fail()
		return
	}
	r.OwnerOnly, r.Newest = f&crqOwnerOnly != 0, f&crqNewest != 0
	if f&crqSloppy != 0 {
		r.Sloppy = protocol.Yes
	} else if f&crqStrict != 0 {
		r.Sloppy = protocol.No
	}
	bucket := int(d.u8())
	key := int(d.uvarintTo(MaxClientKey))
	if f&crqCounts != 0 {
		r.R, r.W, r.PW = d.clientCount(), d.clientCount(), d.clientCount()
		d.nonZero(uint64(r.R | r.W | r.PW))
	}
	if f&crqTTL != 0 {
		r.TTL = time.Duration(d.nonZero(d.uvarintTo(math.MaxInt64)))
	}
	if f&crqTimeout != 0 {
		r.Timeout = time.Duration(d.nonZero(d.uvarintTo(math.MaxInt64)))
	}
	if f&crqRing != 0 {
		r.RingVersion = d.nonZero(d.uvarint())
	}
	if f&crqDelta != 0 {
		r.Delta = int64(d.nonZero(uint64(d.varint())))
	}
	if op == opStriped {
		r.Stripes = uint8(d.nonZero(uint64(d.u8())))
	}
	d.requestTexts(r, f, bucket, key, cache)
}

// requestTexts reads the rest of a request with flags f, given the lengths of its bucket and key.
func (d *decoder) requestTexts(r *ClientRequest, f uint16, bucket, key int, cache *TextCache) {
	texts := r.texts()
	var lengths [len(texts)]int
	all := bucket
	for i := range lengths {
		if f&(crqTexts<<i) != 0 {
			lengths[i] = int(d.nonZero(d.uvarintTo(MaxClientText)))
			all += lengths[i]
		}
	}
	if len(d.b) < all+key || len(d.b)-all-key > MaxClientValue {
		d.fail()
		return
	}
	text := cache.of(d.b[:all])
	r.Bucket, text = text[:bucket], text[bucket:]
	for i, n := range lengths {
		*texts[i], text = text[:n], text[n:]
	}
	d.b = d.b[all:]
	if key > 0 {
		r.Key = d.b[:key:key]
	}
	if d.b = d.b[key:]; len(d.b) > 0 {
		r.Value = d.b[:len(d.b):len(d.b)]
	}
}

func (d *decoder) clientCount() uint32 { return uint32(d.uvarintTo(maxClientCount)) }

func (d *decoder) u16() uint16 {
	if len(d.b) < 2 {
		d.fail()
		return 0
	}
	v := binary.BigEndian.Uint16(d.b)
	d.b = d.b[2:]
	return v
}
