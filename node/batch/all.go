package batch

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// nearBackupWidth is how many requests of one call of a backup run at a time in one room.
const nearBackupWidth = 64

// AllOrFailure returns the function with which one call of a backup or restore reaches the shards. That runs requests
// concurrently, and returns their replies, or else one reply that is not Answered. It starts no request after one has
// failed. All its uses share one deadline. cfg's Count and Reads do not matter.
//
// It takes no further slots: a backup that had to run narrow would miss its deadline, and start again.
func AllOrFailure(ctx context.Context, cfg Config) func([]*step.Request) ([]*step.Reply, *step.Reply) {
	deadline := cfg.Started.Add(cmp.Or(cfg.Timeout, step.DeadlineAt(cfg.RoundTrip)))
	width := cfg.RoundTrip.Widen(nearBackupWidth, farWidth)
	do := func(req *step.Request) *step.Reply {
		req.Timeout = deadline.Sub(cfg.Now())
		if req.Timeout <= 0 {
			return &step.Reply{Code: protocol.Overloaded, Detail: "the deadline passed before all keys were served"}
		}
		return cfg.Visit.Do(ctx, req)
	}
	return func(reqs []*step.Request) ([]*step.Reply, *step.Reply) { return untilFailure(reqs, width, do) }
}

func untilFailure(reqs []*step.Request, width int, do func(*step.Request) *step.Reply) ([]*step.Reply, *step.Reply) {
	replies := make([]*step.Reply, len(reqs))
	var started atomic.Int64
	var failed atomic.Pointer[step.Reply]
	var workers sync.WaitGroup
	for range min(len(reqs), width) {
		workers.Go(func() {
			for failed.Load() == nil {
				i := int(started.Add(1)) - 1
				if i >= len(reqs) {
					return
				}
				replies[i] = do(reqs[i])
				if !replies[i].Answered() {
					failed.CompareAndSwap(nil, replies[i])
				}
			}
		})
	}
	workers.Wait()
	return replies, failed.Load()
}
