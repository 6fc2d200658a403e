package main

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/internal/testcluster"
	"golang.org/x/sync/errgroup"
)

const want = `alice holds the lock; write accepted: true
alice stalls and bob takes over; write accepted: true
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
	l := lock{bucket: lossy.Bucket("example-locks"), key: "k", lease: 50 * time.Millisecond}
	if token, err := l.acquire(t.Context(), "lost"); token != "" || !errors.Is(err, client.ErrOutcomeUnknown) {
		t.Fatalf("acquire: %q, %v; want an unknown outcome", token, err)
	}
	c, err := client.New(client.Config{Endpoints: []string{addr}, Timeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	l.bucket = c.Bucket("example-locks")
	start := time.Now()
	tokens := make([]client.ETag, 4)
	var g errgroup.Group
	for i := range tokens {
		g.Go(func() (err error) {
			tokens[i], err = l.acquire(t.Context(), "waiter")
			return err
		})
	}
	if err := g.Wait(); err != nil {
		t.Fatal(err)
	}
	if took := time.Since(start); took < 4*l.lease {
		t.Errorf("four takeovers took %v: a holder did not get its whole lease", took)
	}

	// Former holders cannot release the current holder's lock.
	last, err := l.acquire(t.Context(), "last")
	if err != nil {
		t.Fatal(err)
	}
	for _, token := range tokens {
		if err := l.release(t.Context(), token); err != nil {
			t.Error(err)
		}
	}
	if v, err := l.bucket.Head(t.Context(), l.key); err != nil || v.ETag != last {
		t.Errorf("the lock is %+v, %v; want version %s", v, err, last)
	}
}
