package eventual

import (
	"fmt"
	"slices"

	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// MaxShares limits the actors that have incremented one counter, and with that its record and its context
// token.
const MaxShares = MaxSeenActors

// checkCounter returns why a write does not fit the kind of value that the key holds, or OK.
func (c *Requests) checkCounter(pl *plan, r *step.Request, local *version.Object) (protocol.Code, string) {
	state := local.Counter().Join(r.Context.Counter)
	exists := state.Exists()
	switch {
	case r.Context.Counter != nil && c.forged(state, local.Counter()):
		return protocol.ContextInvalid, "the context describes a counter that this cluster cannot have written"
	case r.Restore != nil: // it replaces nothing
	case r.Op == protocol.OpPut && exists:
		return protocol.Conflict, "the key holds a counter; delete it first"
	case r.Op == protocol.OpDelete && exists && state.Stripes > r.Stripes:
		return protocol.Conflict, kernel.DetailStriped
	case r.Op != protocol.OpIncrement || c.claims.counted(pl, r) != nil: // it adds nothing, so the limits below do not apply
	case !exists && local.IsLive(c.Now().Cluster.EarliestMS):
		return protocol.Conflict, kernel.DetailNotCounter
	case !exists && pl.bucket.TTL != 0 && !step.IsStripe(r.Key): // a stripe belongs to a counter that exists
		return protocol.NotSupported, "counters do not expire, so a bucket with a ttl cannot hold them"
	case !state.Sum().Add(r.Delta).Fits():
		return protocol.Conflict, kernel.DetailOverflow
	case state != nil && len(state.Shares) >= MaxShares && state.ShareFor(c.Partition(pl.partition).NextDot(local), r.Delta) < 0:
		return protocol.SiblingLimit, fmt.Sprintf("the counter was incremented by %d processes, which is the limit; "+
			"continue with another key", MaxShares)
	}
	return protocol.OK, ""
}

// forged reports whether a client's context has taken a counter from its local state to one that increments
// cannot reach. A delete would store it: more shares each time, until the record cannot be decoded, or a
// claim that keeps every request id from being counted. The margins allow for concurrent increments and
// for clocks that differ.
func (c *Requests) forged(state, local *version.Counter) bool {
	if local == nil {
		local = new(version.Counter)
	}
	return len(state.Shares) > max(2*MaxShares, len(local.Shares)) ||
		state.Claims[0].UpToMS > max(c.Now().Cluster.LatestMS+step.CounterKeptFor.Milliseconds(), local.Claims[0].UpToMS)
}

// mintCounter is mintWrite for a write of the key's counter.
func (c *Requests) mintCounter(pl *plan, r *step.Request, local *version.Object) (*version.Object, version.Context, protocol.Code) {
	if r.Op == protocol.OpIncrement && c.claims.counted(pl, r) != nil { // a retry replicates what the first attempt did
		return local, counterContext(pl, r, local), protocol.OK
	}
	seen := seenOf(pl, local)
	all := seen.Seen.Join(r.Context.Seen)
	if len(all) > MaxSeenActors && !seen.Seen.Dominates(r.Context.Seen) {
		return nil, version.Context{}, protocol.ContextInvalid
	}
	s := version.Sibling{HLC: c.Stamp(max(seen.HLC, r.Context.HLC)), Dot: c.Partition(pl.partition).Mint(local, all)}
	switch r.Op {
	case protocol.OpIncrement:
		s.Counter = seen.Counter.Add(s.Dot, r.Delta, r.Stripes)
		c.claims.remember(pl, r, s.Dot)
	case opClaim:
		s.Counter = seen.Counter.Claim(version.Claim{Holder: c.claims.holder, UpToMS: r.StrongID.StampMS})
	default:
		s.Request = r.ID
		s.RetryUntilMS = c.retryUntilMS(r)
		s.Counter = seen.Counter.Join(r.Context.Counter.Deletion())
		if plant.Is(plant.CounterDeletesUnseen) {
			s.Counter = s.Counter.Join(s.Counter.Deletion())
		}
	}
	object := c.Records.ForgetOld(version.WriteCounter(local, r.Context.Seen, s))
	return object, counterContext(pl, r, object), protocol.OK
}

// counterContext returns the context for the reply to a counter's write. It covers the object only if the
// reply shows all that is live in it.
func counterContext(pl *plan, r *step.Request, o *version.Object) version.Context {
	unseen := func(s version.Sibling) bool { return !s.Tombstone && (s.Counter == nil || r.Op == protocol.OpDelete) }
	if !slices.ContainsFunc(o.Siblings, unseen) {
		return seenOf(pl, o)
	}
	context := contextOf(pl, r.Context.HLC, r.Context.Seen)
	context.Counter = r.Context.Counter.Deletion()
	return context
}

// onCounter reports whether a write changes the key's counter, given the local object.
func onCounter(r *step.Request, local *version.Object) bool {
	if r.Op == protocol.OpDelete {
		return r.Context.Counter != nil || local.Counter() != nil
	}
	return r.Op == protocol.OpIncrement || r.Op == opClaim
}

// opClaim writes a claim up to the timestamp of the request's StrongID (E14b). It never leaves the shard.
const opClaim protocol.Op = 0xff
