package membership

import (
	"context"
	"sync/atomic"
	"time"
)

// barrierSpacing is the minimum interval between Raft barriers for readers. Every voter syncs an entry for
// each barrier, and any client can trigger one by naming a bucket that does not exist.
const barrierSpacing = 100 * time.Millisecond

// barriers lets readers of the newest ring state share the leader's Raft barriers. One runs at a time and
// serves all callers that arrived before it began.
type barriers struct {
	begun atomic.Uint64
	turn  chan struct{} // a lock that guards the fields below
	last  time.Time     // when the last barrier began
	ok    bool          // whether it succeeded
}

func newBarriers() *barriers { return &barriers{turn: make(chan struct{}, 1)} }

// wait returns once a barrier that began after the call has ended.
func (b *barriers) wait(ctx context.Context, barrier func(context.Context) error) error {
	before := b.begun.Load()
	select {
	case b.turn <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-b.turn }()
	if b.begun.Load() != before && b.ok {
		return nil // another caller's barrier began while this one was waiting
	}
	if rest := barrierSpacing - time.Since(b.last); rest > 0 {
		select {
		case <-time.After(rest):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	b.last = time.Now()
	b.begun.Add(1)
	err := barrier(ctx)
	b.ok = err == nil
	return err
}
