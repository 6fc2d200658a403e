package sharing

import (
	"cmp"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// In a bucket that allows it, a round's reply also answers later R=1 reads (H3). The reply is kept with its
// hotKey, and so is dropped when the key is cold.

// MaxCached limits the bytes of cached values, over all shards of a store.
const MaxCached = 16 << 20

// cacheBasis is the state in which a read began. Its reply is valid only in the same state.
type cacheBasis struct {
	began  time.Duration
	ring   uint64 // a new purge generation is a new ring version too
	writes uint64
}

type cachedRead struct {
	cacheBasis
	kind   readKind
	reply  step.Reply
	maxAge time.Duration
}

// Written drops the cached read, and keeps the rounds in progress from replacing it.
func (key *hotKey) Written() {
	key.cached = nil
	key.writes++
}

// cache keeps the result of a round, if the bucket and the budget allow it.
func (s *Sharer) cache(o *round, r *step.Reply) {
	key := o.kind.key
	bucket, ok := s.Ring().Bucket(o.req.Bucket)
	overtaken := o.basis.writes != key.writes && !plant.Is(plant.CacheFilledLate)
	if !ok || overtaken || !cacheable(bucket, o.kind, r) {
		return
	}
	key.cached = nil
	if s.cachedBytes()+r.Object.Size() > MaxCached/max(1, s.Config().Shards) {
		return
	}
	key.cached = &cachedRead{
		cacheBasis: o.basis,
		kind:       o.kind,
		reply:      *r,
		maxAge:     bucket.Cache,
	}
}

// expiresBetween reports whether one of o's values is live at only one of two times. Cluster time can go back, so
// either may be the earlier one.
func expiresBetween(o *version.Object, aMS, bMS int64) bool {
	if o == nil {
		return false
	}
	for i := range o.Siblings {
		if at := o.Siblings[i].ExpiryMS; min(aMS, bMS) < at && at <= max(aMS, bMS) {
			return true
		}
	}
	return false
}

// cacheable reports whether a read asked for one replica and was promised no freshness. A strict read is
// promised it even at R=1 if writes need all replicas.
func cacheable(b *hashring.Bucket, kind readKind, r *step.Reply) bool {
	oneReplica := kind.r == 1 || kind.r == 0 && b.R == 1
	sloppy := kind.sloppy == protocol.Yes || kind.sloppy == protocol.Unset && b.Sloppy
	w := cmp.Or(b.W, r.Receipt.N/2+1)
	mayBeStale := sloppy || w < r.Receipt.N
	return b.Cache > 0 && oneReplica && mayBeStale
}

func (s *Sharer) cachedBytes() (n int) {
	for _, key := range s.Hot.All() {
		if memo, ok := key.Memo().(*hotKey); ok && memo.cached != nil {
			n += memo.cached.reply.Object.Size()
		}
	}
	return n
}

// answerFromCache reports whether it has answered a read.
func (s *Sharer) answerFromCache(to kernel.Origin, kind readKind) bool {
	c := kind.key.cached
	if c == nil || c.kind != kind {
		return false
	}
	age := s.Mono() - c.began
	otherValuesLive := expiresBetween(c.reply.Object, c.reply.AtMS, s.Now().Cluster.EarliestMS)
	if age > c.maxAge || c.ring != s.Ring().Version || otherValuesLive {
		kind.key.cached = nil
		return false
	}
	r := c.reply
	r.Receipt.AgeMS = max(1, int((age+time.Millisecond-1)/time.Millisecond))
	s.Stats().Reads++
	s.Hot.Relieved(kind.key.HotKey, step.ReliefCache, 1)
	s.Answer(to, &r)
	return true
}
