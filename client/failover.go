package client

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/quoratedb/quorate/protocol"
)

// Failover replaces routing by the ring with a fixed order of Config.Endpoints. It suits tools, whose user names the
// nodes and expects exactly those to be asked: the client sends nothing of its own accord, not even a probe.
//
// A call asks each endpoint at most once, in the order given, but those that have failed lately last. It moves on
// after an error that would otherwise be retried, and after an answer that is not a node's if repeating it is safe.
// Config.Timeout limits each attempt, not the call, and MaxAttempts and RetryShare do not apply. A call that fails
// returns the error that says most, with the Outcome that the node stated.
type Failover struct {
	// LongTimeout replaces Config.Timeout, if it is longer, for changes of the ring and for puts of 128 KiB or more.
	LongTimeout time.Duration
	// RoundRobin spreads load. Each call begins at the next endpoint, whether that has failed lately or not. If its
	// context has a deadline, it goes round until then, with a pause after each round.
	RoundRobin bool
	// OnRetry, if not nil, is called before each further attempt of a call, with the error of the previous one.
	OnRetry func(*Error)
}

const (
	// An endpoint that has failed is asked last for minAvoid plus avoidFactor times as long as the attempt took. A frozen
	// node then costs a tool about a twentieth of its time, and one that refuses at once is soon used again.
	minAvoid    = time.Second
	avoidFactor = 20
	// answerGrace is how much longer the client waits than the node, so that the node's own timeout error arrives.
	answerGrace = time.Second
	// largeValue is the size in bytes from which a new connection needs more than three round trips for a value.
	largeValue = 128 << 10
	// The pause after a round is short enough to find a restarted node quickly, and long enough not to spin.
	minRoundPause = 5 * time.Millisecond
	maxRoundPause = 250 * time.Millisecond
)

// failOver is run for a client with Config.Failover.
func (c *Client) failOver(ctx context.Context, k *call) *Error {
	policy := c.cfg.Failover
	order := c.endpointOrder(c.clock())
	deadline, hasDeadline := ctx.Deadline()
	k.deadline = deadline
	if !hasDeadline {
		k.deadline = time.Now().Add(Forever) // each attempt has its own limit
	}
	if f := c.interrupted(ctx, k); f != nil {
		return c.end(k, f)
	}
	var report *Error
	pause := minRoundPause
	for {
		f := c.attemptAt(ctx, k, order[k.attempts%len(order)])
		if f == nil {
			return nil
		}
		if report == nil || k.supersedes(f, report) {
			report = f
		}
		k.note(f)
		if !k.movesOn(f) {
			break
		}
		if k.attempts%len(order) == 0 {
			goesRound := policy.RoundRobin && hasDeadline
			if !goesRound || !c.pause(ctx, jitter(pause)) {
				break
			}
			pause = min(2*pause, maxRoundPause)
		}
		if c.interrupted(ctx, k) != nil {
			break
		}
		c.stats.retries.Add(1)
		if policy.OnRetry != nil {
			policy.OnRetry(f)
		}
	}
	stated := report.Outcome
	c.end(k, report)
	if report.Status != 0 && !report.NoDocument {
		report.Outcome = stated // supersedes has chosen an attempt that speaks for the whole call
	}
	return report
}

// movesOn reports whether a call with Failover may ask the next endpoint after f.
func (k *call) movesOn(f *Error) bool {
	// A node's internal error ends a write. If something else has answered, the next endpoint may still lead to a node.
	notFromNode := f.NoDocument || f.Code == codeBadAnswer
	if notFromNode && f.Retryable && !k.once {
		return true
	}
	return decide(k.req.Op, k.once, f).again
}

// endpointOrder returns all endpoints in the order in which a call asks them.
func (c *Client) endpointOrder(now int64) []*node {
	if c.cfg.Failover.RoundRobin {
		first := c.turn.Add(1) % uint64(len(c.seeds))
		return slices.Concat(c.seeds[first:], c.seeds[:first])
	}
	avoidedUntil := make(map[*node]int64, len(c.seeds)) // a snapshot, because other calls change it
	for _, n := range c.seeds {
		avoidedUntil[n] = max(n.until.Load(), now)
	}
	return slices.SortedStableFunc(slices.Values(c.seeds), func(a, b *node) int {
		return cmp.Compare(avoidedUntil[a], avoidedUntil[b])
	})
}

// attemptAt sends the call to one endpoint. It returns nil on success.
func (c *Client) attemptAt(ctx context.Context, k *call, n *node) *Error {
	timeout := c.cfg.Timeout
	if k.req.Op == protocol.OpChange || len(k.req.Value) >= largeValue { // unlike a batch, one value cannot be split if it is slow
		timeout = max(timeout, c.cfg.Failover.LongTimeout)
	}
	k.attempts++
	k.req.Timeout = min(timeout, protocol.MaxDeadline)
	reqCtx, cancel := context.WithTimeout(ctx, timeout+answerGrace)
	defer cancel()
	began := c.clock()
	f := c.send(ctx, reqCtx, k, n, &k.req, &k.resp, false)
	if f != nil && f.NoDocument && f.Status == http.StatusNotFound {
		f.Retryable = true // proxies send it while they have no route to a node
	}
	if ctx.Err() == nil { // an interrupted attempt says nothing about the node
		n.noteAttempt(f, began, c.clock())
	}
	return f
}

// noteAttempt records the result of an attempt, whose times are on the client's clock. A retryable error counts as a
// failure, because a node that is cut off from its peers answers every request with one, often only at the deadline.
func (n *node) noteAttempt(f *Error, began, ended int64) {
	if f == nil || !f.Retryable {
		n.until.Store(0)
		return
	}
	until := ended + int64(minAvoid) + avoidFactor*(ended-began)
	n.until.Store(max(until, n.until.Load()))
}

// supersedes reports whether the error of a later attempt should be reported in place of an earlier one.
func (k *call) supersedes(later, earlier *Error) bool {
	switch {
	case k.settled(later), k.req.Op.Writes() && later.Outcome == Unknown:
		return true
	case k.unknown: // the refusal of one attempt does not resolve another
		return false
	}
	// One node's silence says less than another's answer. Tools take silence for the loss of the whole cluster.
	return earlier.Is(ErrNoResponse) || !later.Is(ErrNoResponse)
}
