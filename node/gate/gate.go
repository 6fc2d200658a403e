package gate

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/intake"
	"github.com/quoratedb/quorate/internal/limitlog"
	"github.com/quoratedb/quorate/internal/trust"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

const (
	// DefaultMaxValue is the default size limit of a value, in bytes.
	DefaultMaxValue = 1 << 20
	// DefaultMaxInFlight limits concurrent requests. Each may hold a value and a goroutine.
	DefaultMaxInFlight = 4096
	// DefaultMemory is the budget for clients' large requests and unsent replies, in bytes. It is about four times
	// what one connection can hold while the node waits for it, so that no single slow client fills it.
	DefaultMemory = 512 << 20
)

// Backend is the node behind the gate. All methods are safe for concurrent use.
type Backend interface {
	// Do hands a request to its shard and waits for the reply, which is never nil. If ctx ends first, the reply
	// says that the outcome is unknown.
	Do(ctx context.Context, req *step.Request) *step.Reply
	// Admit reports whether the request's shard is keeping up. Its result may change at any time.
	Admit(req *step.Request) bool
	// Ring returns the newest ring known locally, or nil if there is none yet.
	Ring() *hashring.Ring
	// RefreshRing fetches the latest ring state. It returns within a bounded time.
	RefreshRing(ctx context.Context)
}

// Config configures a Gate. Backend is required; other fields take their defaults if zero.
type Config struct {
	Backend Backend

	// Trust is the node's trust directory. Without one there is neither TLS nor a token, and every client may do
	// everything.
	Trust *trust.Dir
	// Required reports whether clients need credentials, and must be set with Trust. If they do not, a client
	// without any may do everything.
	Required func() bool

	MaxValue    int            // bytes per value, at most protocol.MaxValue
	MaxInFlight int            // concurrent requests of all ports
	Memory      *intake.Budget // for large requests and unsent replies of all ports

	Metrics prometheus.Registerer
	Now     func() time.Time
	Log     *slog.Logger
}

func (c *Config) applyDefaults() {
	if c.MaxValue <= 0 {
		c.MaxValue = DefaultMaxValue
	}
	c.MaxValue = min(c.MaxValue, protocol.MaxValue)
	if c.MaxInFlight <= 0 {
		c.MaxInFlight = DefaultMaxInFlight
	}
	if c.Memory == nil {
		c.Memory = intake.New(DefaultMemory, nil)
	}
	if c.Metrics == nil {
		c.Metrics = prometheus.NewRegistry()
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
}

// Gate holds what the client ports of one node share. It is safe for concurrent use.
type Gate struct {
	cfg     Config
	log     *limitlog.Logger // for events that remote hosts can cause
	guard   *guard           // nil without a trust directory
	meter   Meter
	fetches ringFetches

	inFlight atomic.Int64 // slots taken

	draining   context.Context
	beginDrain context.CancelFunc
	serving    context.Context
	giveUp     context.CancelFunc

	connections sync.WaitGroup // accept loops and sessions
	background  sync.WaitGroup // sweeps and ring fetches; they end with serving

	mu    sync.Mutex
	ports []*Port
}

// New returns a gate without ports. It starts no goroutine.
func New(cfg Config) *Gate {
	cfg.applyDefaults()
	g := &Gate{cfg: cfg, log: limitlog.New(cfg.Log)}
	g.serving, g.giveUp = context.WithCancel(context.Background())
	g.draining, g.beginDrain = context.WithCancel(context.Background())
	if cfg.Trust != nil {
		g.guard = newGuard(g)
		cfg.Metrics.MustRegister(g.guard)
	}
	return g
}

// Guarded reports whether the node has a trust directory, so that clients can have credentials.
func (g *Gate) Guarded() bool { return g.guard != nil }

// MaxValue returns the size limit of a value, in bytes.
func (g *Gate) MaxValue() int { return g.cfg.MaxValue }

// Memory returns the one budget to which all ports charge large requests and unsent replies.
func (g *Gate) Memory() *intake.Budget { return g.cfg.Memory }

// Meter returns the counts of all ports' data requests.
func (g *Gate) Meter() *Meter { return &g.meter }

// Ring returns the newest ring known locally, or nil if there is none yet.
func (g *Gate) Ring() *hashring.Ring { return g.cfg.Backend.Ring() }

// Now returns the time by the gate's clock.
func (g *Gate) Now() time.Time { return g.cfg.Now() }

// Go runs a port's own goroutine, which must end with ctx. Shutdown waits for it. Call it before the port serves.
func (g *Gate) Go(run func(ctx context.Context)) {
	g.background.Go(func() { run(g.serving) })
}

// Draining returns a context that is done once Shutdown has begun. Streams end with it.
func (g *Gate) Draining() context.Context { return g.draining }

// Context returns the parent of all requests' contexts. It is done once Shutdown has stopped waiting for them.
func (g *Gate) Context() context.Context { return g.serving }

// abandonAfter is how long Shutdown waits for requests that it has given up. Only one that hangs, say on a disk, takes
// so long.
const abandonAfter = 5 * time.Second

// Shutdown stops accepting connections on all ports, and ends each connection once the requests that it has read
// are answered. If ctx ends first, it closes the remaining connections, gives their requests up and returns ctx's
// error. No goroutine of the gate outlives it, unless a request hangs although it was given up. It may be called more
// than once.
func (g *Gate) Shutdown(ctx context.Context) error {
	g.mu.Lock()
	g.beginDrain()
	ports := g.ports
	g.mu.Unlock()
	for _, port := range ports {
		port.drain()
	}

	ended := make(chan struct{})
	go func() {
		defer close(ended)
		g.connections.Wait()
		g.giveUp()
		g.stopFetching()
		g.background.Wait()
	}()
	select {
	case <-ended:
		return nil
	case <-ctx.Done():
	}

	cutShort := 0
	for _, port := range ports {
		cutShort += port.closeAll()
	}
	g.giveUp()
	select {
	case <-ended:
	case <-time.After(abandonAfter):
		return fmt.Errorf("requests were still in flight, and some hang: %w", ctx.Err())
	}
	if cutShort > 0 {
		return fmt.Errorf("requests were still in flight: %w", ctx.Err())
	}
	return nil
}
