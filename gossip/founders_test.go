package gossip

import (
	"fmt"
	"net"
	"slices"
	"testing"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/testing/freeport"
)

// The --join addresses may name a node by any address that leads to it, and need not
// name this one.
func TestFoundersAreFoundUnderAnyAddress(t *testing.T) {
	free, err := net.Listen("tcp", "127.0.0.1:0") // nobody's: it speaks no gossip
	if err != nil {
		t.Fatal(err)
	}
	defer free.Close()
	b := start(t, 2, 0, func(c *Config) { c.Bind = "0.0.0.0:0" })
	c := start(t, 3, 0, nil)
	far := fmt.Sprintf("127.0.0.2:%d", b.Port()) // b advertises an interface, or 127.0.0.1
	for name, x := range map[string]struct {
		join  []string
		count int
		found []byte
	}{
		"none":                      {nil, 1, []byte{1}},
		"one not there":             {[]string{c.Addr(), free.Addr().String()}, 3, []byte{1, 3}},
		"an address not advertised": {[]string{far, c.Addr()}, 3, []byte{1, 2, 3}},
		"one node twice":            {[]string{far, b.Addr(), c.Addr()}, 3, []byte{1, 2, 3}},
		"a host name":               {[]string{fmt.Sprintf("localhost:%d", c.Port())}, 2, []byte{1, 3}},
	} {
		t.Run(name, func(t *testing.T) {
			a := start(t, 1, 0, joining(x.join...))
			eventually(t, name, func() bool {
				count, found := a.Founders()
				for _, id := range x.found {
					if !slices.Contains(found, hashring.SID{id}) {
						return false
					}
				}
				return count == x.count && len(found) == len(x.found)
			})
			if err := a.Close(); err != nil {
				t.Fatal(err)
			}
		})
	}
	port, err := freeport.Block(1)
	if err != nil {
		t.Fatal(err)
	}
	a := start(t, 9, 0, func(cfg *Config) {
		cfg.Bind, cfg.Join = fmt.Sprintf("0.0.0.0:%d", port), []string{fmt.Sprintf("127.0.1.1:%d", port), c.Addr()}
	})
	eventually(t, "its own name does not count as another node", func() bool {
		count, found := a.Founders()
		return count == 2 && len(found) == 2
	})
}
