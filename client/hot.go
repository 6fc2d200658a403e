package client

import (
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/protocol"
)

// hotFor is how long a key counts as hot after a node last said so.
const hotFor = 2 * time.Second

// hotKeys remembers the strong keys whose leader reads the nodes have asked to be spread over the replicas.
// Keys that collide evict each other. A wrong answer only costs a hop, since any node serves any read.
type hotKeys [64]struct {
	hash  atomic.Uint64
	until atomic.Int64 // by Client.clock
}

// note records that a response to q called its key hot.
func (h *hotKeys) note(q *protocol.Request, now int64) {
	hash := protocol.Hash(q.Bucket, q.Key)
	// Most responses change nothing, so that callers do not contend for the slot.
	if slot := &h[hash%uint64(len(h))]; slot.hash.Load() != hash || slot.until.Load() < now+int64(hotFor/2) {
		slot.hash.Store(hash)
		slot.until.Store(now + int64(hotFor))
	}
}

// spreads reports whether the next attempt of a call for the primary should go to any owner instead.
func (h *hotKeys) spreads(k *call, now int64) bool {
	if k.req.Op.Writes() || k.req.Consistency == protocol.LevelLease.String() || k.attempts > 0 {
		return false
	}
	hash := protocol.Hash(k.req.Bucket, k.req.Key)
	slot := &h[hash%uint64(len(h))]
	return slot.hash.Load() == hash && now < slot.until.Load()
}
