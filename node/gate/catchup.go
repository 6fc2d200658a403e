package gate

import (
	"context"
	"sync"

	"github.com/quoratedb/quorate/node/loop"
)

// ringFetches lets all requests that need a newer ring share fetches, of which one runs at a time.
type ringFetches struct {
	mu      sync.Mutex
	next    chan struct{} // closed after the next fetch to begin; nil if nobody waits for one
	running bool
	stopped bool
}

// CatchUp brings the node's ring up to date. It returns after a fetch that began after the call, and so has seen
// every change before it, or when ctx ends.
func (g *Gate) CatchUp(ctx context.Context) {
	loop.StepAside(ctx)
	f := &g.fetches
	f.mu.Lock()
	if f.stopped {
		f.mu.Unlock()
		return
	}
	if f.next == nil {
		f.next = make(chan struct{})
	}
	fetched := f.next
	if !f.running {
		f.running = true
		g.background.Go(g.fetchWhileWanted) // not on this goroutine, whose client may leave while others wait
	}
	f.mu.Unlock()

	select {
	case <-fetched:
	case <-ctx.Done():
	}
}

func (g *Gate) fetchWhileWanted() {
	f := &g.fetches
	for {
		f.mu.Lock()
		fetched := f.next
		f.next = nil
		f.running = fetched != nil
		f.mu.Unlock()

		if fetched == nil {
			return
		}
		g.cfg.Backend.RefreshRing(g.serving)
		close(fetched)
	}
}

// stopFetching makes sure that no further goroutine is started.
func (g *Gate) stopFetching() {
	g.fetches.mu.Lock()
	defer g.fetches.mu.Unlock()
	g.fetches.stopped = true
}
