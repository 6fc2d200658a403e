package protocol

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"time"
)

// The flags of a request.
const (
	requestOwnerOnly uint16 = 1 << iota
	requestNewest
	requestSloppy // sloppy=true
	requestStrict // sloppy=false
	requestCounts
	requestTTL
	requestTimeout
	requestRing
	requestText // the first of seven flags, one for each field of Request.texts

	requestDelta uint16 = 1 << 15
)

// framesOps lists the operations that frames carry. The index of each is the first byte of its requests.
var framesOps = [...]Op{1: OpGet, 2: OpHead, 3: OpPut, 4: OpDelete, 5: OpRing, 6: OpIncrement, 7: OpExpire}

// stripedIncrement is the first byte of an increment that has Stripes, for which no flag is left.
const stripedIncrement = 0x80 | 6

// InFrames reports whether the frames port carries the operation.
func (op Op) InFrames() bool { return slices.Index(framesOps[:], op) > 0 }

// texts returns the optional text fields in the order of their flags.
func (r *Request) texts() [7]*string {
	return [7]*string{&r.ContentType, &r.ContextToken, &r.AfterToken, &r.Consistency, &r.IfMatch, &r.IfNoneMatch, &r.IdempotencyKey}
}

// CheckEncodable returns an error that wraps ErrTooLarge if a field of r is beyond what frames can carry.
func CheckEncodable(r *Request) error {
	if len(r.Bucket) > maxEncodedBucket || len(r.Key) > maxEncodedKey || len(r.Value) > MaxEncodedRequest {
		return fmt.Errorf("%w: bucket of %d, key of %d, value of %d bytes", ErrTooLarge, len(r.Bucket), len(r.Key), len(r.Value))
	}
	if min(r.R, r.W, r.PW) < 0 || min(r.TTL, r.Timeout) < 0 {
		return fmt.Errorf("%w: r, w, pw, ttl or timeout", ErrTooLarge)
	}
	for _, text := range r.texts() {
		if len(*text) > maxEncodedText {
			return fmt.Errorf("%w: a text field of %d bytes", ErrTooLarge, len(*text))
		}
	}
	return nil
}

// RequestSize returns an upper bound on the bytes that AppendRequest appends.
func RequestSize(r *Request) int {
	n := 64 + len(r.Bucket) + len(r.Key) + len(r.Value)
	for _, text := range r.texts() {
		n += len(*text)
	}
	return n
}

// AppendRequest appends r, which must pass CheckEncodable. An operation that is not InFrames gives a request that
// no node accepts. Numbers without a width are varints:
//
//	op(1) flags(2) bucket length(1) key length
//	[r w pw] [ttl ns] [timeout ns] [ring version] [delta] [stripes(1)]
//	the length of each text that is given
//	bucket, texts, key, value to the end
func AppendRequest(dst []byte, r *Request) []byte {
	op := byte(slices.Index(framesOps[:], r.Op))
	if r.Op == OpIncrement && r.Stripes != 0 {
		op = stripedIncrement
	}
	flags := r.flags()
	dst = append(dst, op)
	dst = binary.BigEndian.AppendUint16(dst, flags)
	dst = append(dst, byte(len(r.Bucket)))
	dst = appendLength(dst, len(r.Key))
	if flags&requestCounts != 0 {
		for _, count := range [...]Count{r.R, r.W, r.PW} {
			dst = binary.AppendUvarint(dst, uint64(count))
		}
	}
	for _, number := range [...]uint64{uint64(r.TTL), uint64(r.Timeout), r.RingVersion} {
		if number != 0 {
			dst = binary.AppendUvarint(dst, number)
		}
	}
	if flags&requestDelta != 0 {
		dst = binary.AppendVarint(dst, r.Delta)
	}
	if op == stripedIncrement {
		dst = append(dst, r.Stripes)
	}

	texts := r.texts()
	for _, text := range texts {
		if *text != "" {
			dst = appendLength(dst, len(*text))
		}
	}
	dst = append(dst, r.Bucket...)
	for _, text := range texts {
		dst = append(dst, *text...)
	}
	dst = append(dst, r.Key...)
	return append(dst, r.Value...)
}

func (r *Request) flags() uint16 {
	flags := flagIf(r.OwnerOnly, requestOwnerOnly) |
		flagIf(r.Newest, requestNewest) |
		flagIf(r.Sloppy == Yes, requestSloppy) |
		flagIf(r.Sloppy == No, requestStrict) |
		flagIf(r.R|r.W|r.PW != 0, requestCounts) |
		flagIf(r.TTL != 0, requestTTL) |
		flagIf(r.Timeout != 0, requestTimeout) |
		flagIf(r.RingVersion != 0, requestRing) |
		flagIf(r.Op == OpIncrement && r.Delta != 0, requestDelta)
	for i, text := range r.texts() {
		flags |= flagIf(*text != "", requestText<<i)
	}
	return flags
}

// DecodeRequest decodes b into r, whose Key and Value then alias b. cache may be nil. If b is not a request, r is
// zero and the error wraps ErrMalformed.
func DecodeRequest(b []byte, r *Request, cache *TextCache) error {
	*r = Request{}
	d := decoder{rest: b}
	op := d.u8()
	flags := d.u16()
	bucketLength := int(d.u8())
	keyLength := int(d.upTo(maxEncodedKey))
	d.requestOptions(r, op, flags)
	d.requestTexts(r, flags, bucketLength, cache)
	r.Key = d.take(keyLength)
	r.Value = d.take(len(d.rest))
	if d.bad || len(r.Value) > MaxEncodedRequest {
		*r = Request{}
		return fmt.Errorf("%w: client request of %d bytes", ErrMalformed, len(b))
	}
	return nil
}

// requestOptions sets the fields of r that are flags or numbers.
func (d *decoder) requestOptions(r *Request, op byte, flags uint16) {
	switch {
	case op == stripedIncrement:
		r.Op = OpIncrement
	case int(op) < len(framesOps):
		r.Op = framesOps[op]
	}
	d.require(r.Op != 0)

	r.OwnerOnly = flags&requestOwnerOnly != 0
	r.Newest = flags&requestNewest != 0
	switch flags & (requestSloppy | requestStrict) {
	case requestSloppy:
		r.Sloppy = Yes
	case requestStrict:
		r.Sloppy = No
	case requestSloppy | requestStrict:
		d.fail()
	}
	if flags&requestCounts != 0 {
		r.R = Count(d.upTo(math.MaxInt32))
		r.W = Count(d.upTo(math.MaxInt32))
		r.PW = Count(d.upTo(math.MaxInt32))
		d.require(r.R|r.W|r.PW != 0)
	}
	if flags&requestTTL != 0 {
		r.TTL = time.Duration(d.given(math.MaxInt64))
	}
	if flags&requestTimeout != 0 {
		r.Timeout = time.Duration(d.given(math.MaxInt64))
	}
	if flags&requestRing != 0 {
		r.RingVersion = d.given(math.MaxUint64)
	}
	if flags&requestDelta != 0 {
		r.Delta = d.varint()
		d.require(r.Delta != 0 && r.Op == OpIncrement)
	}
	if op == stripedIncrement {
		r.Stripes = d.u8()
		d.require(r.Stripes != 0)
	}
}

// requestTexts reads the lengths of the texts, then slices the bucket and the texts from one string.
func (d *decoder) requestTexts(r *Request, flags uint16, bucketLength int, cache *TextCache) {
	texts := r.texts()
	var lengths [len(texts)]int
	total := bucketLength
	for i := range lengths {
		if flags&(requestText<<i) != 0 {
			lengths[i] = int(d.given(maxEncodedText))
			total += lengths[i]
		}
	}
	all := joinedTexts(cache.stringOf(d.take(total)))
	if d.bad {
		return
	}
	r.Bucket = all.next(bucketLength)
	for i, n := range lengths {
		*texts[i] = all.next(n)
	}
}

// joinedTexts holds the texts of a message that have not been assigned to their fields yet.
type joinedTexts string

func (j *joinedTexts) next(length int) string {
	text := (*j)[:length]
	*j = (*j)[length:]
	return string(text)
}

// TextCache remembers the texts of the last decoded request, so that a repetition is not allocated again. The zero
// value is ready to use.
type TextCache struct{ last string }

func (c *TextCache) stringOf(b []byte) string {
	if c == nil {
		return string(b)
	}
	if string(b) != c.last { // compares without an allocation
		c.last = string(b)
	}
	return c.last
}
