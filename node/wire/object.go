package wire

import (
	"encoding/binary"
	"fmt"

	"github.com/quoratedb/quorate/node/core"
	"github.com/quoratedb/quorate/quorum/version"
)

// Flags of a sibling.
const (
	sibTombstone byte = 1 << iota
	sibExpiry
	sibRequest
	sibContentType
	sibCounter // since hashring.FeatureHot
	sibKnown   = sibTombstone | sibExpiry | sibRequest | sibContentType | sibCounter
)

const (
	minDot     = 9                      // actor, counter
	minSibling = 1 + minDot + 8 + 4 + 1 // flags, dot, HLC, sum, length of the value
)

// AppendObject appends o, which must be valid and not nil: the context's dots, then the siblings. Each
// list is length-prefixed.
func AppendObject(dst []byte, o *version.Object) []byte { return unsplit.appendObject(dst, o) }

func (sp *splitter) appendObject(dst []byte, o *version.Object) []byte {
	dst = appendVector(dst, o.Context)
	dst = binary.AppendUvarint(dst, uint64(len(o.Siblings)))
	for i := range o.Siblings {
		dst = sp.appendSibling(dst, &o.Siblings[i])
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
		bitIf(!s.Request.IsZero(), sibRequest) | bitIf(s.ContentType != "", sibContentType) | bitIf(s.Counter != nil, sibCounter)
	dst = appendDot(append(dst, f), s.Dot)
	dst = binary.BigEndian.AppendUint64(dst, uint64(s.HLC))
	if f&sibExpiry != 0 {
		dst = binary.AppendUvarint(dst, uint64(s.ExpiryMS))
	}
	if f&sibRequest != 0 {
		dst = append(dst, s.Request[:]...)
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
	o := d.object()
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

func (d *decoder) object() *version.Object {
	before := len(d.b)
	o := d.objectBody()
	if before-len(d.b) > MaxEncodedObject {
		d.fail()
		return nil
	}
	return o
}

func (d *decoder) objectBody() *version.Object {
	actors := d.count(MaxActors, minDot)
	space := new(small)
	o := &space.object
	if actors > len(space.context) {
		o.Context = make(version.Vector, actors)
	} else if actors > 0 {
		o.Context = space.context[:actors:actors]
	}
	for i := range o.Context {
		o.Context[i] = d.dot()
	}
	siblings := d.count(MaxSiblings, minSibling)
	if siblings > len(space.sibling) {
		o.Siblings = make([]version.Sibling, siblings)
	} else if siblings > 0 {
		o.Siblings = space.sibling[:siblings:siblings]
	}
	for i := range o.Siblings {
		d.sibling(&o.Siblings[i])
	}
	if d.bad || !o.Valid() {
		d.fail()
		return nil
	}
	return o
}

func (d *decoder) dot() version.Dot {
	return version.Dot{Actor: version.Actor(d.u64()), Counter: d.uvarint()}
}

// vector reads a valid vector of at most limit actors.
func (d *decoder) vector(limit int) version.Vector {
	n := d.count(limit, minDot)
	if n == 0 {
		return nil
	}
	v := make(version.Vector, n)
	for i := range v {
		v[i] = d.dot()
	}
	if d.bad || !v.Valid() {
		d.fail()
		return nil
	}
	return v
}

func (d *decoder) sibling(s *version.Sibling) {
	f := d.flags(sibKnown)
	s.Dot = d.dot()
	s.HLC = version.HLC(d.u64())
	s.Tombstone = f&sibTombstone != 0
	if f&sibExpiry != 0 {
		s.ExpiryMS = d.expiryMS()
	}
	if f&sibRequest != 0 {
		s.Request = d.id16()
		if s.Request.IsZero() {
			d.fail()
		}
	}
	if f&sibContentType != 0 {
		s.ContentType = contentType(d.nonEmpty(core.MaxContentType))
	}
	if f&sibCounter != 0 {
		s.Counter = d.counter()
	}
	s.Sum = d.u32()
	s.Value = d.bytes(core.MaxValue)
}

func (d *decoder) counter() *version.Counter {
	c, rest := version.DecodeCounter(d.b)
	if d.b = rest; c == nil {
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
