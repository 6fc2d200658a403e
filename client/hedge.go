package client

import (
	"context"
	"sync"
	"time"

	"github.com/quoratedb/quorate/protocol"
)

const (
	// minHedgeDelay keeps scheduler noise from triggering hedges.
	minHedgeDelay = 500 * time.Microsecond
	// hedgeBurst is the number of hedges allowed before HedgeShare applies.
	hedgeBurst = 10
	// hedgeGrace is how long a losing hedge may continue. Its node serves it anyway, and canceling it
	// would close the connection.
	hedgeGrace = 50 * time.Millisecond
	// maxHedgeFactor caps the hedge delay, as a multiple of the 95th percentile.
	maxHedgeFactor = 8
	// A winning hedge shortens the delay by 10% and a losing one lengthens it by 3%. About one hedge in
	// five therefore wins, and hedging stops at saturation, when all nodes are equally slow.
	hedgeWon, hedgeLost = 900, 1030
)

// adjustHedgeFactor adapts the hedge delay to the result of a hedge.
func (c *Client) adjustHedgeFactor(won bool) {
	factor := int64(hedgeLost)
	if won {
		factor = hedgeWon
	}
	c.hedgeFactor.Store(min(max(c.hedgeFactor.Load()*factor/1000, 1000), maxHedgeFactor*1000))
}

// hedgeAfter returns the delay before a second node is asked, or 0 for no hedge.
func (c *Client) hedgeAfter(k *call, share time.Duration) time.Duration {
	if k.noHedge || !k.keyed || k.req.Op.Writes() || c.hedges == nil || k.primaryOnly() {
		return 0
	}
	c.hedges.earn()
	wait := c.slow[k.req.Op].get()
	if wait == 0 {
		return 0
	}
	wait = max(wait, minHedgeDelay) * time.Duration(c.hedgeFactor.Load()) / 1000
	if wait >= share {
		return 0
	}
	return wait
}

// hedgedRead is a read that may go to two nodes. The first usable response wins, and the other request is
// canceled.
type hedgedRead struct {
	call        *call
	first       *node
	cancelFirst context.CancelFunc
	req         protocol.Request // of the second request; a copy, because the first one modifies the call's

	mu     sync.Mutex
	over   bool               // the first request has returned
	cancel context.CancelFunc // cancels the second request; nil until it is sent
	second chan *Error        // result of the second request
	node   *node
	resp   response
}

// hedged is like send, but asks a second node if the first has not responded after wait. cancelFirst cancels
// reqCtx, the first request's context.
func (c *Client) hedged(ctx, reqCtx context.Context, cancelFirst context.CancelFunc, k *call, n *node, share, wait time.Duration) *Error {
	d := &hedgedRead{call: k, first: n, cancelFirst: cancelFirst, req: k.req, second: make(chan *Error, 1)}
	timer := time.AfterFunc(wait, func() {
		if c.enter() {
			defer c.wg.Done()
			c.sendHedge(ctx, d, share-wait)
		}
	})
	f := c.send(ctx, reqCtx, k, n, &k.req, &k.resp, true)
	timer.Stop()
	d.mu.Lock()
	d.over = true
	cancelSecond := d.cancel
	d.mu.Unlock()
	if cancelSecond == nil {
		return f
	}
	if endsHedgedRead(f) {
		time.AfterFunc(c.trips.longest().Stretch(hedgeGrace, 4), cancelSecond)
		c.adjustHedgeFactor(false)
		return f // the first request wins
	}
	defer cancelSecond()
	var second *Error
	select {
	case second = <-d.second:
	case <-ctx.Done():
		return f
	}
	k.try(d.node)
	if second == nil {
		c.stats.hedgeWins.Add(1)
		c.adjustHedgeFactor(true)
		k.resp = d.resp
		return nil
	}
	if ctx.Err() == nil && f.Code == codeCanceled || !second.Retryable {
		return second
	}
	return f
}

// sendHedge sends the second request of a hedged read.
func (c *Client) sendHedge(ctx context.Context, d *hedgedRead, share time.Duration) {
	d.mu.Lock()
	if d.over {
		d.mu.Unlock()
		return
	}
	n := c.spare(d.call, d.first)
	if n == nil || !c.hedges.take() {
		d.mu.Unlock()
		return
	}
	reqCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), share)
	d.cancel = cancel
	d.node = n
	d.mu.Unlock()
	c.stats.hedges.Add(1)
	d.req.Timeout = nodeTimeout(share, c.trips.longest())
	f := c.send(ctx, reqCtx, d.call, n, &d.req, &d.resp, false)
	d.second <- f
	cancel()
	if endsHedgedRead(f) {
		d.cancelFirst()
	}
}

// endsHedgedRead reports whether the result of one request makes the other needless.
func endsHedgedRead(f *Error) bool { return f == nil || !f.Retryable && f.Code != codeCanceled }
