package version

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/quoratedb/quorate/internal/plant"
)

// An object remembers the writes with an Idempotency-Key that it no longer holds, so that a coordinator
// recognizes their retries and does not write them again over their successors (E16b).
//
// The memory is no part of a version: Hash and Same ignore it. A context can replace a write at a store that
// never saw its id, so two replicas with the same version may remember different things. Comparing the
// memory would make ETags change without a write, and replicas could forget only at a moment that all agree on.

// MaxReplaced limits the writes that an object remembers. It keeps those whose time ends last.
const MaxReplaced = 16

// Replaced is what an object remembers of a sibling that a later write has replaced.
type Replaced struct {
	Request      uint64 // RequestID.Short of the write
	Dot          Dot
	RetryUntilMS int64 // as in Sibling; never 0
}

// compare is a total order in which the entry that is remembered longest comes first.
func (r Replaced) compare(o Replaced) int {
	if r.RetryUntilMS != o.RetryUntilMS {
		return cmp.Compare(o.RetryUntilMS, r.RetryUntilMS)
	}
	return cmp.Or(o.Dot.Compare(r.Dot), cmp.Compare(o.Request, r.Request))
}

// Short folds the id into 64 bits, which is enough to tell the writes of one key apart.
func (r RequestID) Short() uint64 {
	return binary.BigEndian.Uint64(r[:8]) ^ binary.BigEndian.Uint64(r[8:])
}

// Attempt returns the dot that the write with the given id has received, if o holds or remembers it.
// o may be nil.
func (o *Object) Attempt(id RequestID) (d Dot, found bool) {
	if o == nil || id.IsZero() {
		return Dot{}, false
	}
	for i := range o.Siblings {
		if o.Siblings[i].Request == id {
			return o.Siblings[i].Dot, true
		}
	}
	for _, r := range o.Replaced {
		if r.Request == id.Short() && !plant.Is(plant.ReplacedForgotten) {
			return r.Dot, true
		}
	}
	return Dot{}, false
}

// Sibling returns o's sibling with dot d, or nil.
func (o *Object) Sibling(d Dot) *Sibling {
	for i := range o.Siblings {
		if o.Siblings[i].Dot == d {
			return &o.Siblings[i]
		}
	}
	return nil
}

// RetryUntilMS returns the time, in Unix milliseconds, until which the retry of some write that o holds or
// remembers must be recognized. It is 0 if there is no such write. o may be nil.
func (o *Object) RetryUntilMS() (ms int64) {
	if o == nil {
		return 0
	}
	if len(o.Replaced) > 0 {
		ms = o.Replaced[0].RetryUntilMS
	}
	for i := range o.Siblings {
		ms = max(ms, o.Siblings[i].RetryUntilMS)
	}
	return ms
}

// Forget returns o without the replaced writes whose time had ended at nowMS. It may return o itself.
func (o *Object) Forget(nowMS int64) *Object {
	kept := len(o.Replaced)
	for kept > 0 && o.Replaced[kept-1].RetryUntilMS <= nowMS {
		kept--
	}
	if kept == len(o.Replaced) {
		return o
	}
	out := &Object{Context: o.Context, Siblings: o.Siblings}
	if kept > 0 {
		out.Replaced = o.Replaced[:kept:kept]
	}
	return out
}

// remembering returns o with the memory of its predecessor old, and with old's siblings that o lacks added to
// that memory. It returns o itself if that adds nothing.
func (o *Object) remembering(old *Object) *Object {
	if o == old {
		return o
	}
	all := o.Replaced
	if len(all) == 0 {
		all = old.Replaced
	} else {
		for _, r := range old.Replaced {
			all = withReplaced(all, r)
		}
	}
	all = withDropped(all, old.Siblings, o)
	if slices.Equal(all, o.Replaced) {
		return o
	}
	return &Object{Context: o.Context, Siblings: o.Siblings, Replaced: all}
}

// withDropped adds to list the siblings with an Idempotency-Key that o does not hold.
func withDropped(list []Replaced, siblings []Sibling, o *Object) []Replaced {
	for i := range siblings {
		s := &siblings[i]
		if s.RetryUntilMS != 0 && o.Sibling(s.Dot) == nil {
			list = withReplaced(list, Replaced{Request: s.Request.Short(), Dot: s.Dot, RetryUntilMS: s.RetryUntilMS})
		}
	}
	return list
}

// withReplaced returns the first MaxReplaced entries of list and r. It does not change list.
func withReplaced(list []Replaced, r Replaced) []Replaced {
	at, known := slices.BinarySearchFunc(list, r, Replaced.compare)
	if known || at == MaxReplaced {
		return list
	}
	rest := list[at:min(len(list), MaxReplaced-1)]
	return slices.Concat(list[:at], []Replaced{r}, rest)
}

// validReplaced reports whether the memory is within its limit, in order, and covered by the context.
func (o *Object) validReplaced() bool {
	for i, r := range o.Replaced {
		ordered := i == 0 || o.Replaced[i-1].compare(r) < 0
		if !ordered || r.RetryUntilMS <= 0 || r.Dot.Counter == 0 || !o.Context.Covers(r.Dot) {
			return false
		}
	}
	return len(o.Replaced) <= MaxReplaced
}
