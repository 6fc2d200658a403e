package core

import (
	"time"

	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/quorum/strong"
)

// The replica decides when a key expires (3.8, quorum/strong/expiry.go). The shard routes reads to it and paces
// its sweeps.

// asksExpiry reports whether the request needs hashring.FeatureExpiry in a strong bucket.
func (r *Request) asksExpiry() bool {
	return r.Op == OpExpire || r.TTL != 0 && r.TTL != Forever || r.Restore.expiryMS() != 0
}

// mayBeOverdue reports whether a read that bypassed the primary must go there after all, because only the
// primary can expire the value (Y3). The clock decides who answers, not what.
func (o *strongOp) mayBeOverdue(r *strong.Reply) bool {
	return (o.level == LevelReplica || o.level == LevelQuorum) && r.Value.Overdue(o.c.now.ClusterMS) && !plant.Is(plant.StrongOverdueServed)
}

// Remaining returns StrongReply.TTL for a value that was read at cluster time nowMS.
func Remaining(v *strong.Value, nowMS int64) time.Duration {
	if v.Expiry() == 0 {
		return 0
	}
	return time.Duration(min(max(v.ExpiryMS-nowMS, 1), Forever.Milliseconds())) * time.Millisecond
}

// maxSweeps limits a shard's sweep slices in progress, so that keys which expire together in all partitions
// leave room for clients.
const maxSweeps = 4

// sweeps holds the slices that the replicas have asked for.
type sweeps struct {
	running int
	waiting fifo[sweepSlice] // one for each partition and epoch at most
}

type sweepSlice struct {
	sp   *strongPart
	load strong.Load
}

// startSweeps loads the waiting slices that fit.
func (c *strongDriver) startSweeps() {
	for s := &c.sweeps; s.running < maxSweeps && s.waiting.len() > 0; {
		next := s.waiting.pop()
		s.running++
		c.loadSlice(next.sp, &next.load)
	}
}
