package main

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/internal/testing/testcluster"
)

const want = `minute 0: 5 of 8 concurrent requests allowed
minute 2: 2 of 8 concurrent requests allowed
minute 60: 5 of 8 concurrent requests allowed
`

func TestExample(t *testing.T) {
	addr := testcluster.Single(t)
	for range 2 {
		var out strings.Builder
		if err := run(addr, &out); err != nil || out.String() != want {
			t.Fatalf("error %v, output:\n%s", err, &out)
		}
	}

	// An unknown outcome denies the request and costs one token.
	lossy, err := client.New(client.Config{Endpoints: []string{addr}, Dial: testcluster.DialLossy, MaxAttempts: 1, Timeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	defer lossy.Close()
	l := limiter{bucket: lossy.Bucket("example-limits"), burst: 2, interval: time.Minute}
	now := time.Now()
	for i, want := range []error{client.ErrOutcomeUnknown, client.ErrOutcomeUnknown, nil} {
		if ok, err := l.allow(t.Context(), "k", now); ok || !errors.Is(err, want) {
			t.Errorf("request %d: %v, %v; want false, %v", i, ok, err, want)
		}
	}
}
