package version

import (
	"cmp"
	"hash/crc32"
	"math/big"
	"slices"

	"github.com/quoratedb/quorate/internal/plant"
)

// Counter is the state of a counter in an eventual bucket (E14): a PN-counter (Shapiro et al. 2011) whose
// increments can be deleted. It only grows under Join. Counters are immutable, and nil is the empty one.
type Counter struct {
	Shares []Share // sorted by First
	// Claims are the two highest claims of different holders, the higher one first (E14b).
	Claims [2]Claim
	// Stripes is the number of other keys that belong to the counter (E14c).
	Stripes uint8
}

// MaxStripes limits the keys over which a counter is spread. A read asks all of them.
const MaxStripes = 64

// Share is what one actor has added to a counter.
type Share struct {
	First   Dot  // of its first increment; it names the share
	Added   Mark // the newest increment
	Deleted Mark // the newest increment that a delete has seen
}

// Mark is a share's total after the increment whose dot has the counter At.
type Mark struct {
	At    uint64
	Total int64
}

// Claim says that the process Holder may have counted request ids with timestamps up to UpToMS.
type Claim struct {
	Holder uint64
	UpToMS int64
}

func later(a, b Mark) Mark {
	if cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(a.Total, b.Total)) < 0 {
		return b
	}
	return a
}

func (c *Counter) clone() *Counter {
	if c == nil {
		return &Counter{}
	}
	return &Counter{Shares: slices.Clone(c.Shares), Claims: c.Claims, Stripes: c.Stripes}
}

func (c *Counter) find(first Dot) (int, bool) {
	return slices.BinarySearchFunc(c.Shares, first, func(s Share, d Dot) int { return s.First.Compare(d) })
}

// Join returns the least state that includes both. It is commutative, associative and idempotent.
func (c *Counter) Join(o *Counter) *Counter {
	switch {
	case c == nil || c == o:
		return o
	case o == nil:
		return c
	}
	out := c.clone()
	for _, s := range o.Shares {
		i, ok := out.find(s.First)
		if !ok {
			out.Shares = slices.Insert(out.Shares, i, s)
			continue
		}
		own := &out.Shares[i]
		if plant.Is(plant.CounterJoinAdds) && own.Added != s.Added {
			s.Added = Mark{max(own.Added.At, s.Added.At), own.Added.Total + s.Added.Total}
		}
		own.Added, own.Deleted = later(own.Added, s.Added), later(own.Deleted, s.Deleted)
	}
	out.claim(o.Claims[0])
	out.claim(o.Claims[1])
	out.Stripes = max(c.Stripes, o.Stripes)
	return out
}

// ShareFor returns the index of the share that an increment with dot d continues, or -1 if it begins a
// new one: its actor has none, only a delete's context tells of it, or its total would overflow.
func (c *Counter) ShareFor(d Dot, delta int64) int {
	if c == nil {
		return -1
	}
	i, _ := c.find(d)
	if i == 0 || c.Shares[i-1].First.Actor != d.Actor {
		return -1
	}
	last := c.Shares[i-1].Added
	if last.At < c.Shares[i-1].Deleted.At || last.At >= d.Counter || !(Sum{Low: last.Total}).Add(delta).Fits() {
		return -1
	}
	return i - 1
}

// Add returns c after the increment with dot d. c must include all earlier increments of d's actor (E1).
func (c *Counter) Add(d Dot, delta int64, stripes uint8) *Counter {
	out := c.clone()
	out.Stripes = max(out.Stripes, stripes)
	if i := c.ShareFor(d, delta); i >= 0 {
		out.Shares[i].Added = Mark{d.Counter, c.Shares[i].Added.Total + delta}
	} else if i, taken := out.find(d); taken { // by a forged context
		out.Shares[i] = Share{First: d, Added: Mark{d.Counter, delta}}
	} else {
		out.Shares = slices.Insert(out.Shares, i, Share{First: d, Added: Mark{d.Counter, delta}})
	}
	return out
}

// Deletion returns the state that deletes c's increments when it is joined with another. It has no Added
// marks: c may be older than a purge, and an actor must not continue from an old total.
func (c *Counter) Deletion() *Counter {
	if c == nil {
		return nil
	}
	out := c.clone()
	for i, s := range out.Shares {
		out.Shares[i] = Share{First: s.First, Deleted: later(s.Added, s.Deleted)}
	}
	return out
}

// Claim returns c with one more claim.
func (c *Counter) Claim(k Claim) *Counter {
	out := c.clone()
	out.claim(k)
	return out
}

func (c *Counter) claim(k Claim) {
	all := [3]Claim{c.Claims[0], c.Claims[1], k}
	slices.SortFunc(all[:], func(a, b Claim) int { return cmp.Or(cmp.Compare(b.UpToMS, a.UpToMS), cmp.Compare(b.Holder, a.Holder)) })
	c.Claims = [2]Claim{all[0]}
	if i := slices.IndexFunc(all[:], func(k Claim) bool { return k.Holder != all[0].Holder }); i >= 0 {
		c.Claims[1] = all[i]
	}
}

// ClaimedByOthers returns the highest timestamp that a process other than holder has claimed, or 0.
func (c *Counter) ClaimedByOthers(holder uint64) int64 {
	switch {
	case c == nil:
		return 0
	case c.Claims[0].Holder != holder:
		return c.Claims[0].UpToMS
	}
	return c.Claims[1].UpToMS
}

// Exists reports whether c has an increment that is not deleted.
func (c *Counter) Exists() bool {
	return c != nil && slices.ContainsFunc(c.Shares, Share.live)
}

func (s Share) live() bool { return s.Added.At > s.Deleted.At }

// Sum returns the sum of the increments that are not deleted.
func (c *Counter) Sum() (sum Sum) {
	if c == nil {
		return sum
	}
	for _, s := range c.Shares {
		if s.live() {
			sum = sum.Add(s.Added.Total).Add(^s.Deleted.Total).Add(1) // -x overflows for the lowest x; ^x+1 is the same
		}
	}
	return sum
}

// Sum is an integer that may exceed 64 bits: Low + Wraps * 2^64.
type Sum struct{ Low, Wraps int64 }

// Add returns s + n.
func (s Sum) Add(n int64) Sum {
	switch low := s.Low + n; {
	case n > 0 && low < s.Low:
		return Sum{low, s.Wraps + 1}
	case n < 0 && low > s.Low:
		return Sum{low, s.Wraps - 1}
	default:
		return Sum{low, s.Wraps}
	}
}

// Fits reports whether s equals Low.
func (s Sum) Fits() bool { return s.Wraps == 0 }

// String returns s in decimal.
func (s Sum) String() string {
	n := big.NewInt(s.Wraps)
	return n.Add(n.Lsh(n, 64), big.NewInt(s.Low)).String()
}

// Counter returns the join of the counter states that o's siblings carry, or nil if there are none.
func (o *Object) Counter() (c *Counter) {
	if o != nil {
		for i := range o.Siblings {
			c = c.Join(o.Siblings[i].Counter)
		}
	}
	return c
}

func isCounter(s Sibling) bool { return s.Counter != nil }

// WriteCounter returns o after a write of its counter. The new sibling s replaces the counter's siblings,
// whose states it must include, and the other siblings that seen covers.
func WriteCounter(o *Object, seen Vector, s Sibling) *Object {
	s.Tombstone = !s.Counter.Exists()
	out := Write(o, seen, s)
	out.Siblings = slices.DeleteFunc(out.Siblings, func(x Sibling) bool { return x.Counter != nil && x.Dot != s.Dot })
	if o != nil {
		out.Replaced = withDropped(out.Replaced, o.Siblings, out)
	}
	return out
}

// counterView returns o's counter as readers see it: one sibling whose value is the sum in decimal. It
// returns nil if there is no counter or it is deleted.
func (o *Object) counterView() *Sibling {
	c := o.Counter()
	if !c.Exists() {
		return nil
	}
	var newest *Sibling
	for i := range o.Siblings {
		if s := &o.Siblings[i]; s.Counter != nil && (newest == nil || newer(s, newest)) {
			newest = s
		}
	}
	text := []byte(c.Sum().String())
	return &Sibling{
		Dot:         newest.Dot,
		HLC:         newest.HLC,
		Counter:     c,
		ContentType: "text/plain",
		Value:       text,
		Sum:         crc32.Checksum(text, castagnoli),
	}
}

// Size returns the approximate encoded size in bytes.
func (c *Counter) Size() int {
	if c == nil {
		return 0
	}
	return 40 + 32*len(c.Shares)
}
