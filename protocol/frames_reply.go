package protocol

import (
	"encoding/binary"
	"fmt"
	"math"
	"strings"
	"time"
)

// The flags of a reply.
const (
	replyOutcome   uint16 = 3 // the lowest two bits hold the Outcome
	replyRetryable uint16 = 1 << (iota + 1)
	replyRetryAfter
	replyQuorum
	replyReceipt
	replyETag
	replySiblings
	replyRing
	replyPlace
	replySize
	replyValue
	replyNodes // Failed and Owners
	replyValues
	replyStrong
	replyAge
)

// The flags of a StrongReply.
const (
	strongVersion byte = 1 << iota
	strongStale
	strongAgainOrTTL // Again in the reply to a write; TTL in the reply to a read, which has a level
	strongCounted
	strongHot

	strongLevelShift = 5 // the highest three bits hold the Level
)

// minSharedValue is the smallest value that ReplyParts does not copy.
const minSharedValue = 16 << 10

// texts returns the text fields in the order in which they are sent.
func (r *Reply) texts() [5]*string {
	return [5]*string{&r.ServedBy, &r.Context, &r.ContentType, &r.Code, &r.Detail}
}

func (r *Receipt) hasCounts() bool { return *r != Receipt{AgeMS: r.AgeMS} }

// ReplySize returns an upper bound on the bytes that AppendReply appends.
func ReplySize(r *Reply) int {
	n := 200 + len(r.Value) + len(r.ContextBuffer)
	for _, text := range r.texts() {
		n += len(*text)
	}
	for _, failure := range r.Failed {
		n += 4 + len(failure.Node) + len(failure.Reason)
	}
	for _, owner := range r.Owners {
		n += 2 + len(owner)
	}
	for i := range r.Values {
		n += 40 + len(r.Values[i].ContentType) + len(r.Values[i].Value)
	}
	return n
}

// AppendReply appends r. Numbers without a width are varints:
//
//	status(2) flags(2) request id(16)
//	[retry after ms] [receipt: six numbers] [etag(8)] [siblings] [ring version] [epoch, partition] [size] [strong] [age]
//	[numbers of failed nodes and of owners]
//	lengths of served by, context, content type, code, detail; of each failed node and its reason; of each owner
//	all those texts
//	[number of values; for each: actor(8) counter hlc(8) content type length, content type, value length, value]
//	value to the end
func AppendReply(dst []byte, r *Reply) []byte { return appendReply(dst, r, nil) }

// ReplyParts returns the bytes of AppendReply in parts, none of them empty. A large value is not copied, but is a
// part of its own, so it must not change until it has been sent.
func ReplyParts(r *Reply) [][]byte {
	var parts [][]byte
	last := appendReply(nil, r, &parts)
	if len(last) == 0 {
		return parts
	}
	return append(parts, last)
}

// appendReply copies all values into dst if parts is nil.
func appendReply(dst []byte, r *Reply, parts *[][]byte) []byte {
	flags := r.flags()
	dst = binary.BigEndian.AppendUint16(dst, r.Status)
	dst = binary.BigEndian.AppendUint16(dst, flags)
	dst = append(dst, r.RequestID[:]...)
	dst = appendReplyNumbers(dst, r, flags)
	dst = appendReplyTexts(dst, r)
	if flags&replyValues != 0 {
		dst = appendLength(dst, len(r.Values))
	}
	for i := range r.Values {
		s := &r.Values[i]
		dst = binary.BigEndian.AppendUint64(dst, s.Actor)
		dst = binary.AppendUvarint(dst, s.Counter)
		dst = binary.BigEndian.AppendUint64(dst, s.HLC)
		dst = appendLength(dst, len(s.ContentType))
		dst = append(dst, s.ContentType...)
		dst = appendLength(dst, len(s.Value))
		dst = appendValue(dst, s.Value, parts)
	}
	return appendValue(dst, r.Value, parts)
}

// appendValue appends value to dst. If the value is large and parts is not nil, it adds both to parts instead, and
// returns an empty dst.
func appendValue(dst, value []byte, parts *[][]byte) []byte {
	if parts == nil || len(value) < minSharedValue {
		return append(dst, value...)
	}
	if len(dst) > 0 {
		*parts = append(*parts, dst)
	}
	*parts = append(*parts, value)
	return dst[len(dst):]
}

func (r *Reply) flags() uint16 {
	return uint16(r.Outcome) |
		flagIf(r.Retryable, replyRetryable) |
		flagIf(r.RetryAfter >= time.Millisecond, replyRetryAfter) |
		flagIf(r.Quorum, replyQuorum) |
		flagIf(r.Receipt.hasCounts(), replyReceipt) |
		flagIf(r.HasETag, replyETag) |
		flagIf(r.Siblings != 0, replySiblings) |
		flagIf(r.RingVersion != 0, replyRing) |
		flagIf(r.HasPlace, replyPlace) |
		flagIf(r.Size != 0, replySize) |
		flagIf(len(r.Value) != 0, replyValue) |
		flagIf(len(r.Failed)+len(r.Owners) != 0, replyNodes) |
		flagIf(len(r.Values) != 0, replyValues) |
		flagIf(r.Strong != StrongReply{}, replyStrong) |
		flagIf(r.Receipt.AgeMS != 0, replyAge)
}

func appendReplyNumbers(dst []byte, r *Reply, flags uint16) []byte {
	if flags&replyRetryAfter != 0 {
		dst = binary.AppendUvarint(dst, uint64(r.RetryAfter.Milliseconds()))
	}
	if flags&replyReceipt != 0 {
		for _, count := range r.Receipt.counts() {
			dst = binary.AppendUvarint(dst, uint64(*count))
		}
	}
	if flags&replyETag != 0 {
		dst = binary.BigEndian.AppendUint64(dst, r.ETag)
	}
	if flags&replySiblings != 0 {
		dst = binary.AppendUvarint(dst, uint64(r.Siblings))
	}
	if flags&replyRing != 0 {
		dst = binary.AppendUvarint(dst, r.RingVersion)
	}
	if flags&replyPlace != 0 {
		dst = binary.AppendUvarint(dst, r.Epoch)
		dst = binary.AppendUvarint(dst, uint64(r.Partition))
	}
	if flags&replySize != 0 {
		dst = binary.AppendUvarint(dst, r.Size)
	}
	if flags&replyStrong != 0 {
		dst = appendStrongReply(dst, &r.Strong)
	}
	if flags&replyAge != 0 {
		dst = binary.AppendUvarint(dst, uint64(r.Receipt.AgeMS))
	}
	if flags&replyNodes != 0 {
		dst = appendLength(dst, len(r.Failed))
		dst = appendLength(dst, len(r.Owners))
	}
	return dst
}

func appendStrongReply(dst []byte, s *StrongReply) []byte {
	flags := flagIf(!s.Version.IsZero(), strongVersion) |
		flagIf(s.Stale, strongStale) |
		flagIf(s.Again || s.TTL != 0, strongAgainOrTTL) |
		flagIf(s.Counted, strongCounted) |
		flagIf(s.Hot, strongHot)
	dst = append(dst, flags|byte(s.Level)<<strongLevelShift)
	if !s.Version.IsZero() {
		dst = binary.AppendUvarint(dst, s.Version.Incarnation)
		dst = binary.AppendUvarint(dst, s.Version.Epoch)
		dst = binary.AppendUvarint(dst, s.Version.Index)
	}
	if s.Stale {
		dst = binary.AppendUvarint(dst, s.Applied)
	}
	if s.Counted {
		dst = binary.AppendVarint(dst, s.Count)
	}
	if s.TTL != 0 {
		dst = binary.AppendUvarint(dst, uint64(s.TTL.Milliseconds()))
	}
	return dst
}

func appendReplyTexts(dst []byte, r *Reply) []byte {
	context := r.Context
	if r.ContextBuffer != nil {
		context = ""
	}
	detail := r.Detail
	if len(detail) > maxEncodedDetail {
		detail = strings.ToValidUTF8(detail[:maxEncodedDetail], "")
	}

	for _, n := range [...]int{len(r.ServedBy), len(context) + len(r.ContextBuffer), len(r.ContentType), len(r.Code), len(detail)} {
		dst = appendLength(dst, n)
	}
	for _, failure := range r.Failed {
		dst = appendLength(dst, len(failure.Node))
		dst = appendLength(dst, len(failure.Reason))
	}
	for _, owner := range r.Owners {
		dst = appendLength(dst, len(owner))
	}

	dst = append(dst, r.ServedBy...)
	dst = append(dst, context...)
	dst = append(dst, r.ContextBuffer...)
	dst = append(dst, r.ContentType...)
	dst = append(dst, r.Code...)
	dst = append(dst, detail...)
	for _, failure := range r.Failed {
		dst = append(dst, failure.Node...)
		dst = append(dst, failure.Reason...)
	}
	for _, owner := range r.Owners {
		dst = append(dst, owner...)
	}
	return dst
}

// DecodeReply decodes b into r, whose values then alias b. If b is not a reply, r is zero and the error wraps
// ErrMalformed.
func DecodeReply(b []byte, r *Reply) error {
	*r = Reply{}
	d := decoder{rest: b}
	r.Status = d.u16()
	flags := d.u16()
	r.RequestID = [16]byte(d.fixed(16))
	r.Outcome = Outcome(flags & replyOutcome)
	r.Retryable = flags&replyRetryable != 0
	r.Quorum = flags&replyQuorum != 0
	d.replyNumbers(r, flags)
	d.replyTexts(r)
	if flags&replyValues != 0 {
		r.Values = d.siblings()
	}
	r.Value = d.take(len(d.rest))
	d.require((r.Value != nil) == (flags&replyValue != 0))
	if d.bad || len(b) > MaxEncodedReply {
		*r = Reply{}
		return fmt.Errorf("%w: client reply of %d bytes", ErrMalformed, len(b))
	}
	return nil
}

// replyNumbers reads what appendReplyNumbers has appended. It gives Failed and Owners their lengths.
func (d *decoder) replyNumbers(r *Reply, flags uint16) {
	if flags&replyRetryAfter != 0 {
		r.RetryAfter = d.milliseconds()
	}
	if flags&replyReceipt != 0 {
		for _, count := range r.Receipt.counts() {
			*count = int(d.upTo(math.MaxInt32))
		}
		d.require(r.Receipt.hasCounts())
	}
	if flags&replyETag != 0 {
		r.HasETag = true
		r.ETag = d.u64()
	}
	if flags&replySiblings != 0 {
		r.Siblings = uint32(d.given(math.MaxUint32))
	}
	if flags&replyRing != 0 {
		r.RingVersion = d.given(math.MaxUint64)
	}
	if flags&replyPlace != 0 {
		r.HasPlace = true
		r.Epoch = d.uvarint()
		r.Partition = uint32(d.upTo(math.MaxUint32))
	}
	if flags&replySize != 0 {
		r.Size = d.given(math.MaxUint64)
	}
	if flags&replyStrong != 0 {
		d.strongReply(&r.Strong)
	}
	if flags&replyAge != 0 {
		r.Receipt.AgeMS = int(d.given(math.MaxInt32))
	}
	if flags&replyNodes != 0 {
		r.Failed = append(r.Failed, make([]Failure, d.count(maxEncodedNodes, 2))...)
		r.Owners = append(r.Owners, make([]string, d.count(maxEncodedNodes, 1))...)
		d.require(len(r.Failed)+len(r.Owners) != 0)
	}
}

func (d *decoder) strongReply(s *StrongReply) {
	flags := d.u8()
	s.Level = Level(flags >> strongLevelShift)
	d.require(flags != 0 && s.Level <= LevelLease)
	isRead := s.Level != LevelDefault
	s.Again = flags&strongAgainOrTTL != 0 && !isRead
	s.Hot = flags&strongHot != 0
	if flags&strongVersion != 0 {
		s.Version = Version{Incarnation: d.uvarint(), Epoch: d.uvarint(), Index: d.uvarint()}
		d.require(!s.Version.IsZero())
	}
	if flags&strongStale != 0 {
		s.Stale = true
		s.Applied = d.uvarint()
	}
	if flags&strongCounted != 0 {
		s.Counted = true
		s.Count = d.varint()
	}
	if flags&strongAgainOrTTL != 0 && isRead {
		s.TTL = d.milliseconds()
	}
}

// replyTexts reads the lengths of the texts, then slices all of them from one string.
func (d *decoder) replyTexts(r *Reply) {
	texts := r.texts()
	lengths := make([]int, 0, 16) // usually enough, and then not allocated
	for _, limit := range [len(texts)]uint64{maxEncodedName, MaxEncodedReply, maxEncodedText, maxEncodedName, maxEncodedDetail} {
		lengths = append(lengths, int(d.upTo(limit)))
	}
	for range 2*len(r.Failed) + len(r.Owners) {
		lengths = append(lengths, int(d.upTo(maxEncodedName)))
	}
	total := 0
	for _, n := range lengths {
		total += n
	}
	all := joinedTexts(d.take(total))
	if d.bad {
		return
	}

	next := func() string {
		n := lengths[0]
		lengths = lengths[1:]
		return all.next(n)
	}
	for _, text := range texts {
		*text = next()
	}
	for i := range r.Failed {
		r.Failed[i] = Failure{Node: next(), Reason: next()}
	}
	for i := range r.Owners {
		r.Owners[i] = next()
	}
}

// minEncodedSibling is the size of a sibling's actor, counter, timestamp and two lengths.
const minEncodedSibling = 8 + 1 + 8 + 1 + 1

func (d *decoder) siblings() []Sibling {
	siblings := make([]Sibling, d.count(maxEncodedSiblings, minEncodedSibling))
	d.require(len(siblings) > 0)
	for i := range siblings {
		siblings[i] = Sibling{
			Actor:       d.u64(),
			Counter:     d.uvarint(),
			HLC:         d.u64(),
			ContentType: string(d.take(d.count(maxEncodedText, 1))),
			Value:       d.take(d.count(MaxValue, 1)),
		}
	}
	return siblings
}
