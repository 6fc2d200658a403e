package sim

import (
	"time"

	"github.com/quoratedb/quorate/internal/clustertime"
	"github.com/quoratedb/quorate/quorum/version"
)

// This file models the cluster time that each node measures on its connections (node/clock.go), and checks
// that values expire on time as long as most clocks are accurate (E8).

const (
	// clockEvery is how often a node samples its peers' clocks.
	clockEvery = 2 * time.Second
	// compareEvery is how often it recomputes the median in any case.
	compareEvery = time.Second
	// clockRight is the largest error of a clock that counts as accurate.
	clockRight = 500 * time.Millisecond
	// expirySlack is how early or late a value may expire: one clock error each for the write and the
	// read, plus the latency of the reply.
	expirySlack = 2*clockRight + time.Second
)

// farClock is what a node has measured of a peer's clock.
type farClock struct {
	known  bool
	at     time.Duration
	bounds clustertime.Interval
	// here and there are the two ends of the connection.
	here, there clustertime.Link
}

// knownClocks is a node's last comparison of all clocks.
type knownClocks struct {
	at     time.Duration
	enough bool
	bounds clustertime.Interval   // of the median, if there were enough
	all    []clustertime.Interval // its own first
}

// forgetClocks leaves n knowing no clock but its own, as a new process does.
func (n *node) forgetClocks() {
	n.far = make([]farClock, len(n.w.nodes))
	n.clocks = knownClocks{}
}

// measure exchanges pings with a peer. They travel as slowly as messages do, and the last has just arrived.
func (n *node) measure(peer *node) {
	w, f := n.w, &n.far[peer.idx]
	turned := w.now - w.oneWay(peer, n) - w.draw.NetDelay
	began := turned - w.oneWay(n, peer) - w.draw.NetDelay
	f.there.Receive(f.here.Ping(n.clock.readBack(w.now, began)), peer.clock.mono(turned))
	f.bounds, f.known = f.here.Receive(f.there.Ping(peer.clock.readBack(w.now, turned)), n.clock.mono(w.now))
	f.at = w.now
}

// compareClocks measures the clocks that are due, and recomputes the median if that is.
func (n *node) compareClocks(own clustertime.Reading) {
	w, known := n.w, &n.clocks
	due := known.all == nil || w.now-known.at >= compareEvery
	for i, peer := range w.nodes {
		stale := !n.far[i].known || w.now-n.far[i].at >= clockEvery
		if peer != n && stale && peer.running() && w.passes(peer, n) && w.passes(n, peer) {
			n.measure(peer)
			due = true
		}
	}
	if !due {
		return
	}
	known.all = append(known.all[:0], clustertime.Interval{Earliest: own.Wall - own.Mono, Latest: own.Wall - own.Mono})
	for i := range n.far {
		if n.far[i].known {
			known.all = append(known.all, n.far[i].bounds)
		}
	}
	known.at = w.now
	known.bounds, known.enough = clustertime.Of(own, known.all[1:])
}

// clusterTime returns the median of the clocks that n knows, or its own if it knows too few. It notes whether
// clocks are wrong, for the checks that depend on them.
func (n *node) clusterTime() clustertime.Time {
	w := n.w
	own := n.clock.read(w.now)
	n.compareClocks(own)
	if own.Wall != w.trueTime() {
		w.clocksInexact = true
	}
	if !n.clocks.enough {
		if !w.accurate(own.Wall) {
			w.clocksWrong = w.now
		}
		return clustertime.Alone(own.Wall)
	}
	right := 0
	for _, c := range n.clocks.all {
		if w.accurate(own.Mono+c.Earliest) && w.accurate(own.Mono+c.Latest) {
			right++
		}
	}
	if 2*right <= len(n.clocks.all) {
		w.clocksWrong = w.now
	}
	return n.clocks.bounds.At(own)
}

// trueTime returns what an exact wall clock shows.
func (w *World) trueTime() time.Duration { return epochMS*time.Millisecond + w.now }

func (w *World) accurate(wall time.Duration) bool { return (wall - w.trueTime()).Abs() <= clockRight }

// clocksExact reports whether no machine's clock has been wrong by any amount so far. The promises about time
// then hold without slack, whatever the network does.
func (w *World) clocksExact() bool {
	for _, n := range w.nodes {
		if n.clock.read(w.now).Wall != w.trueTime() || n.clock.halted {
			w.clocksInexact = true
		}
	}
	return !w.clocksInexact
}

// endsEarly returns how much of its ttl a value lacks that was asked for at the time asked and is gone now. Expiry
// counts in milliseconds, so one is allowed.
func (w *World) endsEarly(asked, ttl time.Duration) time.Duration {
	if !w.clocksExact() {
		return 0
	}
	return max(0, asked+ttl-time.Millisecond-w.now)
}

// stampedInOrder checks that a new version is stamped above every version of its key that was acknowledged before
// its write began. Otherwise it would lose to them in a last-write-wins bucket (E9).
func (t *truth) stampedInOrder(n *node, kt *keyTruth, m *mint) {
	w := t.w
	// A real process waits until its clock has passed the bound of its predecessor. A simulated one starts at once.
	if w.now-n.born <= version.ReserveMS*time.Millisecond && n.eng.boots > 1 {
		w.stampsAheadUntil = max(w.stampsAheadUntil, n.born+(version.ReserveMS+1)*time.Millisecond)
	}
	if m.hlc <= m.by.after && w.now > w.stampsAheadUntil && w.clocksExact() {
		const detail = "%s stamps %s %d ms below a write that was acked before it began, although all clocks are exact"
		w.violate(t.wrong(kt, "clock", "E9", detail, n.name, m.by.value, m.by.after.MS()-m.hlc.MS()).by(m.by.op))
	}
}

// expiry checks that the values a read returned expire on time. It allows anything if some node has seen
// mostly wrong clocks since the value was written, and no early end if all clocks have been exact.
func (t *truth) expiry(kt *keyTruth, c *call, o *version.Object, atMS int64) {
	if o == nil {
		return
	}
	for i := range o.Siblings {
		s := &o.Siblings[i]
		m := kt.mints[s.Dot]
		if m == nil || m.by.ttl == 0 || m.by.deletes {
			continue
		}
		age, gone := t.w.now-m.born, s.Tombstone || s.ExpiryMS <= atMS
		mostWereRight := m.born > t.w.clocksWrong
		goneTooSoon := gone && age < m.by.ttl-expirySlack
		stayedTooLong := !gone && age > m.by.ttl+expirySlack
		offBySeconds := mostWereRight && (goneTooSoon || stayedTooLong)
		if offBySeconds || gone && t.w.endsEarly(m.by.asked, m.by.ttl) > 0 {
			const detail = "%s was written %v ago with a ttl of %v, but %s reports expired=%v"
			t.w.violate(t.wrong(kt, "reads", "E8", detail, m.by.value, age, m.by.ttl, c.node.name, gone).by(c.op, m.by.op))
		}
	}
}
