package client

import "sync/atomic"

// budget is a token bucket that calls refill: a share of 0.1 allows one retry per ten calls. It keeps
// retries from multiplying the load on an overloaded cluster.
type budget struct {
	tokens atomic.Int64 // thousandths
	share  int64        // thousandths earned per call
	limit  int64
}

const oneToken = 1000

// newBudget returns a full budget of burst tokens.
func newBudget(share float64, burst int) *budget {
	b := &budget{share: int64(share * oneToken), limit: int64(burst) * oneToken}
	b.tokens.Store(b.limit)
	return b
}

// earn credits one call's share.
func (b *budget) earn() {
	if b.tokens.Load() < b.limit {
		// Concurrent calls may overshoot the limit slightly, which is harmless.
		b.tokens.Add(b.share)
	}
}

// take spends a token and reports whether one was available.
func (b *budget) take() bool {
	for {
		have := b.tokens.Load()
		if have < oneToken {
			return false
		}
		if b.tokens.CompareAndSwap(have, have-oneToken) {
			return true
		}
	}
}
