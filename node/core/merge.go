package core

import (
	"slices"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/version"
)

// mergeRecord joins an object into the local record, through the purge guard. Writes, hints, read repairs
// and exchanges all use it. Batch seq must be durable before the merge is acked.
func (k *kernel) mergeRecord(p uint32, b *hashring.Bucket, key []byte, hash uint64, in *version.Object) (seq uint64, why quorum.Reason) {
	return k.merge(p, b, key, hash, in, true)
}

// mergeRaw is mergeRecord without the guard. Only fills may use it (E6b).
func (k *kernel) mergeRaw(p uint32, b *hashring.Bucket, key []byte, hash uint64, in *version.Object) (seq uint64, why quorum.Reason) {
	return k.merge(p, b, key, hash, in, plant.Is(plant.StreamGuarded))
}

func (k *kernel) merge(p uint32, b *hashring.Bucket, key []byte, hash uint64, in *version.Object, guarded bool) (seq uint64, why quorum.Reason) {
	if b.Mode == hashring.Strong && !plant.Is(plant.StrongTakesWrites) {
		k.stats.Strong.Refused++ // S15, on every path
		return 0, quorum.ReasonNotOwner
	}
	if k.out {
		return 0, quorum.ReasonSuspect // an ack would let other stores drop their copies
	}
	if _, owns := k.ownRole(p, k.ring.N(b, p)); !owns {
		return 0, quorum.ReasonNotOwner // planned before this store left; its data is being dropped (V10)
	}
	if why := k.checkCapacity(in); why != quorum.ReasonNone {
		return 0, why
	}
	local, seq, err := k.summaryIf(p, b.ID, key, in.Replaces)
	if err != nil {
		return 0, quorum.ReasonCorrupt
	}
	if guarded {
		if in, why = k.guard(p, b, in, local); why != quorum.ReasonNone || in == nil {
			return seq, why
		}
	}
	// E8: a value that had expired at T becomes a tombstone, however late it arrives.
	merged := antientropy.Expire(version.Join(local, in), k.ring.Purge(p).TimeMS)
	if plant.Is(plant.MergeReplaces) && in.MaxHLC() > local.MaxHLC() {
		merged = in
	}
	if plant.Is(plant.ExpiredDropped) {
		merged = &version.Object{Context: merged.Context, Siblings: slices.DeleteFunc(slices.Clone(merged.Siblings), func(s version.Sibling) bool { return s.ExpiryMS != 0 && s.ExpiryMS <= k.now.Cluster.EarliestMS })}
	}
	if b.Conflict == hashring.LWW {
		merged = k.reduce(merged)
	}
	merged = k.forgetOld(merged)
	if unchanged(local, merged) {
		return seq, quorum.ReasonNone
	}
	return k.stageRecord(k.part(p), b.ID, key, hash, local, merged), quorum.ReasonNone
}

// checkCapacity returns why there is no capacity for in, or ReasonNone. Deletes may use the disk reserve (D3).
func (k *kernel) checkCapacity(in *version.Object) quorum.Reason {
	switch {
	case k.tooNew(in):
		return quorum.ReasonStarting
	case k.overlay.bytes > MaxOverlay:
		return quorum.ReasonOverloaded
	case k.lowSpace && !onlyTombstones(in):
		return quorum.ReasonNoSpace
	}
	return quorum.ReasonNone
}

func onlyTombstones(o *version.Object) bool {
	for i := range o.Siblings {
		if !o.Siblings[i].Tombstone {
			return false
		}
	}
	return true
}

// reduce applies last-write-wins and counts the dropped siblings.
func (k *kernel) reduce(o *version.Object) *version.Object {
	out, dropped := version.ReduceLWW(o)
	k.stats.LWWDropped += uint64(dropped)
	return out
}

// forgetOld returns o without the replaced writes whose window has ended (E16b).
func (k *kernel) forgetOld(o *version.Object) *version.Object {
	return o.Forget(k.now.Cluster.EarliestMS)
}

// unchanged reports whether merged has the version of local and remembers the same writes.
func unchanged(local, merged *version.Object) bool {
	return version.Same(local, merged) && slices.Equal(local.Replaced, merged.Replaced)
}
