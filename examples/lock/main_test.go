package main

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/internal/testing/testcluster"
	"golang.org/x/sync/errgroup"
)

const want = `alice holds the lock; write accepted: true
alice stalls, her lock expires and bob takes it; write accepted: true
alice resumes; write accepted: false
the report holds bob's draft
`

func TestExample(t *testing.T) {
	addr := testcluster.Single(t)
	for range 2 {
		var out strings.Builder
		if err := run(addr, &out); err != nil || out.String() != want {
			t.Fatalf("error %v, output:\n%s", err, &out)
		}
	}

	// An acquisition with an unknown outcome yields no token and does not block others.
	lossy, err := client.New(client.Config{Endpoints: []string{addr}, Dial: testcluster.DialLossy, MaxAttempts: 1, Timeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	defer lossy.Close()
	l := lock{bucket: lossy.Bucket("example-locks"), key: "k", ttl: 50 * time.Millisecond}
	if h, err := l.acquire(t.Context(), "lost"); h != nil || !errors.Is(err, client.ErrOutcomeUnknown) {
		t.Fatalf("acquire: %v, %v; want an unknown outcome", h, err)
	}
	c, err := client.New(client.Config{Endpoints: []string{addr}, Timeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	l.bucket = c.Bucket("example-locks")
	former := takeTurns(t, l)

	l.ttl = time.Hour
	last, err := l.acquire(t.Context(), "last")
	if err != nil {
		t.Fatal(err)
	}
	for _, h := range former {
		h.until = time.Now().Add(time.Minute) // as if its clock had stood still
		if err := h.renew(t.Context()); !errors.Is(err, client.ErrPreconditionFailed) ||
			h.release(t.Context()) != nil || h.token.Compare(last.token) >= 0 {
			t.Errorf("a former holder with token %v renews with %v", h.token, err)
		}
	}
	keepAlive(t, last)
}

// takeTurns lets four waiters acquire the lock and never release it.
func takeTurns(t *testing.T, l lock) []*hold {
	start, holds := time.Now(), make([]*hold, 4)
	var g errgroup.Group
	for i := range holds {
		g.Go(func() (err error) {
			holds[i], err = l.acquire(t.Context(), "waiter")
			return err
		})
	}
	if err := g.Wait(); err != nil {
		t.Fatal(err)
	}
	if took := time.Since(start); took < 3*(l.ttl-2*time.Millisecond) {
		t.Errorf("three expiries took %v: a holder did not get its whole ttl", took)
	}
	return holds
}

// keepAlive makes a renewal due, waits for it, and then lets the next one find the lock gone.
func keepAlive(t *testing.T, h *hold) {
	acquired := h.etag
	h.until = time.Now().Add(time.Minute)
	err := h.while(t.Context(), func(ctx context.Context) error {
		for {
			if v, err := h.bucket.Get(ctx, h.key); err != nil || v.ETag != acquired {
				return err
			}
		}
	})
	if _, gone := h.bucket.Get(t.Context(), h.key); err != nil || h.etag == acquired || !errors.Is(gone, client.ErrNotFound) {
		t.Errorf("after the work: %v, and the key is %v; want it renewed and released", err, gone)
	}
	h.until = time.Now().Add(time.Minute)
	err = h.while(t.Context(), func(ctx context.Context) error { <-ctx.Done(); return nil })
	if !errors.Is(err, client.ErrPreconditionFailed) {
		t.Errorf("work without the lock ended with %v", err)
	}
}
