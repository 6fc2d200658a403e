package demo

import (
	"context"
	"sync"
	"time"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/internal/workload"
)

// The demo's hot key. Relief needs requests that overlap. A steady load would have to be heavy for that,
// so the requests come in bursts, and the demo's nodes have a low --hot-key-rate.
const (
	crowdKey    = "demo-hot"
	crowdEvery  = 400 * time.Millisecond
	crowdReads  = 24
	crowdWrites = 6
	hotKeyRate  = "30"
)

// crowd sends bursts of requests for the hot key until ctx is done. They go to the first node that works.
func crowd(ctx context.Context, b *client.Bucket) {
	for workload.Sleep(ctx, crowdEvery) == nil {
		burst(ctx, b)
	}
}

// burst sends the reads and writes all at once. Only their arrival matters, not their results.
func burst(ctx context.Context, b *client.Bucket) {
	var wg sync.WaitGroup
	for range crowdWrites {
		wg.Go(func() { _, _ = b.Put(ctx, crowdKey, []byte("everybody wants this value"), client.NoIdempotencyKey()) })
	}
	for range crowdReads {
		wg.Go(func() { _, _ = b.Get(ctx, crowdKey) })
	}
	wg.Wait()
}
