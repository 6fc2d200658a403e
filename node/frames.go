package node

import (
	"context"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/frames"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/stripes"
	"github.com/quoratedb/quorate/protocol"
)

// serveFrames starts the frames server if its port is open.
func (n *Node) serveFrames(p *ports) {
	if p.frames == nil {
		return
	}
	n.framesAddr = p.frames.Addr().String()
	frames.Serve(p.frames, frames.Config{
		Gate:    n.clients,
		Backend: backend{n},
		Self: func() render.Self {
			id := n.store.Identity()
			return render.Self{SID: id.SID, Node: n.cfg.Name, Cluster: id.Cluster}
		},
		MaxConns: n.maxConns.frames,
		Log:      n.log,
	})
}

// FramesAddr returns the listen address for frames, or "" if they are disabled.
func (n *Node) FramesAddr() string { return n.framesAddr }

// Submit implements frames.Backend.
func (b backend) Submit(ring *hashring.Ring, reqs []*step.Request) {
	for len(reqs) > submitMax {
		b.n.router.submit(ring, reqs[:submitMax])
		reqs = reqs[submitMax:]
	}
	b.n.router.submit(ring, reqs)
}

// submitMax is how many requests are submitted at a time: about as many as one read from a connection
// yields.
const submitMax = 64

// submit queues at most submitMax requests without waiting for replies. Requests for the same shard are
// queued together, so they share a wake-up and a batch.
func (r *router) submit(ring *hashring.Ring, reqs []*step.Request) {
	var at [submitMax]int
	for i, req := range reqs {
		if at[i] = r.shardOf(ring, req); stripes.Spread(req) {
			at[i] = -1
			go func() { r.reply(req.Waiter, r.striped.Do(context.Background(), req)) }() // ends by the request's deadline
		}
	}
	var buf [submitMax]step.Event
	for i, s := range r.shards {
		events := buf[:0]
		for k, req := range reqs {
			if at[k] == i {
				events = append(events, step.Event{Request: req})
			}
		}
		if len(events) == 0 {
			continue
		}
		if s.mailbox.late() { // queueing more would only raise the latency of all requests
			for _, e := range events {
				r.reply(e.Request.Waiter, late(e.Request))
			}
			continue
		}
		for _, e := range events[s.mailbox.putAll(events, maxMailbox):] {
			r.reply(e.Request.Waiter, busy(e.Request))
		}
	}
}

// late sheds a request for a shard that has not kept up for a while.
func late(req *step.Request) *step.Reply {
	return &step.Reply{Code: protocol.Overloaded, Outcome: fate(req, protocol.NotApplied), Detail: "requests wait too long for this shard", RetryAfter: render.ShedRetryAfter}
}

// putAll appends as many items as fit within bound and returns their number.
func (q *queue[T]) putAll(items []T, bound int) int {
	q.mu.Lock()
	n := min(len(items), max(0, bound-len(q.items)))
	first := len(q.items) == 0 && n > 0
	q.items = append(q.items, items[:n]...)
	if first {
		q.since = time.Since(q.began)
	}
	q.mu.Unlock()
	if first {
		q.wake()
	}
	return n
}
