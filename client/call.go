package client

import (
	"context"
	"errors"
	"time"

	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/protocol"
)

// call holds the state of one API call across its attempts.
type call struct {
	req           protocol.Request // only Timeout and RingVersion change between attempts
	keySpace      [64]byte         // holds req.Key, unless that is long
	resp          response
	keyed         bool        // route by req.Key
	once          bool        // never retry a write that may have been applied
	noIdempotency bool        // send no idempotency key; implies once
	strong        bool        // valid only in strong buckets
	atomic        bool        // an atomic batch; req.Key is its first key
	emptyMatch    bool        // IfMatch("") was given, which would be sent as no condition
	emptyContext  bool        // With("") was given, which would be sent as no context
	merge         mergeOption // for Update; may be nil
	noHedge       bool        // never hedge
	prefer        *node       // target of the first attempt; may be nil
	known         *bucketInfo // may be nil
	// exchange performs one attempt. If it is nil, the transport does.
	exchange func(ctx context.Context, to *target, q *protocol.Request, p *response) error

	deadline time.Time // for the whole call
	attempts int
	unknown  bool // an earlier attempt may have been applied
	nTried   int
	tried    [triedMax]*node
}

func (k *call) try(n *node) {
	if k.nTried < triedMax {
		k.tried[k.nTried] = n
		k.nTried++
	}
}

func (k *call) hasTried(n *node) bool {
	for i := range k.nTried {
		if k.tried[i] == n {
			return true
		}
	}
	return false
}

// run attempts the call until it succeeds or cannot be retried. It leaves the result in k.resp.
func (c *Client) run(ctx context.Context, k *call) *Error {
	c.stats.calls.Add(1)
	c.retries.earn()
	if k.exchange != nil {
		// Close interrupts the transport, but other exchanges must be canceled.
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(c.ctx, cancel)()
	}
	if c.cfg.Failover != nil {
		return c.failOver(ctx, k)
	}
	var has bool
	k.deadline, has = ctx.Deadline()
	if !has {
		k.deadline = time.Now().Add(c.timeout())
		if k.req.Op == protocol.OpChange {
			k.deadline = time.Now().Add(max(c.timeout(), c.trips.longest().Stretch(adminTimeout, adminTrips)))
		}
	}
	for {
		if f := c.interrupted(ctx, k); f != nil {
			return c.end(k, f)
		}
		n := c.pick(k)
		f := c.attempt(ctx, k, n)
		if f == nil {
			return nil
		}
		k.note(f)
		d := decide(k.req.Op, k.once, f)
		if !d.again || k.attempts >= c.cfg.MaxAttempts {
			return c.end(k, f)
		}
		if d.costs && !c.retries.take() {
			c.stats.noBudget.Add(1)
			return c.end(k, f)
		}
		if !c.awaitRetry(ctx, k, n, d, f) {
			if f.Err == nil {
				f.Err = ctx.Err()
			}
			return c.end(k, f)
		}
		c.stats.retries.Add(1)
	}
}

// note records what a failed attempt says about the outcome of the whole call.
func (k *call) note(f *Error) {
	mayBeApplied := k.req.Op.Writes() && f.Outcome == Unknown
	k.unknown = (k.unknown || mayBeApplied) && !k.settled(f)
}

// interrupted returns an error if the client is closed or the call is canceled or timed out.
func (c *Client) interrupted(ctx context.Context, k *call) *Error {
	fate := NotApplied // this attempt is never sent
	err := ctx.Err()
	if err == nil && !time.Now().Before(k.deadline) {
		err = context.DeadlineExceeded
	}
	switch {
	case c.ctx.Err() != nil:
		return &Error{Code: codeClosed, Outcome: fate, Err: ErrClosed}
	case errors.Is(err, context.Canceled):
		return &Error{Code: codeCanceled, Outcome: fate, Err: err}
	case err != nil:
		return &Error{Code: codeTimeout, Outcome: fate, Retryable: true, Err: err}
	}
	return nil
}

// end adds the details of the whole call to f.
func (c *Client) end(k *call, f *Error) *Error {
	f.Op = k.req.Op.String()
	f.Bucket = k.req.Bucket
	f.Attempts = k.attempts
	f.describe = c.cfg.Describe
	switch {
	case !k.req.Op.Writes():
		f.Outcome = OutcomeNone
	case k.unknown:
		f.Outcome = Unknown
	case f.Outcome == OutcomeNone:
		f.Outcome = Unknown // the server reported no outcome
	}
	if k.req.Op.Writes() {
		f.IdempotencyKey = k.req.IdempotencyKey
	}
	return f
}

const (
	// minShare is the shortest attempt for which the remaining time is split.
	minShare = 100 * time.Millisecond
	// keyTimeout bounds a single-key attempt at normal latencies. It is longer than a slow sync, and
	// longer than the nodes need to detect a dead peer.
	keyTimeout = time.Second
	// maxHop bounds the part of an attempt reserved for the network in one room, so that the node's own
	// timeout response arrives in time.
	maxHop = 50 * time.Millisecond
	// adminTimeout is the minimum default timeout of a ring change. It covers a Raft election.
	adminTimeout = 10 * time.Second
	// stuckAfter is how long a timed-out attempt must have lasted for its node to be marked down. A
	// healthy node always responds within the timeout it was given.
	stuckAfter = 200 * time.Millisecond
)

// share returns the timeout of the next attempt: half the remaining time, so that a silent node cannot use
// all of it. Single-key attempts get less if observed latencies allow. The last attempt gets all the time,
// and so does a ring change, which may have to wait for an election.
func (c *Client) share(left time.Duration, k *call) time.Duration {
	if k.req.Op == protocol.OpChange || k.attempts+1 >= c.cfg.MaxAttempts || left < 2*minShare {
		return left
	}
	if k.keyed && !k.atomic {
		usual := c.trips.longest().Stretch(keyTimeout, keyTrips)
		return min(left/2, max(usual, 4*c.slow[k.req.Op].get()))
	}
	return left / 2
}

// attempt sends the call to n and may hedge a read to a second node. It returns nil on success.
func (c *Client) attempt(ctx context.Context, k *call, n *node) *Error {
	now := time.Now()
	share := c.share(k.deadline.Sub(now), k)
	k.attempts++
	k.try(n)
	k.req.Timeout = nodeTimeout(share, c.trips.longest())
	reqCtx, cancel := context.WithDeadline(ctx, now.Add(share))
	defer cancel()
	if wait := c.hedgeAfter(k, share); wait > 0 {
		return c.hedged(ctx, reqCtx, cancel, k, n, share, wait)
	}
	return c.send(ctx, reqCtx, k, n, &k.req, &k.resp, true)
}

// nodeTimeout returns the timeout to send to the node for an attempt of the given length.
func nodeTimeout(share time.Duration, trip distance.RoundTrip) time.Duration {
	hop := min(share/8, trip.Stretch(maxHop, 2))
	return min(max(share-hop, time.Millisecond), protocol.MaxDeadline)
}

// send makes one request to one node. ctx is the caller's context, reqCtx the request's. If observe is
// set, the latency counts toward the hedging threshold. Hedges do not set it, because they would bias the
// sample.
func (c *Client) send(ctx, reqCtx context.Context, k *call, n *node, q *protocol.Request, p *response, observe bool) *Error {
	began := c.clock()
	*p = response{}
	q.RingVersion = 0
	if v := c.ring.Load(); v != nil && n.known.Load() < v.version && n.told.Swap(v.version) != v.version {
		q.RingVersion = v.version
	}
	exchange := k.exchange
	if exchange == nil {
		exchange = c.link.roundTrip
	}
	c.stats.attempts.Add(1)
	n.inFlight.Add(1)
	err := exchange(reqCtx, &n.target, q, p)
	n.inFlight.Add(-1)
	now := c.clock()
	took := time.Duration(now - began)
	n.seen(now, took)
	if observe {
		c.slow[q.Op].add(took) // a slow request counts even if it was canceled
	}
	if err != nil {
		return c.noResponse(ctx, reqCtx, k, n, took, err)
	}
	c.noteRingVersion(n, p.RingVersion)
	if p.Strong.Hot {
		c.hot.note(q, now)
	}
	if p.fault == nil || p.fault.Is(ErrNotFound) {
		k.known.learnTags(c.ring.Load(), q, p)
	}
	if p.fault == nil {
		k.known.learn(p)
		return nil
	}
	return c.refused(n, now, p)
}

// refused completes a node's error response and updates the node's health.
func (c *Client) refused(n *node, now int64, p *response) *Error {
	f := p.fault
	if p.Context != "" {
		f.Context = Context(p.Context)
	}
	f.Node, f.RequestID = p.ServedBy, p.requestID
	f.Endpoint = n.base
	switch f.Code {
	case protocol.Draining.String(), protocol.Starting.String():
		c.failed(n)
	case protocol.Overloaded.String():
		n.avoid(now, f.RetryAfter)
	}
	return f
}

// noResponse returns the error for an attempt that got no response.
func (c *Client) noResponse(ctx, reqCtx context.Context, k *call, n *node, took time.Duration, err error) *Error {
	f := &Error{Code: codeUnreachable, Outcome: Unknown, Retryable: true, Endpoint: n.base, Err: err}
	var ne *netError
	known := errors.As(err, &ne)
	if known && !ne.sent {
		f.Outcome = NotApplied
	}
	switch {
	case c.ctx.Err() != nil:
		f.Code = codeClosed
		f.Err = ErrClosed
		f.Retryable = false
		return f
	case errors.Is(reqCtx.Err(), context.Canceled): // by the caller or by a winning hedge
		f.Code = codeCanceled
		f.Err = context.Canceled
		f.Retryable = false
		return f
	case !time.Now().Before(k.deadline) || ctx.Err() != nil: // the whole call timed out, not just this attempt
		f.Code, f.Err = codeTimeout, context.DeadlineExceeded
		if took >= stuckAfter {
			c.failed(n)
		}
		return f
	case errors.Is(err, errBadAnswer):
		f.Code = codeBadAnswer
	}
	if !known || !ne.stale {
		if !errors.Is(err, context.DeadlineExceeded) || took >= stuckAfter {
			c.failed(n)
		}
	}
	return f
}
