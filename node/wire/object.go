package wire

import (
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

// replacedFollow is added to the number of siblings if a list of replaced writes follows them. It exceeds
// MaxSiblings. Most objects have no such list, and so do not pay a byte for it.
const replacedFollow = 1 << 12

const (
	minDot      = 9                      // actor, counter
	minSibling  = 1 + minDot + 8 + 4 + 1 // flags, dot, HLC, sum, length of the value
	minReplaced = 8 + 1 + 1 + 1          // request, actor's position in the context, counter, time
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
		dst = sp.appendSibling(dst, &o.Siblings[i])
	}
	if len(o.Replaced) > 0 {
		dst = appendReplaced(dst, o)
	}
	return dst
}

// appendReplaced appends o's replaced writes. The context has their actors, so a position there names each.
func appendReplaced(dst []byte, o *version.Object) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(o.Replaced)))
	for _, r := range o.Replaced {
		actor := slices.IndexFunc(o.Context, func(d version.Dot) bool { return d.Actor == r.Dot.Actor })
		dst = binary.BigEndian.AppendUint64(dst, r.Request)
		dst = binary.AppendUvarint(dst, uint64(actor))
		dst = binary.AppendUvarint(dst, r.Dot.Counter)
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

func (sp *splitter) appendSibling(dst []byte, s *version.Sibling) []byte {
	f := bitIf(s.Tombstone, sibTombstone) | bitIf(s.ExpiryMS != 0, sibExpiry) |
		bitIf(!s.Request.IsZero(), sibRequest) | bitIf(s.ContentType != "", sibContentType) | bitIf(s.Counter != nil, sibCounter) |
		bitIf(s.RetryUntilMS != 0, sibRetryUntil)
	dst = appendDot(append(dst, f), s.Dot)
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
		dst = appendString(dst, s.ContentType)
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
		readSibling(d, &o.Siblings[i])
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
	if n == 0 || len(context) == 0 {
		d.fail()
		return nil
	}
	list := make([]version.Replaced, n)
	for i := range list {
		r := &list[i]
		r.Request = d.u64()
		r.Dot.Actor = context[d.uvarintTo(uint64(len(context)-1))].Actor
		r.Dot.Counter = d.uvarint()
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

func readSibling(d *decoder, s *version.Sibling) {
	f := d.flags(sibKnown)
	s.Dot = readDot(d)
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
		s.ContentType = contentType(d.nonEmpty(protocol.MaxContentType))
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
	switch string(b) {
	case "application/octet-stream":
		return "application/octet-stream"
	case "application/json":
		return "application/json"
	case "text/plain":
		return "text/plain"
	case "text/plain; charset=utf-8":
		return "text/plain; charset=utf-8"
	case "application/x-www-form-urlencoded": // curl -d sends it
		return "application/x-www-form-urlencoded"
	}
	return string(b)
}
