package httpapi

import (
	"context"
	"sync/atomic"
)

// refresher coalesces ring fetches so that one runs at a time. A request waits for a fetch that started
// after it arrived, so it sees every change that preceded it.
type refresher struct {
	fetch   func(context.Context) // bounded in time
	turn    chan struct{}         // a mutex that can be used in select
	started atomic.Uint64
}

func newRefresher(fetch func(context.Context)) *refresher {
	return &refresher{fetch: fetch, turn: make(chan struct{}, 1)}
}

// wait returns when a fetch that began after the call is done, or ctx ends.
func (f *refresher) wait(ctx context.Context) {
	before := f.started.Load()
	select {
	case f.turn <- struct{}{}:
	case <-ctx.Done():
		return
	}
	defer func() { <-f.turn }()
	if f.started.Load() != before {
		return // another caller fetched in the meantime
	}
	f.started.Add(1)
	// Other callers rely on this fetch, so it must outlive this request.
	f.fetch(context.WithoutCancel(ctx))
}
