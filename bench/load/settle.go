package load

import (
	"context"
	"time"

	"github.com/quoratedb/quorate/internal/workload"
)

const (
	settleStep  = 500 * time.Millisecond
	settleCores = 0.10 // total CPU usage below which the servers count as idle
)

// Settle returns once the servers are idle, or after limit.
func Settle(ctx context.Context, pids []int, limit time.Duration) error {
	until := time.Now().Add(limit)
	for before := SampleProcs(pids).CPU; time.Now().Before(until); {
		if err := workload.Sleep(ctx, settleStep); err != nil {
			return err
		}
		now := SampleProcs(pids).CPU
		if now-before < settleCores*settleStep.Seconds() {
			return nil
		}
		before = now
	}
	return nil
}
