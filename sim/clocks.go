package sim

import (
	"time"

	"github.com/quoratedb/quorate/quorum/version"
)

// The cluster's time, as each node measures it on its connections (node/clock.go), and the
// promise that hangs on it: values expire when they should as long as most clocks are
// right (E8).

const (
	// clockEvery is how often a node hears what the clocks of the others show.
	clockEvery = 2 * time.Second
	// clockRight is how far off a clock may be that counts as right.
	clockRight = 500 * time.Millisecond
	// expirySlack is how much sooner or later than its ttl a value may go: both ends by a
	// clock that counts as right, and the time that an answer takes.
	expirySlack = 2*clockRight + time.Second
)

// farClock is the clock of another node as it was heard last: how far it is ahead of the
// own monotonic one.
type farClock struct {
	known   bool
	at      time.Duration
	aheadMS int64
}

// clusterMS is the median of the clocks that the node knows; of fewer than three its own.
func (n *node) clusterMS() int64 {
	w := n.w
	mono, truth := n.clock.mono(w.now).Milliseconds(), epochMS+w.now.Milliseconds()
	var room [8]int64
	clocks, right := append(room[:0], n.wall()), 0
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
		w.misled = w.now
	}
	return version.Median(clocks)
}

// expiry holds what a read shows against the times at which its values were written: no
// node has been misled about the time since then.
func (t *truth) expiry(kt *keyTruth, c *call, o *version.Object, atMS int64) {
	if o == nil {
		return
	}
	for i := range o.Siblings {
		s := &o.Siblings[i]
		m := kt.mints[s.Dot]
		if m == nil || m.by.ttl == 0 || m.by.deletes || m.born <= t.w.misled {
			continue
		}
		age, gone := t.w.now-m.born, s.Tombstone || s.ExpiryMS <= atMS
		if gone && age < m.by.ttl-expirySlack || !gone && age > m.by.ttl+expirySlack {
			t.w.violate(t.wrong(kt, "reads", "E8", "%s, written %v ago with a ttl of %v, is expired at %s: %v", m.by.value, age, m.by.ttl, c.node.name, gone).by(c.op, m.by.op))
		}
	}
}
