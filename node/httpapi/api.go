// Package httpapi implements version 1 of a node's HTTP API. It parses each request once, hands it to the
// node as a step.Request, and maps the reply to HTTP using the error table in node/api. openapi.yaml
// specifies the API, and tests check every call against it.
//
// Values are raw bytes. Their checksum is computed here on the way in and verified here on the way out.
// Single-key PUT and GET use neither JSON nor reflection.
package httpapi

import (
	"context"
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/gorilla/mux"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/internal/intake"
	"github.com/quoratedb/quorate/node/admin"
	"github.com/quoratedb/quorate/node/guard"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

const (
	// DefaultMaxValue is the default size limit of a value.
	DefaultMaxValue = 1 << 20
	// DefaultMaxInFlight limits concurrent requests. Each may hold a value and a goroutine.
	DefaultMaxInFlight = 4096
	// DefaultMemory is the size in bytes of each server-wide budget: one for request bodies, one for
	// responses.
	DefaultMemory = 256 << 20
)

// Options configures New. Zero fields take their defaults.
type Options struct {
	MaxValue    int            // bytes per value, at most core.MaxValue; DefaultMaxValue
	MaxInFlight int            // concurrent requests; DefaultMaxInFlight
	MaxWatches  int            // open watches, at most half of MaxConns; DefaultMaxWatches
	MaxConns    int            // open connections; h1.DefaultMaxConns
	Requests    *intake.Budget // memory for request bodies; DefaultMemory
	Answers     *intake.Budget // memory for unsent responses; DefaultMemory
	Log         *slog.Logger
	Now         func() time.Time      // time.Now
	Registerer  prometheus.Registerer // nil: the metrics are kept but not registered
	Profile     bool                  // serve /debug/pprof
	// AllowedHosts lists the accepted Host names besides localhost and IP addresses. If it is empty or
	// contains "*", any name is accepted.
	AllowedHosts []string
	// Admin serves the administration API and /readyz. It is required.
	Admin *admin.Admin
	// Guard checks every request, and its listener must supply the connections. Nil allows everything.
	Guard *guard.Guard
	// Meter counts data requests, together with those of the node's other front ends.
	Meter *Meter
	// RoundTrip returns the distance to the farthest peer. Nil means one room.
	RoundTrip func() distance.RoundTrip
}

func (o *Options) fill() {
	if o.RoundTrip == nil {
		o.RoundTrip = distance.None
	}
	if o.MaxValue <= 0 {
		o.MaxValue = DefaultMaxValue
	}
	o.MaxValue = min(o.MaxValue, protocol.MaxValue)
	if o.MaxInFlight <= 0 {
		o.MaxInFlight = DefaultMaxInFlight
	}
	if o.MaxWatches <= 0 {
		o.MaxWatches = DefaultMaxWatches
	}
	if o.MaxConns > 0 { // a watch's connection is never evicted, so watches could lock other clients out
		o.MaxWatches = min(o.MaxWatches, o.MaxConns/2)
	}
	if o.Requests == nil {
		o.Requests = intake.New(DefaultMemory, nil)
	}
	if o.Answers == nil {
		o.Answers = intake.New(DefaultMemory, nil)
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Meter == nil {
		o.Meter = new(Meter)
	}
	if o.Now == nil {
		o.Now = time.Now
	}
}

// apiHandler implements http.Handler. It owns no goroutines.
type apiHandler struct {
	Options
	b       Backend
	self    render.Self
	mux     *mux.Router
	fast    fastPath
	metrics *metrics
	refresh *refresher
	hosts   hosts

	inFlight, watches atomic.Int64

	stopping context.Context // done once the server shuts down
	stop     context.CancelFunc
}

// New returns the handler for a node's API. It starts no goroutines.
func New(b Backend, o Options) http.Handler {
	o.fill()
	self := b.Self()
	a := &apiHandler{Options: o, b: b, self: render.Self{SID: self.SID, Node: self.Node, Cluster: self.Cluster},
		hosts: newHosts(o.AllowedHosts)}
	a.metrics = newMetrics(a.inFlight.Load, a.watches.Load, o.Registerer)
	a.refresh = newRefresher(b.RefreshRing)
	a.stopping, a.stop = context.WithCancel(context.Background())
	a.mux = a.routes()
	return a
}

func (a *apiHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	protect(w.Header())
	if a.checkHost(w, r) {
		a.mux.ServeHTTP(w, r)
	}
}
