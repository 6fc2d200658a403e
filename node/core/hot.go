package core

import (
	"bytes"
	"time"

	"github.com/quoratedb/quorate/internal/topk"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// Hot keys. A shard counts the requests of this node's clients by key. A key above the threshold is hot
// until its rate has halved, and the mechanisms that relieve it ask relievable. Forwarded requests are not
// counted, so the rates of all nodes add up to those of the cluster.

const (
	// hotSketchSize finds every key with more than a 32nd of a shard's requests.
	hotSketchSize = 32
	// defaultHotRate is about the rate at which requests for one key begin to overlap.
	defaultHotRate = 200
	// cooledFor is how many seconds a key stays listed after it has cooled, so that operators see relief end.
	cooledFor = 30
)

// hotKey is a key that is hot now.
type hotKey struct {
	step.HotKey
	primaryUntil time.Duration // until then, no replica answers leader reads (hot_replicas.go)
	rounds       uint64        // counts rounds, to ask the replicas in turn
	cached       *cachedRead   // may be nil (hot_cache.go)
	writes       uint64        // grows with every write that passes this shard
}

type hotKeys struct {
	reads, writes, bytes *topk.Sketch // by key
	clients, buckets     *topk.Sketch
	lastBucket           string // spares most requests the hashing of their bucket's name
	lastBucketHash       uint64
	keys                 []*hotKey // at most twice hotSketchSize
	stats                step.HotStats
}

func newHotKeys() hotKeys {
	return hotKeys{reads: topk.New(hotSketchSize), writes: topk.New(hotSketchSize), bytes: topk.New(hotSketchSize),
		clients: topk.New(hotSketchSize), buckets: topk.New(hotSketchSize)}
}

// count records a local client's request when it is answered, since only then a read's size is known.
func (h *hotKeys) count(r *step.Request, reply *step.Reply) {
	if r.Client != nil {
		h.clients.Add(r.Client.Hash, r.Client.Host, nil, 1)
	}
	if reply.Code == protocol.Starting { // without a ring, the request may not have come to its key's shard
		return
	}
	h.countKey(r.Bucket, r, reply)
	for i := range r.Steps {
		var read step.StrongReply
		if s := reply.Strong; s != nil && i < len(s.Values) {
			read.Value = s.Values[i]
		}
		h.countKey(r.Bucket, &r.Steps[i], &step.Reply{Strong: &read})
	}
}

// countKey counts a request for one key, or a step of a batch.
func (h *hotKeys) countKey(bucket string, r *step.Request, reply *step.Reply) {
	sketch, size := h.writes, len(r.Value)
	switch {
	case r.Op == protocol.OpGet && reply.Strong != nil:
		sketch, size = h.reads, step.BytesOf(nil, reply.Strong.Value)
	case r.Op == protocol.OpGet:
		sketch, size = h.reads, reply.Object.Size()
	case !r.IsWrite(), r.Op == protocol.OpAtomic:
		return
	}
	hash := protocol.Hash(bucket, r.Key)
	sketch.Add(hash, bucket, r.Key, 1)
	h.bytes.Add(hash, bucket, r.Key, float64(len(r.Key)+size))
	if bucket != h.lastBucket {
		h.lastBucket, h.lastBucketHash = bucket, protocol.Hash(bucket, nil)
	}
	h.buckets.Add(h.lastBucketHash, bucket, nil, 1)
	for _, key := range h.keys {
		if key.Hash == hash {
			key.classify(r)
		}
	}
}

// classify counts the kinds of request for which an operator could get more relief.
func (key *hotKey) classify(r *step.Request) {
	switch {
	case r.Op == protocol.OpIncrement:
		key.Increments++
	case r.Op == protocol.OpGet && (r.R == 1 || r.Level == protocol.LevelReplica || r.Level == protocol.LevelStale):
		key.AnyReplica++
	}
}

// tick decays the rates and decides which keys are hot. A key becomes hot by the lower bound of its rate
// and stays hot by the same bound, so that a uniform load never has hot keys.
func (h *hotKeys) tick(threshold float64) {
	h.reads.Decay()
	h.writes.Decay()
	h.bytes.Decay()
	h.clients.Decay()
	h.buckets.Decay()
	s := &h.stats
	s.Reads, s.Writes, s.Bytes, s.Keys = h.reads.Summary(), h.writes.Summary(), h.bytes.Summary(), nil
	s.Clients, s.Buckets, s.Busiest = h.clients.Summary(), h.buckets.Summary(), 0
	before := h.keys
	h.keys = nil
	for _, items := range [][]topk.Item{s.Reads.Items, s.Writes.Items} {
		for _, it := range items {
			rate, key := it.Least(), findHot(before, it.Group, it.Name)
			s.Busiest = max(s.Busiest, rate)
			switch {
			case findHot(h.keys, it.Group, it.Name) != nil:
			case key != nil && rate >= threshold/2:
				h.keys = append(h.keys, key)
			case rate >= threshold:
				h.keys = append(h.keys, &hotKey{HotKey: step.HotKey{Bucket: it.Group, Key: it.Name, Hash: it.Hash}})
				s.Heated++
			}
		}
	}
	s.Cooled = s.Heated - uint64(len(h.keys))
	s.Recent = h.recent(before)
	for _, key := range h.keys {
		key.Seconds++
		key.AnyReplica /= 2
		key.Increments /= 2
		for i := range key.Relieved {
			key.Relieved[i] /= 2
		}
		s.Keys = append(s.Keys, key.HotKey)
	}
}

// recent returns the next HotStats.Recent, given the keys that were hot before this tick.
func (h *hotKeys) recent(before []*hotKey) (out []step.HotKey) {
	add := func(key *step.HotKey, seconds int) {
		if seconds <= cooledFor && len(out) < hotSketchSize && findHot(h.keys, key.Bucket, key.Key) == nil {
			out = append(out, step.HotKey{Bucket: key.Bucket, Key: key.Key, Hash: key.Hash, Seconds: seconds})
		}
	}
	for _, key := range before {
		add(&key.HotKey, 1)
	}
	for i := range h.stats.Recent {
		add(&h.stats.Recent[i], h.stats.Recent[i].Seconds+1)
	}
	return out
}

func findHot(keys []*hotKey, bucket string, key []byte) *hotKey {
	for _, h := range keys {
		if bytes.Equal(h.Key, key) && h.Bucket == bucket {
			return h
		}
	}
	return nil
}

// relievable returns the request's key if it is hot and relief is on, and nil otherwise.
func (k *kernel) relievable(r *step.Request) *hotKey {
	if k.cfg.Hot != step.HotRelieve {
		return nil
	}
	return findHot(k.hot.keys, r.Bucket, r.Key)
}

// relieved records that a mechanism has handled n requests. key is nil if the key is not hot at this shard.
func (k *kernel) relieved(key *hotKey, by step.Relief, n int) {
	k.hot.stats.Relieved[by] += uint64(n)
	if key != nil {
		key.Relieved[by] += float64(n)
	}
}
