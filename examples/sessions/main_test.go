package main

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/internal/testing/testcluster"
)

const want = `1 h session after 0.5 s: user "alice"
0.2 s session after 0.5 s: user ""
1 h session after logout: user ""
`

func TestExample(t *testing.T) {
	addr := testcluster.Single(t)
	for range 2 {
		var out strings.Builder
		if err := run(addr, &out); err != nil || out.String() != want {
			t.Fatalf("error %v, output:\n%s", err, &out)
		}
	}

	// login never hands out an ID whose write has an unknown outcome.
	lossy, err := client.New(client.Config{Endpoints: []string{addr}, Dial: testcluster.DialLossy, MaxAttempts: 1, Timeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	defer lossy.Close()
	s := sessions{lossy.Bucket("example-sessions")}
	if id, err := s.login(t.Context(), "carol", time.Hour); id != "" || !errors.Is(err, client.ErrOutcomeUnknown) {
		t.Errorf("login: %q, %v; want an unknown outcome", id, err)
	}
}
