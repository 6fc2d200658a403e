package httpapi

import (
	"cmp"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/gorilla/mux"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/node/admin"
	"github.com/quoratedb/quorate/node/gate"
	"github.com/quoratedb/quorate/node/httpapi/h1"
	"github.com/quoratedb/quorate/node/httpapi/internal/web"
	"github.com/quoratedb/quorate/node/loop"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/watcher"
	"github.com/quoratedb/quorate/protocol"
)

const (
	// DefaultMaxConns allows about 200 MiB: an idle connection costs 4 KiB and at most two goroutine stacks.
	DefaultMaxConns = 16 << 10
	// DefaultMaxWatches limits a node's open watches. An idle one has a poll waiting in every partition.
	DefaultMaxWatches = 1024
	// MaxHeaderBytes fits a request line with a key of 1,024 escaped bytes, and two context tokens of 1,024 actors.
	MaxHeaderBytes = 64 << 10

	// headerTimeout closes connections that trickle their headers.
	headerTimeout = 10 * time.Second
	// writeTimeout starts after the headers. It covers reading the body, the longest deadline, and as long again for
	// the response. Streams extend it with each part.
	writeTimeout = web.BodyTimeout + 2*protocol.MaxDeadline
	// responseTimeout limits writing a complete response. The largest object is twice the largest value.
	responseTimeout = 2 * web.BodyTimeout
	// idleTimeout exceeds that of common clients and load balancers, so that they close idle connections first and the
	// server never closes one just as a request arrives.
	idleTimeout = 3 * time.Minute
)

// Options configures New. Zero fields take their defaults, except for the first three.
type Options struct {
	Self     render.Self
	Admin    *admin.Admin        // serves the administration API and /readyz
	Gatherer prometheus.Gatherer // the source of /metrics

	MaxConns   int // open connections; DefaultMaxConns
	MaxWatches int // open watches, at most half of MaxConns; DefaultMaxWatches
	// AllowedHosts lists the accepted Host names besides localhost and IP addresses. If it is empty or contains "*", any
	// name is accepted.
	AllowedHosts []string
	Profile      bool // serve /debug/pprof

	// Loop, if set, serves the connections that ask for one key after another.
	Loop *loop.Loop
	// RoundTrip returns the distance to the farthest peer. Nil means one room.
	RoundTrip  func() distance.RoundTrip
	Registerer prometheus.Registerer // for the metrics of watches
	Log        *slog.Logger
}

func (o *Options) applyDefaults() {
	o.MaxConns = cmp.Or(o.MaxConns, DefaultMaxConns)
	// A watch's connection is never evicted, so watches could lock other clients out.
	o.MaxWatches = min(cmp.Or(o.MaxWatches, DefaultMaxWatches), o.MaxConns/2)
	if o.RoundTrip == nil {
		o.RoundTrip = distance.None
	}
	if o.Registerer == nil {
		o.Registerer = prometheus.NewRegistry()
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
}

// Server is the HTTP port of a node. Its connections and goroutines end when the gate shuts down.
type Server struct {
	opts   Options
	gate   *gate.Gate
	port   *web.Port
	hosts  hosts
	router *mux.Router
	keys   web.Route // the operations on one key, which the fast path serves too

	watches      atomic.Int64 // open now
	watchMetrics *watcher.Metrics
}

// New adds the HTTP port to a gate. It starts no goroutine.
func New(g *gate.Gate, opts Options) *Server {
	opts.applyDefaults()
	s := &Server{
		opts:         opts,
		gate:         g,
		hosts:        newHosts(opts.AllowedHosts),
		watchMetrics: watcher.NewMetrics(opts.Registerer),
	}
	s.port = web.NewPort(g, &s.opts.Self, opts.MaxConns, opts.Log)
	s.keys = s.keyOperations()
	s.router = s.newRouter(s.routes())

	openWatches := prometheus.GaugeOpts{Name: "quorate_watches", Help: "Open watches."}
	opts.Registerer.MustRegister(prometheus.NewGaugeFunc(openWatches, func() float64 { return float64(s.watches.Load()) }))
	return s
}

// Serve serves a listener in the background. The gate closes it when it shuts down. Serve may be called once.
func (s *Server) Serve(l net.Listener) {
	h1.Serve(s.gate, s.port.Port, l, h1.Config{
		Names:          fastHeaders,
		Takes:          s.takesFast,
		Serve:          s.serveFast,
		Other:          s.netServer(),
		Refusal:        s.port.Refusal,
		MaxHeaderBytes: MaxHeaderBytes,
		HeaderTimeout:  headerTimeout,
		BodyTimeout:    web.BodyTimeout,
		WriteTimeout:   responseTimeout,
		IdleTimeout:    idleTimeout,
		Loop:           s.opts.Loop,
		Log:            s.opts.Log,
	})
}

// netServer returns a net/http server with the same limits as the fast path.
func (s *Server) netServer() *http.Server {
	return &http.Server{
		Handler:           s,
		ReadHeaderTimeout: headerTimeout,
		ReadTimeout:       web.BodyTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    MaxHeaderBytes,
	}
}

// ServeHTTP serves a request that the fast path has left to net/http.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	web.Protect(w.Header())
	if fault := s.hosts.check(r); fault != nil {
		s.port.Refuse(w, r, fault)
		return
	}
	s.router.ServeHTTP(w, r)
}

func invalid(detail string) *render.Fault { return render.Refuse(protocol.InvalidArgument, detail) }
