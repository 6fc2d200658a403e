package frames

import (
	"sync"
	"sync/atomic"

	"github.com/quoratedb/quorate/internal/intake"
)

// charge is the account of the replies that wait for one client, beyond what every
// connection may owe.
type charge struct {
	bytes atomic.Int64 // charged; 0: there is no account

	mu      sync.Mutex // before the budget's
	account *intake.Account
	closed  bool
}

// mayOwe charges what is owed beyond freeOwed; false when there is no room for it.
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
		return true // nothing is kept any more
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

// took tells that the client has taken n bytes, and gives back what is owed no more.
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
