package node

import (
	"slices"
	"testing"
)

// By default, host names are checked only if the API listens on loopback.
func TestAllowedHosts(t *testing.T) {
	for _, c := range []struct {
		api, listens string
		set, want    []string
	}{
		{"127.0.0.1:7400", "127.0.0.1:7400", nil, []string{"127.0.0.1", "127.0.0.1"}},
		{"n1.test:7400", "127.0.0.1:7400", nil, []string{"n1.test", "127.0.0.1"}},
		{"[::1]:7400", "[::1]:7400", nil, []string{"::1", "::1"}},
		{"10.0.0.1:7400", "10.0.0.1:7400", nil, nil},
		{":7400", "[::]:7400", nil, nil},
		{"n1.test:7400", "10.0.0.1:7400", []string{"db.test"}, []string{"db.test", "n1.test", "10.0.0.1"}},
		{"127.0.0.1:7400", "127.0.0.1:7400", []string{"*"}, []string{"*", "127.0.0.1", "127.0.0.1"}},
	} {
		p := ports{api: &memListener{addr: c.listens}, apiAddr: c.listens}
		if got := p.allowedHosts(Config{API: c.api, AllowedHosts: c.set}); !slices.Equal(got, c.want) {
			t.Errorf("%s with %q: %q, want %q", c.api, c.set, got, c.want)
		}
	}
}
