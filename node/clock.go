package node

import (
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core"
	"github.com/quoratedb/quorate/quorum/version"
)

// clusterClock is the cluster time: the median of the members' clocks, as sampled on peer connections
// (E8). It is stored as an offset from the monotonic clock, so reading it costs one addition.
type clusterClock struct {
	aheadMS atomic.Int64  // 0 while fewer than three clocks are known; the local clock applies then
	settled atomic.Bool   // enough clocks, or all available ones, have been sampled
	met     chan struct{} // holds a token when the median should be recomputed
}

func newClusterClock() *clusterClock { return &clusterClock{met: make(chan struct{}, 1)} }

func (c *clusterClock) meet() {
	select {
	case c.met <- struct{}{}:
	default:
	}
}

const (
	// enoughClocks is the fewest clocks that can outvote a wrong one.
	enoughClocks = 3
	// clockWait is how long a starting node waits for members that neither answer nor are known to be
	// down. It waits because timestamps written with a wrong clock are permanent.
	clockWait = spaceEvery / 2
)

// monotonicOrigin rounds now down to a whole second. Periodic work then lines up across nodes, as far as
// their clocks agree, and a node wakes once for messages from many peers.
func monotonicOrigin(now time.Time) time.Time { return now.Add(-time.Duration(now.Nanosecond())) }

// now returns the monotonic, local and cluster times for the core.
func (n *Node) now() core.Now {
	now := core.Now{Mono: time.Since(n.began), WallMS: time.Now().UnixMilli() + n.testing.clockMS.Load()}
	if ahead := n.clock.aheadMS.Load(); ahead != 0 {
		now.ClusterMS = ahead + now.Mono.Milliseconds()
	} else {
		now.ClusterMS = now.WallMS
	}
	if n.cfg.StrongLease > 0 {
		now.Boot = bootTime()
	}
	return now
}

// compareClocks recomputes the median. It returns true once, when the cluster time first settles.
func (n *Node) compareClocks() bool {
	ring, now := n.ring.Load(), n.now()
	if ring == nil {
		return false
	}
	clocks := []int64{now.WallMS}
	for i := range ring.Stores {
		st := &ring.Stores[i]
		if ms, known := n.peers.ClockMS(st.SID); known && st.State != hashring.StoreRetired {
			clocks = append(clocks, ms)
		}
	}
	ahead := int64(0)
	if len(clocks) >= enoughClocks {
		ahead = version.Median(clocks) - now.Mono.Milliseconds()
	}
	n.clock.aheadMS.Store(ahead)
	if n.clock.settled.Load() || !ring.HasRing() {
		return false
	}
	if missing, waited := n.unreached(ring); ahead == 0 && len(missing) > 0 && waited < clockWait {
		return false
	}
	return n.clock.settled.CompareAndSwap(false, true)
}
