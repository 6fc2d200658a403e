package strongdriver

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/core/internal/fifo"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// mayBeOverdue reports whether a read that bypassed the primary must go there after all, because only the
// primary can expire the value (Y3). The clock decides who answers, not what.
func (o *clientOp) mayBeOverdue(r *strong.Reply) bool {
	bypassed := o.level == protocol.LevelReplica || o.level == protocol.LevelQuorum
	return bypassed && r.Value.Overdue(o.c.Now().Cluster.LatestMS) && !plant.Is(plant.StrongOverdueServed)
}

const (
	// MaxSweeps limits a shard's sweep slices, so that keys which expire together in all partitions leave room for
	// clients. A slice counts until its expiries are applied, because most of its cost is at the members.
	MaxSweeps = 4
	// SweepTurn is how long a loaded slice counts at most, so that partitions without a majority do not stop the
	// others.
	SweepTurn = 500 * time.Millisecond
)

// sweeps holds the slices that the replicas have asked for.
type sweeps struct {
	waiting  fifo.Queue[waitingLoad] // one for each partition and epoch at most
	loading  int
	applying []loadedSweep
}

// waitingLoad is a replica's load that waits for its turn.
type waitingLoad struct {
	sp   *partition
	load strong.Load
}

type loadedSweep struct {
	sp *partition
	at time.Duration
}

// startSweeps loads the waiting slices that fit. It needs no timer, since heartbeats step every primary.
func (c *Driver) startSweeps() {
	s := &c.sweeps
	s.applying = slices.DeleteFunc(s.applying, func(l loadedSweep) bool {
		return !l.sp.replica.Expiring() || c.Mono() >= l.at+SweepTurn
	})
	for s.loading+len(s.applying) < MaxSweeps && s.waiting.Len() > 0 {
		next := s.waiting.Pop()
		s.loading++
		c.loadSlice(next.sp, &next.load)
	}
}
