package core

import (
	"fmt"
	"slices"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/quorum/version"
)

// Counters in eventual buckets (E14, docs/design/2026-12-25-counters.md). An increment is a write like any
// other, whose sibling carries the counter's new state.

const (
	// MaxShares limits the actors that have incremented one counter, and with that its record and its
	// context token.
	MaxShares = maxSeenActors
	// MaxStripes limits the stripes of a counter in either mode.
	MaxStripes = version.MaxStripes
	// StripePrefix begins the keys of stripes, which listings omit.
	StripePrefix = "\xff\xffstripe"
	// counterKeptFor is how long a deleted counter outlasts its claims. Request ids that are older than
	// that are not counted once a purge round has passed.
	counterKeptFor = time.Minute
)

// Stripes returns the number of stripes of the row's counter, or 0 if it is no striped counter.
func (r ListRow) Stripes() uint8 {
	if r.Strong.Live() {
		return r.Strong.Stripes
	}
	if state := r.Object.Counter(); state.Exists() {
		return state.Stripes
	}
	return 0
}

// onCounter reports whether a write changes the key's counter, given the local object.
func (r *Request) onCounter(local *version.Object) bool {
	return r.Op == OpIncrement || r.Op == opClaim || r.Op == OpDelete && (r.Context.Counter != nil || local.Counter() != nil)
}

// checkCounter returns why a write does not fit the kind of value that the key holds, or OK.
func (c *requests) checkCounter(pl *plan, r *Request, local *version.Object) (Code, string) {
	state := local.Counter().Join(r.Context.Counter)
	exists := state.Exists()
	switch {
	case r.Context.Counter != nil && c.ring.Feature < hashring.FeatureHot:
		return ContextInvalid, "the context is a counter's, and this node does not know of counters in eventual buckets yet"
	case r.Op == OpPut && exists:
		return Conflict, "the key holds a counter; delete it first"
	case r.Op == OpDelete && exists && state.Stripes > r.Stripes:
		return Conflict, stripedDetail
	case r.Op != OpIncrement || c.claims.counted(pl, r) != nil:
	case !exists && local.IsLive(c.now.ClusterMS):
		return Conflict, notCounterDetail
	case !exists && pl.bucket.TTL != 0:
		return NotSupported, "counters do not expire, so a bucket with a ttl cannot hold them"
	case !state.Sum().Add(r.Delta).Fits():
		return Conflict, overflowDetail
	case state != nil && len(state.Shares) >= MaxShares && state.ShareFor(c.part(pl.partition).nextDot(local), r.Delta) < 0:
		return SiblingLimit, fmt.Sprintf("the counter was incremented by %d processes, which is the limit; continue with another key", MaxShares)
	}
	return OK, ""
}

const (
	notCounterDetail = "the key holds a value that is not a counter"
	overflowDetail   = "the counter would overflow 64 bits"
	stripedDetail    = "the key holds a striped counter, which can only be deleted, without a context or condition"
)

// nextDot returns the dot that mint will give to a write that has seen all of local, or the zero Dot if
// that takes a new actor.
func (p *part) nextDot(local *version.Object) version.Dot {
	for i := range p.actors {
		if a := &p.actors[i]; a.free(local, nil) {
			return version.Dot{Actor: a.name, Counter: a.minted + 1}
		}
	}
	return version.Dot{}
}

// mintCounter is mintWrite for a write of the key's counter.
func (c *requests) mintCounter(pl *plan, r *Request, local *version.Object) (*version.Object, version.Context, Code) {
	if r.Op == OpIncrement && c.claims.counted(pl, r) != nil { // a retry replicates what the first attempt did
		return local, counterContext(pl, r, local), OK
	}
	seen := seenOf(pl, local)
	all := seen.Seen.Join(r.Context.Seen)
	if len(all) > maxSeenActors && !seen.Seen.Dominates(r.Context.Seen) {
		return nil, version.Context{}, ContextInvalid
	}
	s := version.Sibling{HLC: c.stamp(max(seen.HLC, r.Context.HLC)), Dot: c.mint(c.part(pl.partition), local, all)}
	switch r.Op {
	case OpIncrement:
		s.Counter = seen.Counter.Add(s.Dot, r.Delta, r.Stripes)
		c.claims.remember(pl, r, s.Dot)
	case opClaim:
		s.Counter = seen.Counter.Claim(version.Claim{Holder: c.claims.holder, UpToMS: r.StrongID.StampMS})
	default:
		if s.Counter = seen.Counter.Join(r.Context.Counter.Deletion()); plant.Is(plant.CounterDeletesUnseen) {
			s.Counter = s.Counter.Join(s.Counter.Deletion())
		}
	}
	object := version.WriteCounter(local, r.Context.Seen, s)
	return object, counterContext(pl, r, object), OK
}

// counterContext returns the context for the reply to a counter's write. It covers the object only if the
// reply shows all that is live in it.
func counterContext(pl *plan, r *Request, o *version.Object) version.Context {
	unseen := func(s version.Sibling) bool { return !s.Tombstone && (s.Counter == nil || r.Op == OpDelete) }
	if !slices.ContainsFunc(o.Siblings, unseen) {
		return seenOf(pl, o)
	}
	context := contextOf(pl, r.Context.HLC, r.Context.Seen)
	context.Counter = r.Context.Counter.Deletion()
	return context
}

// purgeable reports whether an owner may drop a record (E5). A deleted counter stays until its claims no
// longer matter (E14b), which also gives increments that raced with the delete the time to meet it.
func (k *kernel) purgeable(p uint32, o *version.Object) bool {
	if !antientropy.Purgeable(o, k.purgeClock(p)) {
		return false
	}
	state := o.Counter()
	return state == nil || max(state.Claims[0].UpToMS, o.MaxHLC().MS()) <= k.claimsPurged(p)
}

// claimsPurged returns the timestamp up to which a partition's claims may have been purged.
func (k *kernel) claimsPurged(p uint32) int64 {
	return k.ring.Purge(p).TimeMS - counterKeptFor.Milliseconds()
}

// tooNew reports whether o must not be stored yet: this store's ring, and so the format of its directory,
// is from before counters.
func (k *kernel) tooNew(o *version.Object) bool {
	return k.ring.Feature < hashring.FeatureHot && o.Counter() != nil
}
