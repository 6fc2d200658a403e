package frames

import (
	"log/slog"
	"net"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/limitlog"
	"github.com/quoratedb/quorate/node/gate"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

const (
	// DefaultMaxConns limits client connections. Each uses two goroutines and about 100 KiB of buffers.
	DefaultMaxConns = 1024
	// DefaultMaxInFlight limits the requests per connection. Each uses a few hundred bytes plus its value.
	DefaultMaxInFlight = 1024
	// DefaultIdle is how long a connection may be silent with nothing in flight.
	DefaultIdle = 5 * time.Minute
	// DefaultStall is how long a write to a client may take before it is cut off.
	DefaultStall = 10 * time.Second

	// helloGrace is how long a connection without a hello is safe from eviction. A real client sends it at once.
	helloGrace = 250 * time.Millisecond
	// helloFlood is how many such connections are a flood, which must not push out clients that have logged in.
	helloFlood = 64
	// idleGrace is like helloGrace for a connection without a request. It is short, so that a client that keeps reconnecting
	// without sending requests cannot lock others out.
	idleGrace = 2 * time.Second
)

// Backend is what the port needs of the node, besides its gate. It is safe for concurrent use.
type Backend interface {
	// Submit hands requests to their shards without blocking. Each request's Waiter field holds a Waiter
	// that gets exactly one reply, from any goroutine and possibly before Submit returns. There are no
	// replies after the shards have stopped.
	Submit(ring *hashring.Ring, reqs []*step.Request)
}

// Waiter receives the reply to one request. Reply must not block.
type Waiter interface {
	Request() *step.Request
	Reply(*step.Reply)
}

// Config configures a Server. Gate, Backend and Self are required; other fields take their defaults if zero.
type Config struct {
	Gate    *gate.Gate
	Backend Backend
	// Self identifies this node. The cluster id may become known after the server starts.
	Self func() render.Self

	MaxConns    int
	MaxInFlight int // requests per connection
	Idle        time.Duration
	Stall       time.Duration
	Log         *slog.Logger
}

func (c *Config) applyDefaults() {
	if c.MaxConns <= 0 {
		c.MaxConns = DefaultMaxConns
	}
	if c.MaxInFlight <= 0 {
		c.MaxInFlight = DefaultMaxInFlight
	}
	if c.Idle <= 0 {
		c.Idle = DefaultIdle
	}
	if c.Stall <= 0 {
		c.Stall = DefaultStall
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
}

// Server serves the frames protocol.
type Server struct {
	Config
	port *gate.Port
	log  *limitlog.Logger // for events that remote hosts can cause

	garbage atomic.Uint64 // connections that did not speak the protocol
	cut     atomic.Uint64 // connections that were closed for their client's fault
	reads   atomic.Uint64 // system calls
	writes  atomic.Uint64
}

// Serve serves frames on l, until the gate shuts down.
func Serve(l net.Listener, cfg Config) *Server {
	cfg.applyDefaults()
	s := &Server{Config: cfg, log: limitlog.New(cfg.Log)}
	s.port = cfg.Gate.NewPort(gate.PortConfig{
		Name:          "frames",
		Ops:           metricOps,
		MaxConns:      cfg.MaxConns,
		StrangerGrace: helloGrace,
		IdleGrace:     idleGrace,
		Flood:         helloFlood,
		Refuses:       true,
	})
	s.port.Counter("garbage_total", "Connections that spoke another protocol or sent no hello in time.", s.garbage.Load)
	s.port.Counter("cut_total", "Connections closed for sending malformed frames or not reading replies.", s.cut.Load)
	s.port.Counter("reads_total", "Read system calls on client connections.", s.reads.Load)
	s.port.Counter("writes_total", "Write system calls on client connections.", s.writes.Load)
	s.port.Sweep(tick, func(session gate.Session) { session.(*conn).inspect() })
	s.port.Serve(l, s.open)
	return s
}

// metricOps lists the operations for the metrics. metricIndex finds them; a request that cannot be decoded is the first.
var (
	metricOps = []gate.Op{
		{Name: "other", Data: true},
		{Name: "get", Data: true, Value: gate.ValueOut},
		{Name: "head", Data: true},
		{Name: "put", Data: true, Value: gate.ValueIn},
		{Name: "delete", Data: true},
		{Name: "increment", Data: true},
		{Name: "expire", Data: true},
		{Name: "ring"},
	}
	metricIndex = [protocol.OpEnd]int{
		protocol.OpGet:       1,
		protocol.OpHead:      2,
		protocol.OpPut:       3,
		protocol.OpDelete:    4,
		protocol.OpIncrement: 5,
		protocol.OpExpire:    6,
		protocol.OpRing:      7,
	}
)
