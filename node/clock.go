package node

import (
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core"
	"github.com/quoratedb/quorate/quorum/version"
)

// clusterClock is the cluster's time: the median of the clocks of the ring's members, as
// they show on peer connections (E8). It is kept as a distance from this process's
// monotonic clock, so that reading it costs an addition.
type clusterClock struct {
	aheadMS atomic.Int64  // 0: fewer than three clocks are known, the own one counts
	settled atomic.Bool   // since the start enough clocks were heard, or all that there are
	met     chan struct{} // holds one token while there may be news since the last look
}

func newClusterClock() *clusterClock { return &clusterClock{met: make(chan struct{}, 1)} }

func (c *clusterClock) meet() {
	select {
	case c.met <- struct{}{}:
	default:
	}
}

const (
	// enoughClocks: of two that differ nobody can tell which is right.
	enoughClocks = 3
	// clockWait is how long a node that starts waits for members that neither answer nor are
	// found down. What it wrote by a wrong clock would stay.
	clockWait = spaceEvery / 2
)

// beginning is from where a process counts its monotonic time: the whole second before now.
// What all nodes do every so often they do together then, as far as their clocks agree, and
// each is woken once for what comes from many.
func beginning(now time.Time) time.Time { return now.Add(-time.Duration(now.Nanosecond())) }

// now is the time as the core takes it: monotonic since the start, this machine's, and the
// cluster's.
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

// compareClocks takes the median anew, and tells whether the first ones are settled by it.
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
	if missing, waited := n.unmet(ring); ahead == 0 && len(missing) > 0 && waited < clockWait {
		return false
	}
	return n.clock.settled.CompareAndSwap(false, true)
}
