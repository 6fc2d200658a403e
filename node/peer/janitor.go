package peer

import (
	"cmp"
	"errors"
	"time"
)

const (
	tick = 500 * time.Millisecond
	// pingTicks without a write trigger a ping. The ping counts as a write at the next tick, so an idle
	// connection gets one per second.
	pingTicks = 1
	// silentTicks without input close a connection. Peers send pings, so a dead link is noticed in about
	// three seconds even without a reset.
	silentTicks = 6
	// A write that blocks for stuckTicks closes the connection.
	stuckTicks = 6
	// An outbox that overflows in fullTicks consecutive ticks closes the connection.
	fullTicks = 8
	// A peer that has no address, connection or messages for quietTicks is forgotten.
	quietTicks = 8
)

var (
	errSilent = errors.New("the peer is silent")
	errStuck  = errors.New("the peer has stopped reading")
	errFull   = errors.New("the peer is too slow: its outbox stays full")
)

// watch is what the janitor remembers of a connection.
type watch struct {
	reads, writes         uint64
	silent, stuck, unused int
	unpinged, draining    int
	nextRenewal           time.Time
}

// janitor checks every connection twice a second. Comparing counters is much cheaper than setting a timer
// for each read and write.
//
// Ticks are aligned to the wall clock, so that all peers' pings wake a node only once. They fall half a
// tick away from the heartbeats of strong partitions, which make a ping unnecessary.
func (t *Transport) janitor() {
	select {
	case <-t.ctx.Done():
		return
	case <-time.After(tick + tick/2 - time.Duration(time.Now().Nanosecond())%tick):
	}
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	for {
		select {
		case <-t.ctx.Done():
			return
		case <-ticker.C:
		}
		for _, p := range *t.peers.Load() {
			for _, l := range p.links() {
				l.inspect()
			}
			if p.isUnused() || time.Since(p.born) > nonMemberTime && !t.cfg.Member(p.sid) {
				p.close()
				t.forget(p)
			}
		}
		t.raft.closeUnwanted()
	}
}

func (l *link) inspect() {
	l.mu.Lock()
	conns, draining := l.conns(), l.draining
	overflow := l.overflow
	l.mu.Unlock()
	for _, c := range draining {
		if c.drained() {
			c.fail(errReplaced)
		}
	}
	if overflow == l.lastOverflow {
		l.fullTicks = 0
	} else {
		l.fullTicks++
	}
	l.lastOverflow = overflow
	wake := false
	for _, c := range conns {
		if err := cmp.Or(c.check(), c.checkTrust()); err != nil {
			c.fail(err)
		} else if l.fullTicks >= fullTicks {
			c.fail(errFull)
		}
		wake = wake || c.pingDue.Load()
	}
	if wake {
		l.wakeUp()
	}
}

// check updates the watch; an error means that the connection is dead.
func (c *conn) check() error {
	w := &c.watch
	if r := c.reads.Load(); r != w.reads {
		w.reads, w.silent = r, 0
	} else {
		w.silent++
	}
	if w.silent >= silentTicks {
		return errSilent
	}
	if c.pace.Late(time.Since(c.born)) {
		return errLate
	}
	w.unpinged++
	if w.unpinged >= clockTicks {
		c.ping()
	}
	n := c.writes.Load()
	switch {
	case n != w.writes:
		w.writes = n
		w.stuck = 0
		w.unused = 0
	case n%2 == 1:
		w.stuck++
		if w.stuck >= stuckTicks {
			return errStuck
		}
	default:
		w.unused++
		if w.unused >= pingTicks {
			c.ping()
		}
	}
	return nil
}

// ping asks the writer to send a ping.
func (c *conn) ping() {
	c.watch.unpinged = 0
	c.pingDue.Store(true)
}

// isUnused counts idle ticks and reports whether p has been idle for quietTicks.
func (p *peer) isUnused() bool {
	busy := false
	for _, l := range p.links() {
		l.mu.Lock()
		busy = busy || l.best() != nil || l.held > 0
		l.mu.Unlock()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if busy || p.addr != "" {
		p.quiet = 0
		return false
	}
	p.quiet++
	return p.quiet >= quietTicks
}
