package version

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/quoratedb/quorate/internal/plant"
)

// Actor is one writer of dots: 8 random bytes drawn at every process start (E1).
type Actor uint64

// Dot is one write event: the counter is unique per actor and partition, from 1.
type Dot struct {
	Actor   Actor
	Counter uint64
}

func (d Dot) String() string { return fmt.Sprintf("%08x:%d", uint64(d.Actor)>>32, d.Counter) }

// Compare orders dots by actor, then counter.
func (d Dot) Compare(o Dot) int {
	if c := cmp.Compare(d.Actor, o.Actor); c != 0 {
		return c
	}
	return cmp.Compare(d.Counter, o.Counter)
}

// Vector is a version vector: the highest counter seen of each actor, as dots
// sorted by actor, one each. The nil Vector has seen nothing. Vectors are values:
// no function changes one in place.
type Vector []Dot

// Get returns the highest counter seen from a, or 0.
func (v Vector) Get(a Actor) uint64 {
	if i, ok := v.find(a); ok {
		return v[i].Counter
	}
	return 0
}

func (v Vector) find(a Actor) (int, bool) {
	// Vectors are short: a scan beats a binary search up to some tens of entries.
	for i := range v {
		if v[i].Actor >= a {
			return i, v[i].Actor == a
		}
	}
	return len(v), false
}

// Covers reports whether v has seen d.
func (v Vector) Covers(d Dot) bool { return d.Counter <= v.Get(d.Actor) }

// Dominates reports whether v has seen everything that o has.
func (v Vector) Dominates(o Vector) bool {
	for _, d := range o {
		if !v.Covers(d) {
			return false
		}
	}
	return true
}

// Join returns the least vector that dominates both.
func (v Vector) Join(o Vector) Vector {
	if v.Dominates(o) {
		return v
	}
	if o.Dominates(v) {
		return o
	}
	out := make(Vector, 0, len(v)+len(o))
	i, j := 0, 0
	for i < len(v) && j < len(o) {
		switch {
		case v[i].Actor < o[j].Actor:
			out, i = append(out, v[i]), i+1
		case v[i].Actor > o[j].Actor:
			out, j = append(out, o[j]), j+1
		default:
			out = append(out, Dot{v[i].Actor, max(v[i].Counter, o[j].Counter)})
			i, j = i+1, j+1
		}
	}
	return append(append(out, v[i:]...), o[j:]...)
}

// With returns v joined with the single dot d.
func (v Vector) With(d Dot) Vector { return v.appendWith(nil, d) }

// appendWith is like With but uses buf if it is large enough.
func (v Vector) appendWith(buf Vector, d Dot) Vector {
	i, ok := v.find(d.Actor)
	if ok && v[i].Counter >= d.Counter {
		return v
	}
	out := buf
	if cap(buf) <= len(v) {
		out = make(Vector, 0, len(v)+1)
	}
	out = append(append(out, v[:i]...), d)
	if ok {
		i++
	}
	out = append(out, v[i:]...)
	return out[:len(out):len(out)]
}

// Equal reports whether the vectors are identical.
func (v Vector) Equal(o Vector) bool { return slices.Equal(v, o) }

// Valid reports whether v is sorted by actor and has no duplicates or zero counters. Every decoder must
// check this.
func (v Vector) Valid() bool {
	for i, d := range v {
		if d.Counter == 0 || i > 0 && v[i-1].Actor >= d.Actor {
			return false
		}
	}
	return true
}

func (v Vector) String() string {
	s := make([]string, len(v))
	for i, d := range v {
		s[i] = d.String()
	}
	return "[" + strings.Join(s, " ") + "]"
}

// RequestID identifies a client's write across retries (E16).
type RequestID [16]byte

func (r RequestID) String() string { return hex.EncodeToString(r[:]) }

// IsZero reports whether there is no id.
func (r RequestID) IsZero() bool { return r == RequestID{} }

// Sibling is one value, or one deletion, that nothing has overwritten yet.
type Sibling struct {
	Dot       Dot
	HLC       HLC
	Tombstone bool
	ExpiryMS  int64 // unix milliseconds, 0: never
	Request   RequestID
	// RetryUntilMS is set if Request comes from an Idempotency-Key. Until then, in Unix milliseconds, the write
	// is remembered even if it is replaced or has expired (E16b).
	RetryUntilMS int64
	ContentType  string
	Value        []byte
	// Sum is the CRC-32C of Value, taken where the value entered the cluster and
	// checked where it leaves it.
	Sum uint32
	// Omitted is the length of the value that a Summary lacks.
	Omitted uint32
	// Counter is set in the siblings of a counter, which have no value. They are tombstones if all
	// increments in it are deleted.
	Counter *Counter
}

// Object is a replica's state for one key: all writes that it has seen (Context) and the surviving
// siblings, sorted by dot. Context covers every sibling's dot. Objects are immutable; functions return new
// ones that share unchanged parts.
type Object struct {
	Context  Vector
	Siblings []Sibling
	// Replaced has the last writes with an Idempotency-Key that are no longer siblings, the newest first.
	Replaced []Replaced
}

// Join merges two replicas of a key: a sibling stays if both hold it, or if the
// other side's context has not seen it. Commutative, associative and idempotent.
// A nil object is an absent one. The result may be a or b itself.
func Join(a, b *Object) *Object {
	switch {
	case a == nil || a == b:
		return b
	case b == nil:
		return a
	}
	return joinVersions(a, b).remembering(a).remembering(b)
}

// joinVersions joins the contexts and the siblings.
func joinVersions(a, b *Object) *Object {
	switch {
	case covers(b, a):
		return b
	case covers(a, b):
		return a
	}
	out := &Object{Context: a.Context.Join(b.Context)}
	keep := make([]Sibling, 0, len(a.Siblings)+len(b.Siblings))
	i, j := 0, 0
	for i < len(a.Siblings) || j < len(b.Siblings) {
		var c int
		switch {
		case i == len(a.Siblings):
			c = 1
		case j == len(b.Siblings):
			c = -1
		default:
			c = a.Siblings[i].Dot.Compare(b.Siblings[j].Dot)
		}
		switch {
		case c == 0:
			keep = append(keep, a.Siblings[i])
			i, j = i+1, j+1
		case c < 0:
			replaced := b.Context.Covers(a.Siblings[i].Dot) || plant.Is(plant.JoinDropsConcurrent) && len(b.Siblings) > 0
			if !replaced || plant.Is(plant.JoinKeepsCovered) {
				keep = append(keep, a.Siblings[i])
			}
			i++
		default:
			if !a.Context.Covers(b.Siblings[j].Dot) {
				keep = append(keep, b.Siblings[j])
			}
			j++
		}
	}
	out.Siblings = keep
	return out
}

// covers reports whether joining old into o yields o: o's context dominates old's, and o has no sibling
// that old has seen replaced. This is the common case, in which o is the key's next version.
func covers(o, old *Object) bool {
	if !o.Context.Dominates(old.Context) || plant.Is(plant.JoinKeepsCovered) {
		return false
	}
	for i := range o.Siblings {
		d := o.Siblings[i].Dot
		if old.Context.Covers(d) && !slices.ContainsFunc(old.Siblings, func(s Sibling) bool { return s.Dot == d }) {
			return false
		}
	}
	return true
}

// small is an object with inline storage for a few actors and one sibling, which suits most keys: one
// allocation instead of three.
type small struct {
	object  Object
	context [4]Dot
	sibling [1]Sibling
}

// Write returns o after a client with context seen has written s. Siblings that seen covers are replaced,
// and concurrent ones stay.
func Write(o *Object, seen Vector, s Sibling) *Object {
	buf := new(small)
	out := &buf.object
	out.Siblings = buf.sibling[:0]
	if o != nil {
		out.Context = o.Context
		for i := range o.Siblings {
			old := &o.Siblings[i]
			if !seen.Covers(old.Dot) && !(plant.Is(plant.StaleContextWins) && len(seen) > 0) {
				out.Siblings = append(out.Siblings, *old)
			}
		}
		out.Replaced = withDropped(o.Replaced, o.Siblings, out)
	}
	out.Context = out.Context.Join(seen).appendWith(buf.context[:0], s.Dot)
	at, _ := slices.BinarySearchFunc(out.Siblings, s.Dot, func(x Sibling, d Dot) int { return x.Dot.Compare(d) })
	out.Siblings = slices.Insert(out.Siblings, at, s)
	return out
}

// Brief returns o without its values and its replaced writes, for the reply to a write.
func (o *Object) Brief() *Object {
	buf := new(small)
	out := &buf.object
	out.Context, out.Siblings = o.Context, append(buf.sibling[:0], o.Siblings...)
	for i := range out.Siblings {
		out.Siblings[i].Value = nil
	}
	return out
}

// ReduceLWW keeps only the newest sibling, as a last-write-wins bucket does (E10). It also returns the
// number of siblings dropped. A counter's siblings are merged by readers instead, so they all stay (E14).
func ReduceLWW(o *Object) (out *Object, dropped int) {
	if o == nil || len(o.Siblings) < 2 {
		return o, 0
	}
	if slices.ContainsFunc(o.Siblings, isCounter) {
		newest := (&Object{Siblings: slices.DeleteFunc(slices.Clone(o.Siblings), isCounter)}).Newest()
		kept := slices.DeleteFunc(slices.Clone(o.Siblings), func(s Sibling) bool { return !isCounter(s) && s.Dot != newest.Dot })
		return o.keeping(kept), len(o.Siblings) - len(kept)
	}
	return o.keeping([]Sibling{*o.Newest()}), len(o.Siblings) - 1
}

// keeping returns o with only some of its siblings. The others count as replaced.
func (o *Object) keeping(kept []Sibling) *Object {
	out := &Object{Context: o.Context, Siblings: kept}
	out.Replaced = withDropped(o.Replaced, o.Siblings, out)
	return out
}

// Newest returns the sibling with the greatest (HLC, dot), or nil if there is none.
func (o *Object) Newest() *Sibling {
	var best *Sibling
	if o == nil {
		return nil
	}
	for i := range o.Siblings {
		s := &o.Siblings[i]
		if best == nil || s.HLC > best.HLC {
			best = s
			continue
		}
		tie := s.HLC == best.HLC || plant.Is(plant.LWWByDot)
		if tie && s.Dot.Compare(best.Dot) > 0 {
			best = s
		}
	}
	return best
}

// MaxHLC returns the greatest stamp among the siblings.
func (o *Object) MaxHLC() (h HLC) {
	if s := o.Newest(); s != nil {
		h = s.HLC
	}
	return h
}

// Same reports whether the objects have equal contexts and dots. A dot identifies its value, so values are
// not compared.
func Same(a, b *Object) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Context.Equal(b.Context) && slices.EqualFunc(a.Siblings, b.Siblings, func(x, y Sibling) bool { return x.Dot == y.Dot })
}

// Size returns the approximate encoded size in bytes.
func (o *Object) Size() int {
	if o == nil {
		return 0
	}
	n := 16 + 16*len(o.Context) + 24*len(o.Replaced)
	for i := range o.Siblings {
		n += 64 + len(o.Siblings[i].ContentType) + len(o.Siblings[i].Value) + int(o.Siblings[i].Omitted) + o.Siblings[i].Counter.Size()
	}
	return n
}

// Valid reports whether the context is valid and the siblings are sorted by dot, unique, and covered by
// the context, as the replaced writes must be. Every decoder must check this.
func (o *Object) Valid() bool {
	if !o.Context.Valid() || !o.validReplaced() {
		return false
	}
	for i, s := range o.Siblings {
		inOrder := i == 0 || o.Siblings[i-1].Dot.Compare(s.Dot) < 0
		if s.Dot.Counter == 0 || !o.Context.Covers(s.Dot) || !inOrder {
			return false
		}
	}
	return true
}

// String shows the context and the siblings, with x for a tombstone.
func (o *Object) String() string {
	if o == nil {
		return "absent"
	}
	var b strings.Builder
	b.WriteString(o.Context.String())
	for _, s := range o.Siblings {
		switch {
		case s.Counter != nil:
			fmt.Fprintf(&b, " %v=%v", s.Dot, *s.Counter)
		case s.Tombstone:
			fmt.Fprintf(&b, " %v=x", s.Dot)
		default:
			fmt.Fprintf(&b, " %v=%q", s.Dot, s.Value)
		}
	}
	return b.String()
}
