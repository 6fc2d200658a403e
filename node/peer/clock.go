package peer

import (
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"github.com/quoratedb/quorate/hashring"
)

// Hellos and pings carry the sender's wall clock. The receiver keeps its offset from the local monotonic
// clock, because the local wall clock may be wrong. Delay only makes the sender's clock look slow, so the
// best estimate is the largest of the last few offsets. If a peer's clock is set back, the estimate
// follows after that many pings.

const (
	clockSamples = 4
	// clockTicks is the longest gap between pings, even on a busy connection.
	clockTicks = 4
)

// peerClock estimates a peer's wall clock.
type peerClock struct {
	mu      sync.Mutex
	samples [clockSamples]int64 // milliseconds ahead of the transport's monotonic clock
	n       int
}

// observe records a reading of the peer's clock. Older builds send none, and wallMS is 0.
func (f *peerClock) observe(wallMS int64, since time.Duration) {
	if wallMS <= 0 {
		return
	}
	f.mu.Lock()
	f.samples[f.n%clockSamples] = wallMS - since.Milliseconds()
	f.n++
	f.mu.Unlock()
}

func (f *peerClock) now(since time.Duration) (wallMS int64, known bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.n == 0 {
		return 0, false
	}
	return slices.Max(f.samples[:min(f.n, clockSamples)]) + since.Milliseconds(), true
}

// ClockMS estimates a store's current wall clock in Unix milliseconds. It returns false if the store has
// never sent its clock. The estimate keeps advancing while the peer is down.
func (t *Transport) ClockMS(sid hashring.SID) (int64, bool) {
	p := (*t.peers.Load())[sid]
	if p == nil {
		return 0, false
	}
	return p.clock.now(time.Since(t.began))
}

// pingFrame returns a ping that carries this node's clock. Older builds omit and ignore the payload.
func pingFrame(wallMS int64) []byte {
	b := binary.BigEndian.AppendUint64(codec.Begin(make([]byte, 0, codec.HeaderSize()+8), 0), uint64(wallMS))
	codec.Seal(b, framePing, nil)
	return b
}

func (c *conn) pinged(payload []byte) {
	if len(payload) >= 8 {
		c.link.p.clock.observe(int64(binary.BigEndian.Uint64(payload)), time.Since(c.link.p.t.began))
	}
}
