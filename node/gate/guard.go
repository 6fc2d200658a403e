package gate

import (
	"context"
	"crypto/tls"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"
	"golang.org/x/time/rate"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/access"
	"github.com/quoratedb/quorate/node/loop"
)

// fetchEvery limits how often unknown tokens make the node fetch the ring, since anybody can send one.
const fetchEvery = time.Second

// guard is the part of a gate that knows the callers. Each node counts their limits on its own.
type guard struct {
	gate  *Gate
	now   func() time.Time
	tls   *tls.Config
	began time.Time

	// The callers that have no token.
	admin     *Caller // has an administrator's certificate
	anonymous *Caller // has shown no credentials, which the trust mode accept allows
	stranger  *Caller // has shown wrong ones

	tokens  atomic.Pointer[tokens]
	rebuild sync.Mutex

	fetch     singleflight.Group
	fetchRate *rate.Limiter
	refusals  [access.Undecided + 1]atomic.Uint64 // by reason
}

func newGuard(gate *Gate) *guard {
	g := &guard{
		gate:      gate,
		now:       gate.cfg.Now,
		tls:       gate.cfg.Trust.ServerConfig(),
		began:     gate.cfg.Now(),
		fetchRate: rate.NewLimiter(rate.Every(fetchEvery), 1),
	}
	g.admin = g.newCaller("admin", access.Token{Rules: access.Everything})
	g.anonymous = g.newCaller("anonymous", access.Token{Rules: access.Everything})
	g.stranger = g.newCaller("stranger", access.Token{})
	g.tokens.Store(&tokens{})
	return g
}

// tokens indexes the tokens of one ring. It is immutable.
type tokens struct {
	ring   *hashring.Ring
	byName map[string]*Caller
	byHash map[access.Hash]*Caller
}

// current returns the tokens of the newest ring. A token that has not changed keeps its Caller, and so what it has
// used of its limits.
func (g *guard) current() *tokens {
	known := g.tokens.Load()
	if known.ring == g.gate.Ring() {
		return known
	}

	g.rebuild.Lock()
	defer g.rebuild.Unlock()
	known = g.tokens.Load()
	ring := g.gate.Ring()
	if ring == nil || ring == known.ring {
		return known
	}
	next := &tokens{
		ring:   ring,
		byName: map[string]*Caller{},
		byHash: map[access.Hash]*Caller{},
	}
	for _, token := range ring.Tokens {
		caller := known.byName[token.Name]
		if caller == nil || !caller.token.Equal(token) {
			caller = g.newCaller("token:"+token.Name, token)
		}
		next.byName[token.Name] = caller
		if !token.Hash.IsZero() {
			next.byHash[token.Hash] = caller
		}
	}
	g.tokens.Store(next)
	return next
}

// find looks a caller up, and returns nil if there is none. A token that this node does not know may just have been
// created while the node could not be reached, so it fetches the ring and looks again.
func (g *guard) find(ctx context.Context, lookUp func(*tokens) *Caller) *Caller {
	if caller := lookUp(g.current()); caller != nil {
		return caller
	}
	loop.StepAside(ctx)
	fetched := g.fetch.DoChan("", func() (any, error) {
		if g.fetchRate.AllowN(g.now(), 1) {
			g.gate.CatchUp(g.gate.serving)
		}
		return nil, nil
	})
	select {
	case <-fetched:
	case <-ctx.Done():
	}
	return lookUp(g.current())
}
