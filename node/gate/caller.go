package gate

import (
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/quoratedb/quorate/internal/access"
)

// burst is how much of its rate a token may use at once.
const burst = time.Second

// Caller is an identity with its rules and limits. All its requests and connections at this node share it, on all ports.
type Caller struct {
	guard *guard
	name  string // for the audit log and the metrics
	token access.Token

	served atomic.Uint64
	conns  atomic.Int64

	refusalLines *rate.Limiter // in the audit log
	unlogged     atomic.Uint64 // refusals since the last such line

	mu       sync.Mutex
	requests access.Meter
	bytes    access.Meter
}

func (g *guard) newCaller(name string, token access.Token) *Caller {
	return &Caller{
		guard:        g,
		name:         name,
		token:        token,
		refusalLines: rate.NewLimiter(refusalsPerSecond, refusalsBurst),
	}
}

// CreatedMS returns when the caller's token was made, in Unix milliseconds, or 0 if it has none.
func (c *Caller) CreatedMS() int64 { return c.token.CreatedMS }

// CountUse counts a request in the metrics, but not against the limits. A stream calls it from time to time.
func (c *Caller) CountUse() { c.served.Add(1) }

func (c *Caller) hasRates() bool { return c.token.Limits.Requests != 0 || c.token.Limits.Bytes != 0 }

// admit counts one request, or refuses it if the caller is over a limit.
func (c *Caller) admit(now time.Time) *access.Refusal {
	if c.hasRates() {
		c.mu.Lock()
		defer c.mu.Unlock()
		at := now.Sub(c.guard.began)
		if wait := c.requests.Wait(at, burst); wait > 0 {
			return overLimit("requests per second", wait)
		}
		if wait := c.bytes.Wait(at, burst); wait > 0 {
			return overLimit("bytes per second", wait)
		}
		c.requests.Charge(at, 1, c.token.Limits.Requests)
	}
	c.served.Add(1)
	return nil
}

// charge counts further requests and bytes. It returns how long the caller must now wait for its next request.
func (c *Caller) charge(requests, bytes int) time.Duration {
	if !c.hasRates() {
		return 0
	}
	at := c.guard.now().Sub(c.guard.began)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requests.Charge(at, int64(requests), c.token.Limits.Requests)
	c.bytes.Charge(at, int64(bytes), c.token.Limits.Bytes)
	return max(c.requests.Wait(at, burst), c.bytes.Wait(at, burst))
}

func overLimit(what string, wait time.Duration) *access.Refusal {
	return &access.Refusal{
		Reason: access.Limited,
		Detail: "the token has reached its limit of " + what + " at this node",
		Wait:   wait,
	}
}
