package resp

import (
	"log/slog"
	"net"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/internal/clustertime"
	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/internal/limitlog"
	"github.com/quoratedb/quorate/node/gate"
)

const (
	// DefaultMaxConns limits client connections. Each uses a goroutine and about 100 KiB of buffers.
	DefaultMaxConns = 4096
	// evictAfter is how long a client must have been idle to be disconnected in favour of a new one.
	evictAfter = 10 * time.Second
)

// Backend is what the port needs of the node, besides its gate. All methods are safe for concurrent use.
type Backend interface {
	// ClusterTime returns the time by most nodes' clocks.
	ClusterTime() clustertime.Time
	// NoQuorum returns why this node has reached no quorum for some seconds, or "" if it has.
	NoQuorum() string
}

// Config configures a Server. RoundTrip and Log are optional; other fields are required.
type Config struct {
	Gate      *gate.Gate
	Backend   Backend
	Node      string   // the node's name
	Databases []string // bucket names by database number; at least one
	MaxConns  int

	// RoundTrip returns the distance to the farthest peer. Nil means one room.
	RoundTrip func() distance.RoundTrip
	Log       *slog.Logger
}

// Server serves the Redis protocol.
type Server struct {
	Config
	port    *gate.Port
	log     *limitlog.Logger // for events that remote hosts can cause
	began   time.Time
	cursors cursors
	cut     atomic.Uint64 // connections that were closed for their client's fault
}

// Serve serves Redis clients on l, until the gate shuts down.
func Serve(l net.Listener, cfg Config) *Server {
	if cfg.RoundTrip == nil {
		cfg.RoundTrip = distance.None
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	s := &Server{Config: cfg, log: limitlog.New(cfg.Log), began: time.Now()}
	s.port = cfg.Gate.NewPort(gate.PortConfig{
		Name:      "redis",
		Ops:       metricOps(),
		MaxConns:  cfg.MaxConns,
		IdleGrace: evictAfter,
		Refuses:   true,
	})
	s.port.Counter("cut_total", "Connections closed for breaking the protocol, for slowness or for not logging in.", s.cut.Load)
	s.port.Serve(l, s.open)
	return s
}
