package peer

import (
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"github.com/quoratedb/quorate/hashring"
)

// Hellos and pings say what the sender's wall clock shows, so that a node knows the clocks
// of its peers. What is kept is how far such a clock is from this process's monotonic one:
// the own wall clock may be the wrong one. A message can only be late, which makes the
// sender's clock seem slow, so the greatest of the last few distances is the best. A peer
// that sets its clock back is believed after as many pings.

const (
	clockLooks = 4
	// clockTicks are the most between two pings, however much else is sent.
	clockTicks = 4
)

// farClock is the wall clock of a peer.
type farClock struct {
	mu    sync.Mutex
	looks [clockLooks]int64 // milliseconds ahead of the transport's monotonic clock
	n     int
}

// shows: the peer's clock has just shown wallMS; 0: its build does not say.
func (f *farClock) shows(wallMS int64, since time.Duration) {
	if wallMS <= 0 {
		return
	}
	f.mu.Lock()
	f.looks[f.n%clockLooks] = wallMS - since.Milliseconds()
	f.n++
	f.mu.Unlock()
}

func (f *farClock) now(since time.Duration) (wallMS int64, known bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.n == 0 {
		return 0, false
	}
	return slices.Max(f.looks[:min(f.n, clockLooks)]) + since.Milliseconds(), true
}

// ClockMS gives what the wall clock of a store's machine shows now, in unix milliseconds;
// false: the store has not been met, or its build does not say. The clock of a peer that
// is down goes on.
func (t *Transport) ClockMS(sid hashring.SID) (int64, bool) {
	p := (*t.peers.Load())[sid]
	if p == nil {
		return 0, false
	}
	return p.clock.now(time.Since(t.began))
}

// pingFrame says that this node lives, and what its clock shows. Older builds send and
// read it without payload.
func pingFrame(wallMS int64) []byte {
	b := binary.BigEndian.AppendUint64(make([]byte, frameHead, frameHead+8), uint64(wallMS))
	sealFrame(b, 0, framePing)
	return b
}

func (c *conn) pinged(payload []byte) {
	if len(payload) >= 8 {
		c.link.p.clock.shows(int64(binary.BigEndian.Uint64(payload)), time.Since(c.link.p.t.began))
	}
}
