package frames

import (
	"sync"
	"sync/atomic"

	"github.com/quoratedb/quorate/internal/intake"
)

const (
	// freeUnsent is how many bytes of unsent replies a connection may hold uncharged. The excess is charged to the
	// gate's memory in steps of chargeStep.
	freeUnsent = 256 << 10
	chargeStep = 1 << 20
	// pauseUnsent is the backlog of replies, in bytes, at which the server stops reading requests.
	pauseUnsent = 8 << 20
	// maxUnsent is the hard limit of that backlog. Reads that complete beyond it are refused.
	maxUnsent = 64 << 20
)

// charge accounts for a connection's unsent replies beyond freeUnsent.
type charge struct {
	bytes atomic.Int64 // bytes charged; 0 if no account is open

	mu      sync.Mutex // acquired before the budget's lock
	account *intake.Account
	closed  bool
}

// chargeUnsent charges the unsent bytes beyond freeUnsent and reports whether the budget allowed it.
func (c *conn) chargeUnsent(unsent int64) bool {
	if unsent > maxUnsent {
		return false
	}
	x := &c.charged
	if unsent <= freeUnsent+x.bytes.Load() {
		return true
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.closed {
		return true // replies are discarded from now on
	}
	if x.account == nil {
		x.account = c.s.Gate.Memory().Open(func() { _ = c.stream.SetWriteDeadline(longAgo) })
	}
	for c.unsent.Load() > freeUnsent+x.bytes.Load() {
		if !x.account.TryGrow(chargeStep) {
			return false
		}
		x.bytes.Add(chargeStep)
	}
	return true
}

// wrote records that n bytes were written and releases the part of the charge that is no longer needed.
func (c *conn) wrote(n int) {
	x := &c.charged
	if x.bytes.Load() == 0 {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.account == nil {
		return
	}
	x.account.Moved(n)
	unsent := c.unsent.Load() - freeUnsent
	if unsent <= 0 {
		x.account.Close()
		x.account = nil
		x.bytes.Store(0)
		return
	}
	if spare := (x.bytes.Load() - unsent) / chargeStep * chargeStep; spare > 0 {
		x.account.Shrink(int(spare))
		x.bytes.Add(-spare)
	}
}

func (x *charge) close() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.closed = true
	if x.account != nil {
		x.account.Close()
		x.account = nil
	}
	x.bytes.Store(0)
}
