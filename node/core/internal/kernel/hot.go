package kernel

import (
	"bytes"
	"slices"

	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/internal/topk"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

const (
	// HotSketchSize finds every key with more than a 32nd of a shard's requests.
	HotSketchSize = 32
	// cooledFor is how many seconds a key stays listed after it has cooled, so that operators see relief end.
	cooledFor = 30
)

// HotKeys counts the requests of this node's clients by key. A key above the threshold is hot
// until its rate has halved, and the mechanisms that relieve it ask Relievable. Forwarded requests are not
// counted, so the rates of all nodes add up to those of the cluster.
type HotKeys struct {
	cfg *step.Config

	reads, writes, bytes *topk.Sketch // by key
	clients, buckets     *topk.Sketch

	lastBucket     string // spares most requests the hashing of their bucket's name
	lastBucketHash uint64

	keys  []*HotKey // at most twice HotSketchSize
	stats step.HotStats
}

// HotKey is a key that is hot at this shard. A key that cools and heats up again gets a new one.
type HotKey struct {
	stats step.HotKey
	memo  Memo
}

// Memo is what a component remembers about a key for as long as that is hot.
type Memo interface {
	// Written is called for every write of the key that passes this shard.
	Written()
}

// Hash returns the hash of the bucket's name and the key.
func (key *HotKey) Hash() uint64 { return key.stats.Hash }

// Memo returns what SetMemo has attached, or nil.
func (key *HotKey) Memo() Memo { return key.memo }

// SetMemo attaches a memo to the key.
func (key *HotKey) SetMemo(m Memo) { key.memo = m }

func newHotKeys(cfg *step.Config) HotKeys {
	return HotKeys{
		cfg:     cfg,
		reads:   topk.New(HotSketchSize),
		writes:  topk.New(HotSketchSize),
		bytes:   topk.New(HotSketchSize),
		clients: topk.New(HotSketchSize),
		buckets: topk.New(HotSketchSize),
	}
}

// All returns the keys that are hot. The slice is read only.
func (h *HotKeys) All() []*HotKey { return h.keys }

// Relievable returns the request's key if it is hot and relief is on, and nil otherwise.
func (h *HotKeys) Relievable(r *step.Request) *HotKey {
	if h.cfg.Hot != step.HotRelieve {
		return nil
	}
	return findHot(h.keys, r.Bucket, r.Key)
}

// Relieved records that a mechanism has handled n requests. key is nil if the key is not hot at this shard.
func (h *HotKeys) Relieved(key *HotKey, by step.Relief, n int) {
	h.stats.Relieved[by] += uint64(n)
	if key != nil {
		key.stats.Relieved[by] += float64(n)
	}
}

// ReportLed records how many hot strong partitions this shard leads.
func (h *HotKeys) ReportLed(partitions int) { h.stats.Partitions = partitions }

// written tells the memos of a key, in any bucket, of a write.
func (h *HotKeys) written(name []byte) {
	for _, key := range h.keys {
		if key.memo != nil && bytes.Equal(key.stats.Key, name) && !plant.Is(plant.CacheOutlivesWrite) {
			key.memo.Written()
		}
	}
}

// countWriteRelief records what relieved a local client's write, here or at the store that coordinated it.
func (h *HotKeys) countWriteRelief(r *step.Request, reply *step.Reply) {
	switch {
	case reply.Shared:
		h.Relieved(h.Relievable(r), step.ReliefSharedWrites, 1)
	case reply.Code == protocol.HotKeyThrottled:
		h.Relieved(h.Relievable(r), step.ReliefThrottle, 1)
	}
}

// count records a local client's request when it is answered, since only then a read's size is known.
func (h *HotKeys) count(r *step.Request, reply *step.Reply) {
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
func (h *HotKeys) countKey(bucket string, r *step.Request, reply *step.Reply) {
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
		h.lastBucket = bucket
		h.lastBucketHash = protocol.Hash(bucket, nil)
	}
	h.buckets.Add(h.lastBucketHash, bucket, nil, 1)
	for _, key := range h.keys {
		if key.stats.Hash == hash {
			key.classify(r)
		}
	}
}

// classify counts the kinds of request for which an operator could get more relief.
func (key *HotKey) classify(r *step.Request) {
	anyReplica := r.R == 1 || r.Level == protocol.LevelReplica || r.Level == protocol.LevelStale
	switch {
	case r.Op == protocol.OpIncrement:
		key.stats.Increments++
	case r.Op == protocol.OpGet && anyReplica:
		key.stats.AnyReplica++
	}
}

// tick decays the rates and decides which keys are hot.
func (h *HotKeys) tick(threshold float64) {
	for _, sketch := range []*topk.Sketch{h.reads, h.writes, h.bytes, h.clients, h.buckets} {
		sketch.Decay()
	}
	s := &h.stats
	s.Reads = h.reads.Summary()
	s.Writes = h.writes.Summary()
	s.Bytes = h.bytes.Summary()
	s.Clients = h.clients.Summary()
	s.Buckets = h.buckets.Summary()

	before := h.keys
	h.keys = nil
	s.Busiest = 0
	h.keepHot(s.Reads.Items, before, threshold)
	h.keepHot(s.Writes.Items, before, threshold)
	s.Cooled = s.Heated - uint64(len(h.keys))
	s.Recent = h.recent(before)

	s.Keys = slices.Grow([]step.HotKey(nil), len(h.keys))
	for _, key := range h.keys {
		key.age()
		s.Keys = append(s.Keys, key.stats)
	}
}

// keepHot adds the items that are hot to h.keys. A key becomes hot by the lower bound of its rate
// and stays hot by the same bound, so that a uniform load never has hot keys.
func (h *HotKeys) keepHot(items []topk.Item, before []*HotKey, threshold float64) {
	for _, item := range items {
		rate := item.Least()
		h.stats.Busiest = max(h.stats.Busiest, rate)
		wasHot := withHash(before, item.Hash)
		switch {
		case withHash(h.keys, item.Hash) != nil: // by its reads as well as its writes
		case wasHot != nil && rate >= threshold/2:
			h.keys = append(h.keys, wasHot)
		case rate >= threshold:
			h.keys = append(h.keys, &HotKey{stats: step.HotKey{Bucket: item.Group, Key: item.Name, Hash: item.Hash}})
			h.stats.Heated++
		}
	}
}

// age lets a second pass, in which the key's rates decay like those of the sketches.
func (key *HotKey) age() {
	s := &key.stats
	s.Seconds++
	s.AnyReplica /= 2
	s.Increments /= 2
	for i := range s.Relieved {
		s.Relieved[i] /= 2
	}
}

// recent returns the next HotStats.Recent, given the keys that were hot before this tick.
func (h *HotKeys) recent(before []*HotKey) (out []step.HotKey) {
	out = slices.Grow(out, len(h.stats.Recent))
	add := func(key *step.HotKey, seconds int) {
		if seconds <= cooledFor && len(out) < HotSketchSize && withHash(h.keys, key.Hash) == nil {
			out = append(out, step.HotKey{Bucket: key.Bucket, Key: key.Key, Hash: key.Hash, Seconds: seconds})
		}
	}
	for _, key := range before {
		add(&key.stats, 1)
	}
	for i := range h.stats.Recent {
		key := &h.stats.Recent[i]
		add(key, key.Seconds+1)
	}
	return out
}

// withHash tells keys apart as the sketches do. That is enough for counting, but not for serving a request.
func withHash(keys []*HotKey, hash uint64) *HotKey {
	for _, key := range keys {
		if key.stats.Hash == hash {
			return key
		}
	}
	return nil
}

func findHot(keys []*HotKey, bucket string, name []byte) *HotKey {
	for _, key := range keys {
		if bytes.Equal(key.stats.Key, name) && key.stats.Bucket == bucket {
			return key
		}
	}
	return nil
}
