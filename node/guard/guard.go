// Package guard decides who a client is and what it may do. Both front ends ask it, and it writes the audit
// log. A node without a trust directory has no guard, and its front ends allow everything.
//
// Tokens come from the ring state, which every request consults, so revocation and expiry also reach open
// connections. Limits are counted by each node on its own.
package guard

import (
	"context"
	"crypto/tls"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"
	"golang.org/x/time/rate"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/access"
	"github.com/quoratedb/quorate/internal/trust"
)

// Config configures a Guard. Now and Log are optional.
type Config struct {
	Trust *trust.Dir
	// Ring returns the newest ring known locally, or nil if there is none yet.
	Ring func() *hashring.Ring
	// Refresh fetches the latest ring state. It returns within a bounded time.
	Refresh func(context.Context)
	// Required reports whether clients need credentials. If not, one without any may do what it could before
	// the cluster had a trust directory.
	Required func() bool
	Now      func() time.Time
	Log      *slog.Logger
}

// Guard is safe for concurrent use. It owns no goroutines.
type Guard struct {
	cfg   Config
	tls   *tls.Config
	began time.Time

	// The callers that have no token.
	admin, anonymous, stranger *Caller

	tokens  atomic.Pointer[tokens]
	rebuild sync.Mutex

	fetch   singleflight.Group
	fetches *rate.Limiter
	refused [access.Undecided + 1]atomic.Uint64
}

// fetchEvery limits how often unknown tokens make the node fetch the ring, since anybody can send one.
const fetchEvery = time.Second

// New returns a guard.
func New(cfg Config) *Guard {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	g := &Guard{cfg: cfg, tls: cfg.Trust.ServerConfig(), began: cfg.Now(), fetches: rate.NewLimiter(rate.Every(fetchEvery), 1)}
	everything := access.Token{Rules: access.Everything}
	g.admin, g.anonymous, g.stranger = g.newCaller("admin", everything), g.newCaller("anonymous", everything), g.newCaller("stranger", access.Token{})
	g.tokens.Store(&tokens{})
	return g
}

// tokens indexes the tokens of one ring. It is immutable.
type tokens struct {
	ring   *hashring.Ring
	byName map[string]*Caller
	byHash map[access.Hash]*Caller
}

// current returns the tokens of the newest ring. A token that has not changed keeps its Caller, and so what
// it has used of its limits.
func (g *Guard) current() *tokens {
	if t := g.tokens.Load(); t.ring == g.cfg.Ring() {
		return t
	}
	g.rebuild.Lock()
	defer g.rebuild.Unlock()
	old, ring := g.tokens.Load(), g.cfg.Ring()
	if ring == nil || ring == old.ring {
		return old
	}
	next := &tokens{ring, map[string]*Caller{}, map[access.Hash]*Caller{}}
	for _, t := range ring.Tokens {
		c := old.byName[t.Name]
		if c == nil || !c.token.Equal(t) {
			c = g.newCaller("token:"+t.Name, t)
		}
		if next.byName[t.Name] = c; !t.Hash.IsZero() {
			next.byHash[t.Hash] = c
		}
	}
	g.tokens.Store(next)
	return next
}

// find looks a caller up. A token that this node does not know may just have been created while the node
// could not be reached, so it fetches the ring and looks again.
func (g *Guard) find(ctx context.Context, in func(*tokens) *Caller) *Caller {
	if c := in(g.current()); c != nil {
		return c
	}
	_, _, _ = g.fetch.Do("", func() (any, error) {
		if g.fetches.AllowN(g.cfg.Now(), 1) {
			g.cfg.Refresh(context.WithoutCancel(ctx)) // other requests wait for it too
		}
		return nil, nil
	})
	return in(g.current())
}
