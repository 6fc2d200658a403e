package sim

import (
	"time"

	"github.com/quoratedb/quorate/quorum/version"
)

// This file models the cluster time that each node measures on its connections (node/clock.go), and checks
// that values expire on time as long as most clocks are accurate (E8).

const (
	// clockEvery is how often a node samples its peers' clocks.
	clockEvery = 2 * time.Second
	// clockRight is the largest error of a clock that counts as accurate.
	clockRight = 500 * time.Millisecond
	// expirySlack is how early or late a value may expire: one clock error each for the write and the
	// read, plus the latency of the reply.
	expirySlack = 2*clockRight + time.Second
)

// farClock is the last sample of a peer's clock, as an offset from the local monotonic clock.
type farClock struct {
	known   bool
	at      time.Duration
	aheadMS int64
}

// clusterMS returns the median of the clocks that n knows, or its own if it knows fewer than three.
func (n *node) clusterMS() int64 {
	w := n.w
	mono, truth := n.clock.mono(w.now).Milliseconds(), epochMS+w.now.Milliseconds()
	var buf [8]int64
	clocks, right := append(buf[:0], n.wall()), 0
	for i, o := range w.nodes {
		f := &n.far[i]
		if o != n && (!f.known || w.now-f.at >= clockEvery) && o.running() && w.passes(o, n) {
			*f = farClock{true, w.now, o.wall() - mono}
		}
		if f.known {
			clocks = append(clocks, f.aheadMS+mono)
		}
	}
	if len(clocks) < 3 {
		clocks = clocks[:1]
	}
	for _, ms := range clocks {
		if off := ms - truth; -clockRight.Milliseconds() <= off && off <= clockRight.Milliseconds() {
			right++
		}
	}
	if 2*right <= len(clocks) {
		w.clocksWrong = w.now
	}
	return version.Median(clocks)
}

// expiry checks that the values a read returned expire on time. It skips a value if some node has seen
// mostly wrong clocks since it was written.
func (t *truth) expiry(kt *keyTruth, c *call, o *version.Object, atMS int64) {
	if o == nil {
		return
	}
	for i := range o.Siblings {
		s := &o.Siblings[i]
		m := kt.mints[s.Dot]
		if m == nil || m.by.ttl == 0 || m.by.deletes || m.born <= t.w.clocksWrong {
			continue
		}
		age, gone := t.w.now-m.born, s.Tombstone || s.ExpiryMS <= atMS
		if gone && age < m.by.ttl-expirySlack || !gone && age > m.by.ttl+expirySlack {
			t.w.violate(t.wrong(kt, "reads", "E8", "%s was written %v ago with a ttl of %v, but %s reports expired=%v", m.by.value, age, m.by.ttl, c.node.name, gone).by(c.op, m.by.op))
		}
	}
}
