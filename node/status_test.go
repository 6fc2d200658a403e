package node

import (
	"encoding/json"
	"testing"

	"github.com/quoratedb/quorate/internal/testing/leaktest"
)

// A node queries its shards between their steps.
func TestStatusOfARunningNode(t *testing.T) {
	leaktest.Check(t)
	n := startNode(t, t.TempDir())
	defer stopNode(t, n)
	for _, c := range []struct{ method, path, member string }{
		{"GET", "/v1/hints", "targets"},
		{"GET", "/v1/hints?partition=3", "targets"},
		{"GET", "/v1/repair", "nodes"},
		{"POST", "/v1/repair", "asked"},
	} {
		status, b := ask(t, n, c.method, c.path, nil)
		var doc map[string]json.RawMessage
		if err := json.Unmarshal(b, &doc); err != nil || status/100 != 2 || len(doc[c.member]) < 2 {
			t.Errorf("%s %s: got %d %s, want 2xx and JSON with the member %q", c.method, c.path, status, b, c.member)
		}
	}
}
