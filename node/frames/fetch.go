package frames

import (
	"sync"

	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// fetcher refreshes the ring for requests that name an unknown bucket, which may just have been created
// through another node, or whose client has seen a newer ring. One fetch serves all requests queued during
// the previous one. It starts after they arrived, so it sees every change that preceded them.
type fetcher struct {
	s      *Server
	signal chan struct{}
	mu     sync.Mutex
	queue  []waitingForRing
}

type waitingForRing struct {
	p *pending
	q protocol.Request
}

// maxFetching bounds the requests that wait for a fetch, which takes milliseconds.
const maxFetching = 4096

func newFetcher(s *Server) *fetcher { return &fetcher{s: s, signal: make(chan struct{}, 1)} }

func (f *fetcher) add(p *pending, q *protocol.Request) {
	f.mu.Lock()
	full := len(f.queue) >= maxFetching
	if !full {
		f.queue = append(f.queue, waitingForRing{p, *q})
	}
	f.mu.Unlock()
	if full {
		f.s.count.shed.Add(1)
		p.c.refuse(p, render.Refuse(protocol.Overloaded, "too many requests are waiting for a newer ring"))
		return
	}
	wake(f.signal)
}

// run returns when the server closes. Requests still queued are dropped with their connections.
func (f *fetcher) run() {
	for {
		select {
		case <-f.signal:
		case <-f.s.ctx.Done():
			return
		}
		f.mu.Lock()
		todo := f.queue
		f.queue = nil
		f.mu.Unlock()
		if len(todo) == 0 {
			continue
		}
		f.s.Backend.RefreshRing(f.s.ctx)
		ring := f.s.Backend.Ring()
		var batch []*step.Request
		for i := range todo {
			w := &todo[i]
			if _, fault := f.s.prepare(w.p, &w.q, ring); fault == nil {
				batch = append(batch, &w.p.req)
			} else if fault != served {
				w.p.c.refuse(w.p, fault)
			}
		}
		if len(batch) > 0 {
			f.s.Backend.Submit(ring, batch)
		}
	}
}
