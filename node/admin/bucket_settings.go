package admin

import (
	"cmp"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/gate/validate"
	"github.com/quoratedb/quorate/protocol"
)

// This file checks a bucket's settings as far as that is possible without the Raft leader. Where several checks are
// joined with cmp.Or, the first error is the one that is reported.

// newBucket returns the bucket that the settings ask for, with defaults for the rest. replicas is the length of the
// cluster's replica lists.
func newBucket(settings *protocol.BucketSettings, replicas int) (*hashring.Bucket, error) {
	if settings.Name == nil {
		return nil, refuse(protocol.InvalidArgument, "name is missing")
	}
	if fault := validate.BucketName(*settings.Name); fault != nil {
		return nil, fault
	}
	mode := hashring.Mode(valueOr(settings.Mode, protocol.ModeEventual))
	bucket := &hashring.Bucket{
		Name:     *settings.Name,
		Mode:     mode,
		Conflict: hashring.Conflict(valueOr(settings.Conflict, protocol.ConflictSiblings)),
		N:        valueOr(settings.N, replicas),
		R:        valueOr(settings.R, 0),
		W:        valueOr(settings.W, 0),
		Sloppy:   valueOr(settings.Sloppy, mode == hashring.Eventual),
		TTL:      valueOr(milliseconds(settings.TTLMS), 0),
		Cache:    valueOr(milliseconds(settings.CacheMS), 0),
		Tags:     valueOr(settings.Tags, false),
		Restore:  hashring.Restore(valueOr(settings.Restore, protocol.BucketRestore{})),
	}
	var err error
	switch mode {
	case hashring.Eventual:
		err = checkNewEventual(bucket, replicas)
	case hashring.Strong:
		err = cmp.Or(checkNewStrong(bucket, replicas), checkStrongSettings(settings))
	default:
		err = refuse(protocol.InvalidArgument, "mode must be eventual or strong")
	}
	err = cmp.Or(err, checkCommonSettings(settings))
	if err != nil {
		return nil, err
	}
	return bucket, nil
}

func checkNewEventual(bucket *hashring.Bucket, replicas int) error {
	if err := checkConflict(bucket.Conflict); err != nil {
		return err
	}
	if bucket.Tags {
		return refuse(protocol.NotSupported, "only strong buckets can have tags")
	}
	return checkQuorums(bucket.N, bucket.R, bucket.W, replicas)
}

// checkNewStrong checks what is fixed when a strong bucket is created. It always uses the whole replica list.
func checkNewStrong(bucket *hashring.Bucket, replicas int) error {
	switch {
	case bucket.N < 1:
		return refuse(protocol.InvalidArgument, "n must be at least 1")
	case bucket.N != replicas:
		return refuse(protocol.NotSupported,
			"strong buckets use the whole replica list: n is %d in this cluster, %d is not supported", replicas, bucket.N)
	case bucket.Conflict == hashring.LWW:
		return refuse(protocol.InvalidArgument, "conflict lww is for eventual buckets: a strong bucket has no concurrent values")
	}
	return checkConflict(bucket.Conflict)
}

// newUpdate returns the command that gives an existing bucket the settings.
func newUpdate(settings *protocol.BucketSettings, bucket *hashring.Bucket, ring *hashring.Ring) (*hashring.UpdateBucket, error) {
	n := valueOr(settings.N, bucket.N)
	r := valueOr(settings.R, bucket.R)
	w := valueOr(settings.W, bucket.W)
	err := cmp.Or(
		checkChangeable(settings),
		checkChangeForMode(settings, bucket.Mode, ring),
		checkQuorums(n, r, w, ring.Replicas),
		checkCommonSettings(settings),
	)
	if err != nil {
		return nil, err
	}
	return &hashring.UpdateBucket{
		Name:    bucket.Name,
		N:       settings.N,
		R:       settings.R,
		W:       settings.W,
		Sloppy:  settings.Sloppy,
		TTL:     milliseconds(settings.TTLMS),
		Cache:   milliseconds(settings.CacheMS),
		Restore: (*hashring.Restore)(settings.Restore),
	}, nil
}

// checkChangeable rejects settings that are fixed at creation, and a change of nothing.
func checkChangeable(settings *protocol.BucketSettings) error {
	changesQuorums := settings.N != nil || settings.R != nil || settings.W != nil || settings.Sloppy != nil
	changesOthers := settings.TTLMS != nil || settings.CacheMS != nil || settings.Restore != nil || settings.Limits != nil
	switch {
	case settings.Mode != nil:
		return refuse(protocol.NotSupported, "mode is fixed at creation")
	case settings.Conflict != nil:
		return refuse(protocol.NotSupported, "conflict is fixed at creation")
	case settings.Tags != nil:
		return refuse(protocol.NotSupported, "tags is fixed at creation")
	case settings.Name != nil:
		return refuse(protocol.NotSupported, "a bucket cannot be renamed")
	case !changesQuorums && !changesOthers:
		return refuse(protocol.InvalidArgument, "nothing to change: specify n, r, w, sloppy, ttl_ms or cache_ms")
	}
	return nil
}

func checkChangeForMode(settings *protocol.BucketSettings, mode hashring.Mode, ring *hashring.Ring) error {
	if mode == hashring.Strong {
		if err := checkStrongSettings(settings); err != nil {
			return err
		}
	}
	switch {
	case settings.N == nil:
		return nil
	case mode == hashring.Strong:
		return refuse(protocol.NotSupported, `strong buckets use the whole replica list; "quorate ring replicas" changes its length`)
	case !ring.HasRing():
		return errNoCluster()
	}
	return nil
}

// checkStrongSettings rejects settings that do not apply to strong buckets. It accepts the values that a strong
// bucket shows for them, so that its description can be sent back as it is.
func checkStrongSettings(settings *protocol.BucketSettings) error {
	switch {
	case valueOr(settings.R, 0) != 0, valueOr(settings.W, 0) != 0:
		return refuse(protocol.InvalidArgument, "a strong bucket has no r or w: a write needs a majority of the replica list")
	case valueOr(settings.Sloppy, false):
		return refuse(protocol.InvalidArgument, "a strong bucket cannot be sloppy")
	case valueOr(settings.CacheMS, 0) != 0:
		return refuse(protocol.NotSupported, "reads of a strong bucket are never cached: cache_ms is not supported")
	}
	return nil
}

func checkConflict(conflict hashring.Conflict) error {
	if conflict != hashring.Siblings && conflict != hashring.LWW {
		return refuse(protocol.InvalidArgument, "conflict must be siblings or lww")
	}
	return nil
}

func checkQuorums(n, r, w, replicas int) error {
	switch {
	case n < 1:
		return refuse(protocol.InvalidArgument, "n must be at least 1")
	case n > replicas:
		return refuse(protocol.QuorumImpossible, "n is %d, but the cluster keeps at most %d replicas", n, replicas)
	}
	return cmp.Or(checkQuorum("r", r, n), checkQuorum("w", w, n))
}

func checkQuorum(name string, need, n int) error {
	switch {
	case need < 0:
		return refuse(protocol.InvalidArgument, "%s must be a number of replicas, or 0 for a majority", name)
	case need > n:
		return refuse(protocol.QuorumImpossible, "%s is %d, but the bucket has n=%d", name, need, n)
	}
	return nil
}

// checkCommonSettings checks the settings whose range does not depend on the bucket.
func checkCommonSettings(settings *protocol.BucketSettings) error {
	if settings.Limits != nil {
		return refuse(protocol.NotSupported, "limits is reserved and not supported yet")
	}
	if err := checkTTL(valueOr(settings.TTLMS, 0)); err != nil {
		return err
	}
	cacheMS := valueOr(settings.CacheMS, 0)
	maxCacheMS := hashring.MaxCache.Milliseconds()
	if cacheMS < 0 || cacheMS > maxCacheMS {
		return refuse(protocol.InvalidArgument, "cache_ms must be between 1 and %d, or 0 for no cache", maxCacheMS)
	}
	return nil
}

// checkTTL checks the ttl_ms of a bucket or a token.
func checkTTL(ms int64) error {
	if ms < 0 || ms > validate.MaxTTL.Milliseconds() {
		return refuse(protocol.InvalidArgument, "ttl_ms must be between 1 ms and 100 years, or 0 for no expiry")
	}
	return nil
}

// valueOr returns an optional member of a request, or the fallback if it is absent.
func valueOr[T any](member *T, fallback T) T {
	if member == nil {
		return fallback
	}
	return *member
}

// milliseconds converts an optional member to a duration, which is nil if the member is absent.
func milliseconds(ms *int64) *time.Duration {
	if ms == nil {
		return nil
	}
	return new(time.Duration(*ms) * time.Millisecond)
}
