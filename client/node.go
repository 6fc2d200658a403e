package client

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"time"
)

const (
	// latencyFloor is the latency assumed for an unused node. It is low so that the node is tried again.
	latencyFloor = 50 * time.Microsecond
	// latencyHalfLife is the half-life of a latency estimate without new samples.
	latencyHalfLife = 250 * time.Millisecond
	// minProbeDelay and maxProbeDelay bound the delay before a failed node is probed. A restart takes
	// about a second.
	minProbeDelay = 100 * time.Millisecond
	maxProbeDelay = 5 * time.Second
	// maxBusy bounds how long an overloaded node is avoided.
	maxBusy = time.Second
	// probeTimeout is short because a slower node is not worth using.
	probeTimeout = time.Second
)

// node is a target with the health and load that this client has observed.
type node struct {
	target
	inZone   bool // it lies in Config.Zone, and that is set
	inFlight atomic.Int64
	latency  atomic.Int64  // moving average in nanoseconds
	renewed  atomic.Int64  // time of the last sample, on the client's clock
	until    atomic.Int64  // avoid the node until this time, on the client's clock
	probing  atomic.Bool   // down and being probed
	gone     atomic.Bool   // no longer in the ring
	known    atomic.Uint64 // newest ring version it has reported
	told     atomic.Uint64 // newest ring version sent to it
}

// clock returns monotonic nanoseconds since New.
func (c *Client) clock() int64 { return int64(time.Since(c.began)) }

// usable reports whether the node should receive requests.
func (n *node) usable(now int64) bool { return !n.probing.Load() && n.until.Load() <= now }

// seen adds a latency sample, with weight 1/4 if it is above the average and 1/8 otherwise. A node thus
// loses traffic faster than it regains it, but one slow response does not divert the load.
func (n *node) seen(now int64, d time.Duration) {
	old := n.load(now)
	if d > old {
		d = old + (d-old)/4
	} else {
		d = old - (old-d)/8
	}
	n.latency.Store(int64(d))
	n.renewed.Store(now)
}

// load returns the average latency, decayed by the age of the last sample.
func (n *node) load(now int64) time.Duration {
	age := (now - n.renewed.Load()) / int64(latencyHalfLife)
	return time.Duration(n.latency.Load() >> min(max(age, 0), 62))
}

// cost estimates the latency of one more request to the node.
func (n *node) cost(now int64) int64 {
	return (n.inFlight.Load() + 1) * int64(max(n.load(now), latencyFloor))
}

// avoid keeps requests away from the node for d, up to maxBusy.
func (n *node) avoid(now int64, d time.Duration) {
	n.until.Store(now + int64(min(d, maxBusy)))
}

// failed marks a node down until a probe finds it ready.
func (c *Client) failed(n *node) {
	if c.cfg.Failover != nil { // it sends no probes; see noteAttempt
		return
	}
	if n.gone.Load() || n.probing.Swap(true) {
		return
	}
	c.stats.downs.Add(1)
	if !c.spawn(func() { c.probe(n) }) {
		n.probing.Store(false)
	}
}

// probe polls a node with exponential backoff until it is ready, it leaves the ring, or the client is
// closed.
func (c *Client) probe(n *node) {
	defer n.probing.Store(false)
	for wait := minProbeDelay; !n.gone.Load(); wait = min(2*wait, maxProbeDelay) {
		if !c.pause(c.ctx, jitter(wait)) {
			return
		}
		ctx, cancel := context.WithTimeout(c.ctx, c.trips.longest().Stretch(probeTimeout, fetchTrips))
		err := c.link.probe(ctx, &n.target)
		cancel()
		if err == nil {
			return
		}
	}
}

// pause waits for d. It returns false if ctx ends or the client is closed.
func (c *Client) pause(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil && c.ctx.Err() == nil
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
	case <-c.ctx.Done():
	}
	return false
}

// jitter returns a random duration in [d/2, d], so that clients do not retry in step.
func jitter(d time.Duration) time.Duration { return d/2 + rand.N(d/2+1) }
