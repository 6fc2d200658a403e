package guard

import (
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/quoratedb/quorate/internal/access"
)

// Caller is an identity with its rules and limits. All its requests and connections at this node share it.
type Caller struct {
	g     *Guard
	who   string // for the audit log
	token access.Token

	served   atomic.Uint64
	conns    atomic.Int64
	lines    *rate.Limiter // refusals in the audit log
	unlogged atomic.Uint64

	mu              sync.Mutex
	requests, bytes access.Meter
}

func (g *Guard) newCaller(who string, t access.Token) *Caller {
	return &Caller{g: g, who: who, token: t, lines: rate.NewLimiter(refusalsPerSecond, refusalsBurst)}
}

// Rules returns what the caller may do.
func (c *Caller) Rules() access.Rules { return c.token.Rules }

// CreatedMS returns when the caller's token was made, in Unix milliseconds, or 0 if it has none.
func (c *Caller) CreatedMS() int64 { return c.token.CreatedMS }

// CountUse counts a request in the metrics, but not against the limits. A stream calls it from time to time.
func (c *Caller) CountUse() { c.served.Add(1) }

// Anonymous reports whether the caller has shown no credentials, which the trust mode accept allows.
func (c *Caller) Anonymous() bool { return c == c.g.anonymous }

// burst is how much of its rate a token may use at once.
const burst = time.Second

// Admit counts one request, or refuses it if the caller is over a limit.
func (c *Caller) Admit(now time.Time) *access.Refusal {
	if l := c.token.Limits; l.Requests != 0 || l.Bytes != 0 {
		c.mu.Lock()
		defer c.mu.Unlock()
		at := now.Sub(c.g.began)
		if wait := c.requests.Wait(at, burst); wait > 0 {
			return overLimit("requests per second", wait)
		}
		if wait := c.bytes.Wait(at, burst); wait > 0 {
			return overLimit("bytes per second", wait)
		}
		c.requests.Charge(at, 1, l.Requests)
	}
	c.served.Add(1)
	return nil
}

func overLimit(what string, wait time.Duration) *access.Refusal {
	return &access.Refusal{Reason: access.Limited, Detail: "the token has reached its limit of " + what + " at this node", Wait: wait}
}

// Charge counts further requests, such as the keys of a batch, and bytes sent or received. It returns how long
// the caller must now wait for its next request.
func (c *Caller) Charge(requests, bytes int) time.Duration {
	l := c.token.Limits
	if l.Requests == 0 && l.Bytes == 0 {
		return 0
	}
	at := c.g.cfg.Now().Sub(c.g.began)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requests.Charge(at, int64(requests), l.Requests)
	c.bytes.Charge(at, int64(bytes), l.Bytes)
	return max(c.requests.Wait(at, burst), c.bytes.Wait(at, burst))
}
