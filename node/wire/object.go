package wire

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// Flags of a sibling.
const (
	sibTombstone byte = 1 << iota
	sibExpiry
	sibRequest
	sibContentType
	sibCounter
	sibRetryUntil
	sibKnown = sibTombstone | sibExpiry | sibRequest | sibContentType | sibCounter | sibRetryUntil
)

// commonTypes are the content types that a sibling names by their position, so the list is part of the format. Spelled
// out, one would be an eighth of a record with a value of 100 bytes.
var commonTypes = [...]string{
	"application/octet-stream",
	"application/json",
	"text/plain",
	"text/plain; charset=utf-8",
	"application/x-www-form-urlencoded", // curl -d sends it
}

// otherType stands in place of such a position if the name follows.
const otherType = byte(len(commonTypes))

// replacedFollow is added to the number of siblings if a list of replaced writes follows them. It exceeds
// MaxSiblings. Most objects have no such list, and so do not pay a byte for it.
const replacedFollow = 1 << 12

const (
	minDot      = 9                 // actor, counter
	minSibling  = 1 + 2 + 8 + 4 + 1 // flags, dot, HLC, sum, length of the value
	minReplaced = 8 + 2 + 1         // request, dot, time
)

// AppendObject appends o, which must be valid and not nil: the context's dots, then the siblings, then
// any replaced writes. Each list is length-prefixed.
func AppendObject(dst []byte, o *version.Object) []byte { return unsplit.appendObject(dst, o) }

func (sp *splitter) appendObject(dst []byte, o *version.Object) []byte {
	dst = appendVector(dst, o.Context)
	count := len(o.Siblings)
	if len(o.Replaced) > 0 {
		count += replacedFollow
	}
	dst = binary.AppendUvarint(dst, uint64(count))
	for i := range o.Siblings {
		dst = sp.appendSibling(dst, &o.Siblings[i], o.Context)
	}
	if len(o.Replaced) > 0 {
		dst = appendReplaced(dst, o)
	}
	return dst
}

func appendReplaced(dst []byte, o *version.Object) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(o.Replaced)))
	for _, r := range o.Replaced {
		dst = binary.BigEndian.AppendUint64(dst, r.Request)
		dst = appendCoveredDot(dst, r.Dot, o.Context)
		dst = binary.AppendUvarint(dst, uint64(r.RetryUntilMS))
	}
	return dst
}

func appendVector(dst []byte, v version.Vector) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(v)))
	for _, d := range v {
		dst = appendDot(dst, d)
	}
	return dst
}

func appendDot(dst []byte, d version.Dot) []byte {
	dst = binary.BigEndian.AppendUint64(dst, uint64(d.Actor))
	return binary.AppendUvarint(dst, d.Counter)
}

// appendCoveredDot appends a dot that the context covers: the position of its actor there, and how far it lies below that
// actor's counter. Those are mostly two bytes.
func appendCoveredDot(dst []byte, dot version.Dot, context version.Vector) []byte {
	byActor := func(d version.Dot, actor version.Actor) int { return cmp.Compare(d.Actor, actor) }
	position, found := slices.BinarySearchFunc(context, dot.Actor, byActor)
	if !found {
		return append(binary.AppendUvarint(dst, uint64(len(context))), 0) // no decoder accepts the invalid object
	}
	dst = binary.AppendUvarint(dst, uint64(position))
	return binary.AppendUvarint(dst, context[position].Counter-dot.Counter)
}

func readCoveredDot(d *decoder, context version.Vector) version.Dot {
	position := d.uvarint()
	if position >= uint64(len(context)) {
		d.fail()
		return version.Dot{}
	}
	dot := context[position]
	dot.Counter -= d.uvarintTo(dot.Counter)
	return dot
}

func appendContentType(dst []byte, name string) []byte {
	if position := slices.Index(commonTypes[:], name); position >= 0 {
		return append(dst, byte(position))
	}
	return appendString(append(dst, otherType), name)
}

// readContentType refuses a common type that is spelled out, so that an object has only one encoding.
func readContentType(d *decoder) string {
	if position := d.upTo(otherType); position != otherType {
		return commonTypes[position]
	}
	name := string(d.nonEmpty(protocol.MaxContentType))
	if slices.Contains(commonTypes[:], name) {
		d.fail()
	}
	return name
}

func (sp *splitter) appendSibling(dst []byte, s *version.Sibling, context version.Vector) []byte {
	f := bitIf(s.Tombstone, sibTombstone) | bitIf(s.ExpiryMS != 0, sibExpiry) |
		bitIf(!s.Request.IsZero(), sibRequest) | bitIf(s.ContentType != "", sibContentType) | bitIf(s.Counter != nil, sibCounter) |
		bitIf(s.RetryUntilMS != 0, sibRetryUntil)
	dst = appendCoveredDot(append(dst, f), s.Dot, context)
	dst = binary.BigEndian.AppendUint64(dst, uint64(s.HLC))
	if f&sibExpiry != 0 {
		dst = binary.AppendUvarint(dst, uint64(s.ExpiryMS))
	}
	if f&sibRequest != 0 {
		dst = append(dst, s.Request[:]...)
	}
	if f&sibRetryUntil != 0 {
		dst = binary.AppendUvarint(dst, uint64(s.RetryUntilMS))
	}
	if f&sibContentType != 0 {
		dst = appendContentType(dst, s.ContentType)
	}
	if f&sibCounter != 0 {
		dst = version.AppendCounter(dst, s.Counter)
	}
	dst = binary.BigEndian.AppendUint32(dst, s.Sum)
	return sp.appendValue(dst, s.Value)
}

// DecodeObject decodes exactly one object or returns ErrMalformed. Its values alias b.
func DecodeObject(b []byte) (*version.Object, error) {
	d := decoder{b: b}
	o := readObject(&d)
	if !d.done() {
		return nil, fmt.Errorf("%w: object of %d bytes", ErrMalformed, len(b))
	}
	return o, nil
}

// small holds a typical object, with a few actors and one sibling, in one allocation instead of three.
type small struct {
	object  version.Object
	context [4]version.Dot
	sibling [1]version.Sibling
}

func readObject(d *decoder) *version.Object {
	before := len(d.b)
	o := readObjectBody(d)
	if before-len(d.b) > MaxEncodedObject {
		d.fail()
		return nil
	}
	return o
}

func readObjectBody(d *decoder) *version.Object {
	actors := d.count(MaxActors, minDot)
	space := new(small)
	o := &space.object
	if actors > len(space.context) {
		o.Context = make(version.Vector, actors)
	} else if actors > 0 {
		o.Context = space.context[:actors:actors]
	}
	for i := range o.Context {
		o.Context[i] = readDot(d)
	}
	count := d.uvarint()
	siblings := d.fitting(count&^replacedFollow, MaxSiblings, minSibling)
	if siblings > len(space.sibling) {
		o.Siblings = make([]version.Sibling, siblings)
	} else if siblings > 0 {
		o.Siblings = space.sibling[:siblings:siblings]
	}
	for i := range o.Siblings {
		readSibling(d, &o.Siblings[i], o.Context)
	}
	if count&replacedFollow != 0 {
		o.Replaced = readReplaced(d, o.Context)
	}
	if d.bad || !o.Valid() {
		d.fail()
		return nil
	}
	return o
}

// readReplaced reads the replaced writes of an object with the given context. There must be at least one.
func readReplaced(d *decoder, context version.Vector) []version.Replaced {
	n := d.count(version.MaxReplaced, minReplaced)
	if n == 0 {
		d.fail()
		return nil
	}
	list := make([]version.Replaced, n)
	for i := range list {
		r := &list[i]
		r.Request = d.u64()
		r.Dot = readCoveredDot(d, context)
		r.RetryUntilMS = readExpiryMS(d)
	}
	return list
}

func readDot(d *decoder) version.Dot {
	return version.Dot{Actor: version.Actor(d.u64()), Counter: d.uvarint()}
}

// readVector reads a valid vector of at most limit actors.
func readVector(d *decoder, limit int) version.Vector {
	n := d.count(limit, minDot)
	if n == 0 {
		return nil
	}
	v := make(version.Vector, n)
	for i := range v {
		v[i] = readDot(d)
	}
	if d.bad || !v.Valid() {
		d.fail()
		return nil
	}
	return v
}

func readSibling(d *decoder, s *version.Sibling, context version.Vector) {
	f := d.flags(sibKnown)
	s.Dot = readCoveredDot(d, context)
	s.HLC = version.HLC(d.u64())
	s.Tombstone = f&sibTombstone != 0
	if f&sibExpiry != 0 {
		s.ExpiryMS = readExpiryMS(d)
	}
	if f&sibRequest != 0 {
		s.Request = d.id16()
		if s.Request.IsZero() {
			d.fail()
		}
	}
	if f&sibRetryUntil != 0 {
		s.RetryUntilMS = readExpiryMS(d)
	}
	if f&sibContentType != 0 {
		s.ContentType = readContentType(d)
	}
	if f&sibCounter != 0 {
		s.Counter = readCounter(d)
	}
	s.Sum = d.u32()
	s.Value = d.bytes(protocol.MaxValue)
}

func readCounter(d *decoder) *version.Counter {
	c, rest := version.DecodeCounter(d.b)
	d.b = rest
	if c == nil {
		d.fail()
	}
	return c
}

// contentType converts b to a string, without allocating for common types.
func contentType(b []byte) string {
	for _, name := range commonTypes {
		if string(b) == name {
			return name
		}
	}
	return string(b)
}
