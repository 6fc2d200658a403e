package bench

import (
	"context"
	"sync"
	"sync/atomic"
)

// hotKey is the key that all workers of a verifying run share. Verification needs one writer at a time, so
// workers take turns at writing it. Any number of them read it meanwhile.
type hotKey struct {
	writer sync.Mutex
	state  keyState                 // guarded by writer
	acked  atomic.Pointer[keyState] // a copy of state after the last write
}

func newHotKey(name string) *hotKey {
	h := &hotKey{state: keyState{name: name}}
	h.acked.Store(&keyState{name: name})
	return h
}

// operateHot reads or writes the hot key, and reports which it did. A worker that finds another one
// writing reads instead, because waiting would limit the whole run to the rate of one writer.
func (w *worker) operateHot(ctx context.Context, read bool) (didRead bool, f *failure) {
	h := w.b.hot
	if !read && h.writer.TryLock() {
		defer h.writer.Unlock()
		f = w.verifiedWrite(ctx, &h.state)
		state := h.state
		h.acked.Store(&state)
		return false, f
	}
	before := *h.acked.Load()
	before.attempt = ^uint64(0) // the read may see any write that begins before it ends
	return true, w.verifiedRead(ctx, &before)
}
