package client

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"
)

// counterIs reads a counter both ways. While all nodes are up, default quorums overlap.
func counterIs(ctx context.Context, t *testing.T, b *Bucket, key string, want int64) *Counter {
	t.Helper()
	n, err := b.Counter(ctx, key)
	if err != nil || n.Value != want {
		t.Fatalf("%+v %v, want %d", n, err, want)
	}
	if v, err := b.Get(ctx, key); err != nil || string(v.Data) != fmt.Sprint(want) {
		t.Fatalf("as a value: %+v %v", v, err)
	}
	return n
}

// Counters in an eventual bucket, at real nodes.
func TestEventualCounter(t *testing.T) {
	b := bucketOf(t, realClient(t), BucketConfig{})
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	once := IdempotencyKey(fmt.Sprintf("%d-a", time.Now().UnixMilli()))
	for range 4 {
		if n, err := b.Increment(ctx, "n", 5, once); err != nil || n.Value != 5 {
			t.Fatalf("a repeated increment gave %+v, %v; want 5", n, err)
		}
	}
	seen := counterIs(ctx, t, b, "n", 5)
	must(b.Increment(ctx, "n", -2, NoIdempotencyKey(), All()))
	if _, err := b.Put(ctx, "n", nil); !errors.Is(err, ErrConflict) {
		t.Error(err)
	}
	must(b.Delete(ctx, "n", With(seen.Context)))
	counterIs(ctx, t, b, "n", -2)
	must(b.Delete(ctx, "n", All()))
	if _, err := b.Counter(ctx, "n"); !errors.Is(err, ErrNotFound) {
		t.Error(err)
	}
	must(b.Put(ctx, "n", []byte("1")))
	if _, err := b.Counter(ctx, "n"); !errors.Is(err, ErrConflict) {
		t.Error(err)
	}
}

// Striped counters in both modes, at real nodes.
func TestStripedCounter(t *testing.T) {
	for _, cfg := range []BucketConfig{{}, {Mode: "strong"}} {
		b := bucketOf(t, realClient(t), cfg)
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		defer cancel()
		now := time.Now().UnixMilli()
		for i := range 24 {
			must(b.Increment(ctx, "n", 1, Stripes(4), IdempotencyKey(fmt.Sprintf("%d-%d", now, i%12))))
		}
		before := counterIs(ctx, t, b, "n", 12)
		if n := must(b.Increment(ctx, "n", 100, Stripes(6))); n.Value >= 112 {
			t.Errorf("one stripe holds all: %+v", n)
		}
		must(b.Increment(ctx, "n", 1000))
		if counterIs(ctx, t, b, "n", 1112).ETag == before.ETag {
			t.Error("the ETag has not changed")
		}
		until(t, "a listing shows one key with the sum", func() error {
			var rows []string
			for row, err := range b.List(ctx, ListOptions{Values: true}) {
				if err != nil {
					return err
				}
				rows = append(rows, row.Key+"="+string(row.Data))
			}
			if fmt.Sprint(rows) != "[n=1112]" {
				return fmt.Errorf("the listing has %q, want n=1112", rows)
			}
			return nil
		})
		if _, err := b.Put(ctx, "n", nil); !errors.Is(err, ErrConflict) {
			t.Error(err)
		}
		must(b.Delete(ctx, "n"))
		if _, err := b.Counter(ctx, "n"); !errors.Is(err, ErrNotFound) {
			t.Error(err)
		}
		must(b.Increment(ctx, "n", 7, Stripes(8)))
		counterIs(ctx, t, b, "n", 7)
	}
}
