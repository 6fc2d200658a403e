package client

import (
	"context"
	"errors"
	"testing"
	"time"
)

// In both modes, and through real nodes, a write that is sent again with its idempotency key leaves later writes alone.
func TestARetryLeavesLaterWritesAlone(t *testing.T) {
	for _, cfg := range []BucketConfig{{}, {Mode: "strong"}} {
		b := bucketOf(t, realClient(t), cfg)
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		defer cancel()
		var everywhere []PutOption // so that whichever owner gets the retry has seen the first attempt
		if cfg.Mode == "" {
			everywhere = []PutOption{All()}
		}

		put := append([]PutOption{IdempotencyKey(NewIdempotencyKey())}, everywhere...)
		must(b.Put(ctx, "deleted", []byte("old"), put...))
		must(b.Delete(ctx, "deleted"))
		must(b.Put(ctx, "deleted", []byte("old"), put...))
		if v, err := b.Get(ctx, "deleted"); !errors.Is(err, ErrNotFound) {
			t.Errorf("mode %q: a retried put has brought back %+v (%v)", cfg.Mode, v, err)
		}

		key := IdempotencyKey(NewIdempotencyKey())
		must(b.Delete(ctx, "written", key))
		must(b.Put(ctx, "written", []byte("new"), everywhere...))
		must(b.Delete(ctx, "written", key))
		if _, err := b.Get(ctx, "written"); err != nil {
			t.Errorf("mode %q: after a retried delete: %v", cfg.Mode, err)
		}

		key = IdempotencyKey(NewIdempotencyKey())
		must(b.Increment(ctx, "n", 1, Stripes(2)))
		must(b.Delete(ctx, "n", key))
		for range 8 {
			must(b.Increment(ctx, "n", 1, Stripes(16)))
		}
		must(b.Delete(ctx, "n", key))
		counterIs(ctx, t, b, "n", 8)
	}
}
