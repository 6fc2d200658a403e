package kernel

import (
	"fmt"
	"slices"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/version"
)

// Merge joins an object into the local record, through the purge guard. Writes, hints, read repairs
// and exchanges all use it. Batch seq must be durable before the merge is acked.
func (r *Records) Merge(p uint32, b *hashring.Bucket, key []byte, hash uint64, in *version.Object) (seq uint64, why quorum.Reason) {
	return r.merge(p, b, key, hash, in, true)
}

// MergeUnguarded is Merge without the purge guard. Only fills may use it: what their source holds is not purged (E6b).
func (r *Records) MergeUnguarded(p uint32, b *hashring.Bucket, key []byte, hash uint64, in *version.Object) (uint64, quorum.Reason) {
	return r.merge(p, b, key, hash, in, plant.Is(plant.StreamGuarded))
}

func (r *Records) merge(p uint32, b *hashring.Bucket, key []byte, hash uint64, in *version.Object, guarded bool) (uint64, quorum.Reason) {
	if why := r.checkMerge(p, b, in); why != quorum.ReasonNone {
		return 0, why
	}
	local, seq, err := r.SummaryIf(p, b.ID, key, in.Replaces)
	if err != nil {
		return 0, quorum.ReasonCorrupt
	}
	if guarded {
		rest, why := r.guard(p, b, in, local)
		if why != quorum.ReasonNone || rest == nil {
			return seq, why
		}
		in = rest
	}
	return max(seq, r.join(p, b, key, hash, local, in)), quorum.ReasonNone
}

// AddUnguarded is MergeUnguarded for a key that FindAbsent has found absent. It looks nothing up.
func (r *Records) AddUnguarded(p uint32, b *hashring.Bucket, key []byte, hash uint64, in *version.Object) quorum.Reason {
	if plant.Is(plant.StreamGuarded) {
		_, why := r.Merge(p, b, key, hash, in)
		return why
	}
	why := r.checkMerge(p, b, in)
	if why == quorum.ReasonNone {
		r.join(p, b, key, hash, nil, in)
	}
	return why
}

// join stages the join of a key's record and an object, and returns the batch's seq, or 0 if that changes nothing.
func (r *Records) join(p uint32, b *hashring.Bucket, key []byte, hash uint64, local, in *version.Object) uint64 {
	k := r.k
	// A value that had expired at the last purge round becomes a tombstone, however late it arrives (E8).
	merged := antientropy.Expire(version.Join(local, in), k.ring.Purge(p).TimeMS)
	if plant.Is(plant.MergeReplaces) && in.MaxHLC() > local.MaxHLC() {
		merged = in
	}
	if plant.Is(plant.ExpiredDropped) {
		expired := func(s version.Sibling) bool { return s.ExpiryMS != 0 && s.ExpiryMS <= k.now.Cluster.EarliestMS }
		merged = &version.Object{Context: merged.Context, Siblings: slices.DeleteFunc(slices.Clone(merged.Siblings), expired)}
	}
	merged = r.ForgetOld(r.Resolve(b, merged))
	if unchanged(local, merged) {
		return 0
	}
	return r.Stage(k.Partition(p), b.ID, key, hash, local, merged)
}

// checkMerge returns why this store does not take an object as an owner, or ReasonNone.
func (r *Records) checkMerge(p uint32, b *hashring.Bucket, in *version.Object) quorum.Reason {
	k := r.k
	if k.RefusesAsStrong(b) {
		return quorum.ReasonNotOwner
	}
	if k.excluded {
		return quorum.ReasonSuspect // an ack would let other stores drop their copies
	}
	if _, owns := k.OwnRole(p, k.ring.N(b, p)); !owns {
		return quorum.ReasonNotOwner // planned before this store left; its data is being dropped (V10)
	}
	return k.checkCapacity(in)
}

// RefusesAsStrong reports whether b is a strong bucket, and counts that as a refusal. Such a bucket changes only
// through its log, so every path that is meant for eventual buckets must ask (S15).
func (k *Kernel) RefusesAsStrong(b *hashring.Bucket) bool {
	if b.Mode != hashring.Strong || plant.Is(plant.StrongTakesWrites) {
		return false
	}
	k.stats.Strong.Refused++
	return true
}

// CheckRoom returns why this store cannot coordinate a client's write now, or OK. A write that needs no space, such as
// a delete, may use the disk's reserve (D3).
func (k *Kernel) CheckRoom(needsSpace bool) (code protocol.Code, detail string) {
	switch {
	case k.batches.stagedBytes > k.cfg.StagedBytes:
		return protocol.Overloaded, fmt.Sprintf("%d bytes are waiting to be written to disk", k.batches.stagedBytes)
	case k.lowSpace && needsSpace:
		return protocol.InsufficientStorage, "this node's disk is below its reserve of free space"
	}
	return protocol.OK, ""
}

// checkCapacity returns why there is no capacity for in, or ReasonNone. Deletes may use the disk reserve (D3).
func (k *Kernel) checkCapacity(in *version.Object) quorum.Reason {
	switch {
	case k.OverlayFull():
		return quorum.ReasonOverloaded
	case k.lowSpace && !OnlyTombstones(in):
		return quorum.ReasonNoSpace
	}
	return quorum.ReasonNone
}

// Resolve applies a bucket's rule for conflicts: with last-write-wins it keeps one sibling, and counts the others.
func (r *Records) Resolve(b *hashring.Bucket, o *version.Object) *version.Object {
	if b.Conflict != hashring.LWW {
		return o
	}
	winner, dropped := version.ReduceLWW(o)
	r.k.stats.LWWDropped += uint64(dropped)
	return winner
}

// ForgetOld returns o without the replaced writes whose retry window has ended (E16b).
func (r *Records) ForgetOld(o *version.Object) *version.Object {
	return o.Forget(r.k.now.Cluster.EarliestMS)
}

// unchanged reports whether merged has the version of local and remembers the same writes.
func unchanged(local, merged *version.Object) bool {
	return version.Same(local, merged) && slices.Equal(local.Replaced, merged.Replaced)
}
