package node

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/testing/trusttest"
	"github.com/quoratedb/quorate/internal/trust"
	"github.com/quoratedb/quorate/node/membership"
	"github.com/quoratedb/quorate/node/store"
)

// savedRing is a store that holds only a ring state.
type savedRing struct {
	membership.Store
	state *hashring.State
	err   error
}

func (s savedRing) Identity() store.Identity            { return store.Identity{} }
func (s savedRing) RingState() (*hashring.State, error) { return s.state, s.err }

// The peer port is served before membership has published the saved ring.
func TestTheSavedTrustModeAppliesFromTheFirstConnection(t *testing.T) {
	dir := trusttest.New(t).Node("n1")
	required, plain := savedRing{state: &hashring.State{TrustRequired: true}}, savedRing{state: &hashring.State{}}
	for name, c := range map[string]struct {
		dir   *trust.Dir
		mode  string
		saved savedRing
		plain bool
		err   error
	}{
		"new":                  {dir, "require", savedRing{}, false, nil},
		"new, joining":         {dir, "accept", savedRing{}, true, nil},
		"changing over":        {dir, "require", plain, true, nil},
		"flag left behind":     {dir, "accept", required, false, nil},
		"unreadable ring":      {dir, "accept", savedRing{err: errors.New("damaged")}, false, nil},
		"no directory":         {nil, "require", plain, true, nil},
		"directory taken away": {nil, "require", required, true, trust.ErrPlain},
	} {
		n, err := newNode(seams{}, Config{TrustMode: c.mode}, slog.New(slog.DiscardHandler))
		must(t, err)
		n.trust, n.membership = c.dir, membership.New(membership.Config{Store: c.saved})
		if err := n.loadTrustMode(c.saved); !errors.Is(err, c.err) || n.acceptsPlain() != c.plain {
			t.Errorf("%s: accepts plain %v, %v", name, n.acceptsPlain(), err)
		}
	}
}
