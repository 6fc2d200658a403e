package core

import (
	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/version"
)

// purgeClock returns a partition's purge clock, or nil before its first purge round. The conversion is
// cached by pointer, since ring states share their unchanged parts.
func (k *kernel) purgeClock(p uint32) version.Vector {
	is := k.ring.Partitions[p].Purge
	if is == nil || len(is.Clock) == 0 {
		return nil
	}
	part := k.part(p)
	if part.purge != is {
		part.purge, part.clock = is, vectorOf(is.Clock)
	}
	return part.clock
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
func (k *kernel) guard(p uint32, b *hashring.Bucket, in, local *version.Object) (*version.Object, quorum.Reason) {
	clock := k.purgeClock(p)
	if len(clock) == 0 || plant.Is(plant.NoGuard) {
		return in, quorum.ReasonNone
	}
	out := antientropy.Strip(in, local, clock)
	if out == in {
		return in, quorum.ReasonNone
	}
	k.stats.Guarded++
	if k.incomplete(p, b) && !plant.Is(plant.BuilderStrips) {
		return nil, quorum.ReasonBuilding
	}
	// This owner has purged a tombstone that another keeps for a write which only that one remembers (E16b).
	// They would differ until the window ends, and a tombstone brings no value back.
	if local == nil && onlyTombstones(in) && k.awaitsRetries(p, in) {
		return in, quorum.ReasonNone
	}
	return out, quorum.ReasonNone
}

// incomplete reports whether this store may be missing live values of b: it is building, is being filled with
// b, or is absent.
func (k *kernel) incomplete(p uint32, b *hashring.Bucket) bool {
	_, building := k.ring.Building(p, k.cfg.Self)
	return building || k.ring.Filling(b, p, k.cfg.Self) && !plant.Is(plant.ResizeStrips) || isIn(k.ring.Partitions[p].Absent, k.cfg.Self)
}

// awaitsRetries reports whether a purge must keep o, because a retry would otherwise pass for a new write (E16b).
// Like expiry, it goes by the time of the purge, on which all owners agree.
func (k *kernel) awaitsRetries(p uint32, o *version.Object) bool {
	return o.RetryUntilMS() > max(0, k.ring.Purge(p).TimeMS) && !plant.Is(plant.PurgeForgetsRetries)
}
