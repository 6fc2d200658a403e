package node

import (
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/clustertime"
	"github.com/quoratedb/quorate/node/step"
)

// clusterClock is the cluster time: the median of the members' clocks, as measured on peer connections (E8).
type clusterClock struct {
	bounds  atomic.Pointer[clustertime.Interval] // nil while too few clocks are known; the local clock applies then
	settled atomic.Bool                          // enough clocks, or all available ones, have been sampled
	met     chan struct{}                        // holds a token when the median should be recomputed
}

func newClusterClock() *clusterClock { return &clusterClock{met: make(chan struct{}, 1)} }

func (c *clusterClock) meet() {
	select {
	case c.met <- struct{}{}:
	default:
	}
}

// clockWait is how long a starting node waits for members that neither answer nor are known to be down. It waits
// because timestamps written with a wrong clock are permanent. Measuring a clock takes four round trips: TCP, TLS,
// hello and ping.
const clockWait = 2 * time.Second

// monotonicOrigin rounds now down to a whole second. Periodic work then lines up across nodes, as far as
// their clocks agree, and a node wakes once for messages from many peers.
func monotonicOrigin(now time.Time) time.Time { return now.Add(-time.Duration(now.Nanosecond())) }

// readClocks returns this machine's clocks.
func (n *Node) readClocks() clustertime.Reading {
	now := time.Now()
	return clustertime.Reading{Mono: now.Sub(n.began), Wall: time.Duration(now.UnixNano()) + n.testing.ClockOffset()}
}

// now returns the monotonic, local and cluster times for the core.
func (n *Node) now() step.Now {
	own := n.readClocks()
	now := step.Now{Mono: own.Mono, WallMS: own.Wall.Milliseconds(), RoundTrip: n.roundTrip()}
	if bounds := n.clock.bounds.Load(); bounds != nil {
		now.Cluster = bounds.At(own)
	} else {
		now.Cluster = clustertime.Alone(own.Wall)
	}
	if n.cfg.StrongLease > 0 {
		now.Boot = bootTime()
	}
	return now
}

// compareClocks recomputes the median. It returns true once, when the cluster time first settles.
func (n *Node) compareClocks() bool {
	ring := n.ring.Load()
	if ring == nil {
		return false
	}
	// Before the clocks are collected, so that one which is measured meanwhile counts as missing.
	missing, waited := n.unreached(ring)
	var peers []clustertime.Interval
	for i := range ring.Stores {
		st := &ring.Stores[i]
		clock, known := n.peers.Clock(st.SID)
		if known && st.State != hashring.StoreRetired {
			peers = append(peers, clock)
		}
	}
	bounds, enough := clustertime.Of(n.readClocks(), peers)
	if enough {
		n.clock.bounds.Store(&bounds)
	} else {
		n.clock.bounds.Store(nil)
	}
	mayHearMore := !enough && len(missing) > 0 && waited < clockWait
	if !ring.HasRing() || mayHearMore {
		return false
	}
	return n.clock.settled.CompareAndSwap(false, true)
}
