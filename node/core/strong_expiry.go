package core

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// mayBeOverdue reports whether a read that bypassed the primary must go there after all, because only the
// primary can expire the value (Y3). The clock decides who answers, not what.
func (o *strongOp) mayBeOverdue(r *strong.Reply) bool {
	bypassed := o.level == protocol.LevelReplica || o.level == protocol.LevelQuorum
	return bypassed && r.Value.Overdue(o.c.now.Cluster.LatestMS) && !plant.Is(plant.StrongOverdueServed)
}

const (
	// maxSweeps limits a shard's sweep slices, so that keys which expire together in all partitions leave room for
	// clients. A slice counts until its expiries are applied, because most of its cost is at the members.
	maxSweeps = 4
	// sweepTurn is how long a loaded slice counts at most, so that partitions without a majority do not stop the
	// others.
	sweepTurn = 500 * time.Millisecond
)

// sweeps holds the slices that the replicas have asked for.
type sweeps struct {
	waiting  fifo[sweepSlice] // one for each partition and epoch at most
	loading  int
	applying []loadedSweep
}

type sweepSlice struct {
	sp   *strongPart
	load strong.Load
}

type loadedSweep struct {
	sp *strongPart
	at time.Duration
}

// startSweeps loads the waiting slices that fit. It needs no timer, since heartbeats step every primary.
func (c *strongDriver) startSweeps() {
	s := &c.sweeps
	s.applying = slices.DeleteFunc(s.applying, func(l loadedSweep) bool { return !l.sp.r.Expiring() || c.now.Mono >= l.at+sweepTurn })
	for s.loading+len(s.applying) < maxSweeps && s.waiting.len() > 0 {
		next := s.waiting.pop()
		s.loading++
		c.loadSlice(next.sp, &next.load)
	}
}

// asksExpiry reports whether the request needs hashring.FeatureExpiry in a strong bucket.
func asksExpiry(r *step.Request) bool {
	return r.Op == protocol.OpExpire || r.TTL != 0 && r.TTL != step.Forever || restoredExpiryMS(r.Restore) != 0
}
