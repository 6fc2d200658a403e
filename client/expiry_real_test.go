package client

import (
	"errors"
	"fmt"
	"testing"
	"time"
)

// Every way to set, keep, renew and remove a ttl, at real nodes. No key is read after a short ttl is set
// except to see it gone, so a slow machine changes nothing.
func TestTTLInAStrongBucket(t *testing.T) {
	c := realClient(t)
	b, ctx := bucketOf(t, c, BucketConfig{Mode: "strong", TTL: 5 * time.Hour}), t.Context()
	hours := func(key string, want time.Duration) {
		t.Helper()
		for _, l := range []ReadLevel{Leader, Quorum, Replica} {
			if v := must(b.Get(ctx, key, Consistency(l))); v.TTL.Round(time.Hour) != want*time.Hour || want == 0 && v.TTL != 0 {
				t.Errorf("%s at level %d has %v left, want %d hours", key, l, v.TTL, want)
			}
		}
	}
	first := must(b.Put(ctx, "k", []byte("v"), ContentType("text/plain")))
	hours("k", 5)
	renewed := must(b.Expire(ctx, "k", 2*time.Hour, IfMatch(first.ETag)))
	hours("k", 2)
	if v := must(b.Get(ctx, "k")); string(v.Data) != "v" || v.ContentType != "text/plain" || v.ETag != renewed.ETag ||
		v.ETag == first.ETag {
		t.Errorf("after the renewal: %+v", v)
	}
	if _, err := b.Expire(ctx, "k", time.Hour, IfMatch(first.ETag)); !errors.Is(err, ErrPreconditionFailed) {
		t.Errorf("a renewal with an old ETag: %v", err)
	}
	must(b.Put(ctx, "k", nil, KeepTTL()))
	hours("k", 2)
	must(b.Expire(ctx, "k", 0))
	hours("k", 0)

	must(b.Increment(ctx, "n", 1, TTL(time.Hour)))
	must(b.Increment(ctx, "n", 1))
	if n := must(b.Counter(ctx, "n")); n.Value != 2 || n.TTL.Round(time.Hour) != time.Hour {
		t.Errorf("the counter: %+v", n)
	}
	if _, err := b.Increment(ctx, "striped", 1, Stripes(4)); !errors.Is(err, ErrConflict) {
		t.Errorf("a striped counter in a bucket with a ttl: %v", err)
	}

	must(b.Expire(ctx, "k", time.Millisecond))
	until(t, "the sweep has removed the key", func() error { // a stale read expires nothing
		if v, err := b.Get(ctx, "k", Consistency(Stale)); !errors.Is(err, ErrNotFound) {
			return fmt.Errorf("a stale read still finds %+v, %v", v, err)
		}
		return nil
	})
	if _, err := b.Expire(ctx, "k", time.Hour); !errors.Is(err, ErrNotFound) {
		t.Errorf("renewing an expired key: %v", err)
	}
	_, err := bucketOf(t, c, BucketConfig{}).Expire(ctx, "k", time.Hour)
	if e := fault(t, err); e.Code != "not_supported" || e.Outcome != NotApplied {
		t.Errorf("in an eventual bucket: %+v", e)
	}
}
