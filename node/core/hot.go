package core

import (
	"bytes"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/topk"
)

// Hot keys. A shard counts the requests of this node's clients by key. A key above the threshold is hot
// until its rate has halved, and the mechanisms that relieve it ask relievable. Forwarded requests are not
// counted, so the rates of all nodes add up to those of the cluster.

// HotMode says what a shard does about hot keys.
type HotMode uint8

const (
	HotRelieve HotMode = iota // detect and relieve them
	HotWatch                  // only detect them
	HotOff                    // neither
)

const (
	// hotSketchSize finds every key with more than a 32nd of a shard's requests.
	hotSketchSize = 32
	// defaultHotRate is about the rate at which requests for one key begin to overlap.
	defaultHotRate = 200
)

// Relief is a mechanism that takes load off a hot key.
type Relief uint8

const (
	ReliefSharedReads  Relief = iota // reads shared one round
	ReliefReplicaReads               // validated replicas answered leader reads
	ReliefCache                      // reads were answered from memory
	ReliefSharedWrites               // writes shared one sync and one message
	ReliefThrottle                   // writes were refused with hot_key_throttled
	ReliefCount
)

func (r Relief) String() string {
	return [...]string{"shared_reads", "replica_reads", "cache", "shared_writes", "throttled"}[r]
}

// HotKey is a key that is hot at this shard.
type HotKey struct {
	Bucket string
	Key    []byte
	Hash   uint64
	// Relieved is the requests per second that each mechanism has handled, averaged like the key's rate.
	Relieved [ReliefCount]float64

	primaryUntil time.Duration // until then, no replica answers leader reads (hot_replicas.go)
	rounds       uint64        // counts rounds, to ask the replicas in turn
	cached       *cachedRead   // may be nil (hot_cache.go)
	writes       uint64        // grows with every write that passes this shard
}

// HotStats is what a shard knows about hot keys, as of its last tick. The summaries hold rates per second.
// Its slices are shared and read only.
type HotStats struct {
	Reads, Writes, Bytes topk.Summary
	Keys                 []HotKey
	Heated, Cooled       uint64              // how often a key became hot, and cold again
	Relieved             [ReliefCount]uint64 // requests, since the process started
}

type hotKeys struct {
	reads, writes, bytes *topk.Sketch
	keys                 []*HotKey // at most twice hotSketchSize
	stats                HotStats
}

func newHotKeys() hotKeys {
	return hotKeys{reads: topk.New(hotSketchSize), writes: topk.New(hotSketchSize), bytes: topk.New(hotSketchSize)}
}

// count records a local client's request when it is answered, since only then a read's size is known.
func (h *hotKeys) count(r *Request, reply *Reply) {
	sketch, size := h.writes, len(r.Value)
	switch {
	case r.Op == OpGet && reply.Strong != nil:
		sketch, size = h.reads, bytesOf(nil, reply.Strong.Value)
	case r.Op == OpGet:
		sketch, size = h.reads, reply.Object.Size()
	case !r.isWrite():
		return
	}
	hash := hashring.Hash(r.Bucket, r.Key)
	sketch.Add(hash, r.Bucket, r.Key, 1)
	h.bytes.Add(hash, r.Bucket, r.Key, float64(len(r.Key)+size))
}

// tick decays the rates and decides which keys are hot. A key becomes hot by the lower bound of its rate
// and stays hot by the same bound, so that a uniform load never has hot keys.
func (h *hotKeys) tick(threshold float64) {
	h.reads.Decay()
	h.writes.Decay()
	h.bytes.Decay()
	s := &h.stats
	s.Reads, s.Writes, s.Bytes, s.Keys = h.reads.Summary(), h.writes.Summary(), h.bytes.Summary(), nil
	before := h.keys
	h.keys = nil
	for _, items := range [][]topk.Item{s.Reads.Items, s.Writes.Items} {
		for _, it := range items {
			rate, key := it.Count-it.Error, findHot(before, it.Group, it.Name)
			switch {
			case findHot(h.keys, it.Group, it.Name) != nil:
			case key != nil && rate >= threshold/2:
				h.keys = append(h.keys, key)
			case rate >= threshold:
				h.keys = append(h.keys, &HotKey{Bucket: it.Group, Key: it.Name, Hash: it.Hash})
				s.Heated++
			}
		}
	}
	s.Cooled = s.Heated - uint64(len(h.keys))
	for _, key := range h.keys {
		for i := range key.Relieved {
			key.Relieved[i] /= 2
		}
		s.Keys = append(s.Keys, *key)
	}
}

func findHot(keys []*HotKey, bucket string, key []byte) *HotKey {
	for _, h := range keys {
		if bytes.Equal(h.Key, key) && h.Bucket == bucket {
			return h
		}
	}
	return nil
}

// relievable returns the request's key if it is hot and relief is on, and nil otherwise.
func (k *kernel) relievable(r *Request) *HotKey {
	if k.cfg.Hot != HotRelieve {
		return nil
	}
	return findHot(k.hot.keys, r.Bucket, r.Key)
}

// relieved records that a mechanism has handled n requests. key is nil if the key is not hot at this shard.
func (k *kernel) relieved(key *HotKey, by Relief, n int) {
	k.hot.stats.Relieved[by] += uint64(n)
	if key != nil {
		key.Relieved[by] += float64(n)
	}
}
