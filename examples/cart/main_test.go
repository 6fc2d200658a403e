package main

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/internal/testing/testcluster"
)

const want = `both devices see [bread milk]
the phone saves [bread]
the laptop saves [bread eggs milk]
2 siblings merge into [bread eggs]
`

func TestExample(t *testing.T) {
	addr := testcluster.Single(t)
	for range 2 {
		var out strings.Builder
		if err := run(addr, &out); err != nil || out.String() != want {
			t.Fatalf("error %v, output:\n%s", err, &out)
		}
	}

	// Concurrent devices create one cart, and each saves again after an unknown outcome.
	lossy, err := client.New(client.Config{Endpoints: []string{addr}, Dial: testcluster.DialLossy, MaxAttempts: 1, Timeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	defer lossy.Close()
	carts, items := lossy.Bucket("example-carts"), []string{"a", "b", "c"}
	var wg sync.WaitGroup
	for _, item := range items {
		d, err := load(t.Context(), carts, "k")
		if err != nil {
			t.Error(err)
			break
		}
		d.add(item)
		wg.Go(func() {
			for range 2 {
				if err := save(t.Context(), carts, "k", d); !errors.Is(err, client.ErrOutcomeUnknown) {
					t.Errorf("save: %v, want an unknown outcome", err)
				}
			}
		})
	}
	wg.Wait()
	if d, err := load(t.Context(), carts, "k"); err != nil || !slices.Equal(d.items(), items) {
		t.Errorf("load: %v, %v; want %v", d, err, items)
	}
}
