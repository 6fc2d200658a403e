package core

import (
	"bytes"
	"math"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// In a bucket that allows it, a round's reply also answers later R=1 reads (H3). The reply is kept in its
// HotKey, and so is dropped when the key is cold.

// maxCached limits the bytes of cached values, over all shards of a store.
const maxCached = 16 << 20

// cacheBasis is the state in which a read began. Its reply is valid only in the same state.
type cacheBasis struct {
	began  time.Duration
	ring   uint64 // a new purge generation is a new ring version too
	writes uint64
}

type cachedRead struct {
	cacheBasis
	kind     readKind
	reply    step.Reply
	maxAge   time.Duration
	expiryMS int64 // cluster time at which the first live sibling expires
}

func (s *readSharer) basisOf(key *hotKey) cacheBasis {
	return cacheBasis{s.now.Mono, s.ring.Version, key.writes}
}

// written drops the cached read of a key, in any bucket, and keeps the rounds in progress from replacing it.
func (h *hotKeys) written(key []byte) {
	for _, hot := range h.keys {
		if bytes.Equal(hot.Key, key) && !plant.Is(plant.CacheOutlivesWrite) {
			hot.cached = nil
			hot.writes++
		}
	}
}

// cache keeps the result of a round, if the bucket and the budget allow it.
func (s *readSharer) cache(o *readRound, r *step.Reply) {
	key := o.kind.key
	bucket, ok := s.ring.Bucket(key.Bucket)
	if !ok || !cacheable(bucket, o.kind, r) || o.basis.writes != key.writes && !plant.Is(plant.CacheFilledLate) {
		return
	}
	if key.cached = nil; s.hot.cachedBytes()+r.Object.Size() > maxCached/max(1, s.cfg.Shards) {
		return
	}
	c := &cachedRead{cacheBasis: o.basis, kind: o.kind, reply: *r, maxAge: bucket.Cache, expiryMS: math.MaxInt64}
	if r.Object != nil {
		for i := range r.Object.Siblings {
			if at := r.Object.Siblings[i].ExpiryMS; at > s.now.Cluster.EarliestMS {
				c.expiryMS = min(c.expiryMS, at)
			}
		}
	}
	key.cached = c
}

// cacheable reports whether a read asked for one replica and was promised no freshness. A strict read is
// promised it even at R=1 if writes need all replicas.
func cacheable(b *hashring.Bucket, kind readKind, r *step.Reply) bool {
	one := kind.r == 1 || kind.r == 0 && b.R == 1
	sloppy := kind.sloppy == protocol.Yes || kind.sloppy == protocol.Unset && b.Sloppy
	w := b.W
	if w == 0 {
		w = r.Receipt.N/2 + 1
	}
	return b.Cache > 0 && one && (sloppy || w < r.Receipt.N)
}

func (h *hotKeys) cachedBytes() (n int) {
	for _, key := range h.keys {
		if key.cached != nil {
			n += key.cached.reply.Object.Size()
		}
	}
	return n
}

// answerFromCache reports whether it has answered a read.
func (s *readSharer) answerFromCache(to origin, kind readKind) bool {
	c := kind.key.cached
	if c == nil || c.kind != kind {
		return false
	}
	age := s.now.Mono - c.began
	if age > c.maxAge || c.ring != s.ring.Version || s.now.Cluster.EarliestMS >= c.expiryMS {
		kind.key.cached = nil
		return false
	}
	r := c.reply
	r.Receipt.AgeMS = max(1, int((age+time.Millisecond-1)/time.Millisecond))
	s.stats.Reads++
	s.relieved(kind.key, step.ReliefCache, 1)
	s.answer(to, &r)
	return true
}
