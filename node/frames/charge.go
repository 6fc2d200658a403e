package frames

import (
	"sync"
	"sync/atomic"

	"github.com/quoratedb/quorate/internal/intake"
)

// charge accounts for a connection's unsent replies beyond freeUnsent.
type charge struct {
	bytes atomic.Int64 // bytes charged; 0 if no account is open

	mu      sync.Mutex // acquired before the budget's lock
	account *intake.Account
	closed  bool
}

// mayOwe charges the unsent bytes beyond freeUnsent and reports whether the budget allowed it.
func (c *conn) mayOwe(owed int64) bool {
	if owed > maxOwed {
		return false
	}
	x := &c.charged
	if owed <= freeOwed+x.bytes.Load() {
		return true
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.closed {
		return true // replies are discarded from now on
	}
	if x.account == nil {
		x.account = c.s.Answers.Open(func() { _ = c.nc.SetWriteDeadline(longAgo) })
	}
	for c.owed.Load() > freeOwed+x.bytes.Load() {
		if !x.account.TryGrow(chargeStep) {
			return false
		}
		x.bytes.Add(chargeStep)
	}
	return true
}

// took records that n bytes were written and releases the part of the charge that is no longer needed.
func (c *conn) took(n int) {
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
	owed := c.owed.Load() - freeOwed
	if owed <= 0 {
		x.account.Close()
		x.account = nil
		x.bytes.Store(0)
		return
	}
	if spare := (x.bytes.Load() - owed) / chargeStep * chargeStep; spare > 0 {
		x.account.Shrink(int(spare))
		x.bytes.Add(-spare)
	}
}

func (x *charge) close() {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.closed = true; x.account != nil {
		x.account.Close()
		x.account = nil
	}
	x.bytes.Store(0)
}
