package client

import (
	"context"
	"errors"
	"time"

	"github.com/quoratedb/quorate/protocol"
)

const (
	// minBackoff and maxBackoff bound the jittered, exponential delay before a retry.
	minBackoff = 10 * time.Millisecond
	maxBackoff = time.Second
	// minSwapBackoff and maxSwapBackoff bound the delay before Update starts over after a conflict. They
	// approximate the duration of a write.
	minSwapBackoff = time.Millisecond
	maxSwapBackoff = 50 * time.Millisecond
)

// decision says how to proceed after a failed attempt.
type decision struct {
	again      bool // make another attempt
	now        bool // skip the backoff: only this node is affected
	refresh    bool // fetch the ring first
	costs      bool // charge the retry budget
	retryAfter bool // honor Retry-After: it applies to the whole cluster
	spread     bool // add up to half of Retry-After at random: many callers were told the same
}

// decide is the retry policy. Reads are always safe to retry. A write is safe to retry only if it was not
// applied or its idempotency key identifies the retry as the same write.
func decide(o protocol.Op, once bool, f *Error) decision {
	if o.Writes() && f.Outcome != NotApplied && once {
		return decision{}
	}
	switch f.Code {
	case protocol.NotOwner.String():
		return decision{again: true, now: true, refresh: true, costs: true}
	case protocol.Draining.String(), protocol.Starting.String():
		return decision{again: true, now: true, costs: true}
	case protocol.PrimaryUnavailable.String(), protocol.PrimaryChanged.String():
		// The node has already waited for a primary, and there may be a new one by now.
		return decision{again: f.Retryable, refresh: true, costs: true}
	case protocol.Overloaded.String(), protocol.StaleReplica.String():
		return decision{again: f.Retryable, costs: true}
	case protocol.HotKeyThrottled.String():
		// The node sets the pace. One hot key must not use up the retries of all the others.
		return decision{again: f.Retryable, retryAfter: true, spread: true}
	case codeUnreachable:
		// Refused and stale connections put no load on the cluster.
		var ne *netError
		free := errors.As(f.Err, &ne) && (!ne.sent || ne.stale)
		return decision{again: true, now: true, costs: !free}
	case protocol.Internal.String(), codeBadAnswer:
		// Another node may be able to serve a read. Writes are not retried, because the cause is unknown.
		return decision{again: !o.Writes(), costs: true}
	}
	return decision{again: f.Retryable, costs: true, retryAfter: true}
}

// awaitRetry waits until the next attempt is due. It returns false if the call ends first.
func (c *Client) awaitRetry(ctx context.Context, k *call, n *node, d decision, f *Error) bool {
	if d.refresh {
		within, cancel := context.WithDeadline(ctx, k.deadline)
		_ = c.refresh(within, n, f.Ring) // if this fails, the next node forwards the request
		cancel()
		c.allow(k, f.Owners)
		c.allowPrimary(k, n)
	}
	wait := time.Duration(0)
	if !d.now || k.nTried >= c.reachable(k) {
		wait = jitter(min(minBackoff<<min(k.attempts-1, 10), maxBackoff))
	}
	if d.retryAfter || k.nTried >= c.reachable(k) {
		wait = max(wait, f.RetryAfter)
	}
	if d.spread {
		wait += jitter(f.RetryAfter) - f.RetryAfter/2
	}
	if wait >= time.Until(k.deadline) {
		return false
	}
	return c.pause(ctx, wait)
}

// allow makes the named nodes eligible again even if the call has tried them.
func (c *Client) allow(k *call, names []string) {
	v := c.ring.Load()
	if v == nil {
		return
	}
	for _, name := range names {
		for i := range k.nTried {
			if n := v.byName[name]; n != nil && k.tried[i] == n {
				k.nTried--
				k.tried[i] = k.tried[k.nTried]
				break
			}
		}
	}
}

// reachable returns the number of nodes that a call can use.
func (c *Client) reachable(k *call) int {
	if v := c.ring.Load(); v != nil && !c.cfg.NoOwnerRouting && len(v.nodes) > 0 {
		return len(v.nodes)
	}
	return len(c.seeds)
}
