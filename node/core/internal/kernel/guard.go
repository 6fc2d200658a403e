package kernel

import (
	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/version"
)

// PurgeClock returns a partition's purge clock, or nil before its first purge round. The conversion is
// cached by pointer, since ring states share their unchanged parts.
func (r *Records) PurgeClock(id uint32) version.Vector {
	purge := r.k.ring.Partitions[id].Purge
	if purge == nil || len(purge.Clock) == 0 {
		return nil
	}
	p := r.k.Partition(id)
	if p.purge != purge {
		p.purge = purge
		p.purgeClock = vectorOf(purge.Clock)
	}
	return p.purgeClock
}

// vectorOf converts a ring state clock to a version vector. Both are sorted.
func vectorOf(clock hashring.Clock) version.Vector {
	out := make(version.Vector, len(clock))
	for i, d := range clock {
		out[i] = version.Dot{Actor: version.Actor(d.Actor), Counter: d.Counter}
	}
	return out
}

// guard strips purged siblings from an incoming object (E6). A nil result without a reason means that
// nothing is left to merge, which counts as success.
//
// A building or absent store cannot strip: it may lack a sibling that is still live. The stripped object's
// context would cover that sibling, so the source's copy would be dropped as overwritten, first here and
// after the next exchange everywhere. Such a store refuses the whole object, and the coordinator keeps a
// hint until the store is full. This loses nothing, because its acks do not count (E6b).
func (r *Records) guard(p uint32, b *hashring.Bucket, in, local *version.Object) (*version.Object, quorum.Reason) {
	clock := r.PurgeClock(p)
	if len(clock) == 0 || plant.Is(plant.NoGuard) {
		return in, quorum.ReasonNone
	}
	stripped := antientropy.Strip(in, local, clock)
	if stripped == in {
		return in, quorum.ReasonNone
	}
	r.k.stats.Guarded++
	if r.Incomplete(p, b) && !plant.Is(plant.BuilderStrips) {
		return nil, quorum.ReasonBuilding
	}
	// This owner has purged a tombstone that another keeps for a write which only that one remembers (E16b).
	// They would differ until the window ends, and a tombstone brings no value back.
	if local == nil && OnlyTombstones(in) && r.AwaitsRetries(p, in) {
		return in, quorum.ReasonNone
	}
	return stripped, quorum.ReasonNone
}

// Incomplete reports whether this store may be missing live values of b: it is building, is being filled with
// b, or is absent.
func (r *Records) Incomplete(p uint32, b *hashring.Bucket) bool {
	ring, self := r.k.ring, r.k.cfg.Self
	_, building := ring.Building(p, self)
	filling := ring.Filling(b, p, self) && !plant.Is(plant.ResizeStrips)
	return building || filling || Contains(ring.Partitions[p].Absent, self)
}

// AwaitsRetries reports whether a purge must keep o, because a retry would otherwise pass for a new write (E16b).
// Like expiry, it goes by the time of the purge, on which all owners agree.
func (r *Records) AwaitsRetries(p uint32, o *version.Object) bool {
	return o.RetryUntilMS() > max(0, r.k.ring.Purge(p).TimeMS) && !plant.Is(plant.PurgeForgetsRetries)
}

// Purgeable reports whether an owner may drop a record (E5). A deleted counter stays until its claims no
// longer matter (E14b), which also gives increments that raced with the delete the time to meet it.
func (r *Records) Purgeable(p uint32, o *version.Object) bool {
	if !antientropy.Purgeable(o, r.PurgeClock(p)) || r.AwaitsRetries(p, o) {
		return false
	}
	counter := o.Counter()
	return counter == nil || max(counter.Claims[0].UpToMS, o.MaxHLC().MS()) <= r.ClaimsPurgedMS(p)
}

// ClaimsPurgedMS returns the timestamp up to which a partition's claims may have been purged.
func (r *Records) ClaimsPurgedMS(p uint32) int64 {
	return r.k.ring.Purge(p).TimeMS - step.CounterKeptFor.Milliseconds()
}
