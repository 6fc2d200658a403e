// Package httpapi is the HTTP API of a node, version 1: it parses a request once,
// hands it to the node as a core.Request, and maps the reply to HTTP by one table.
// The contract is openapi.yaml beside this file; every test call is checked
// against it.
//
// Values are raw bytes whose checksum is taken here when they come in and checked
// here when they leave. PUT and GET of a key run without JSON and reflection.
package httpapi

import (
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/gorilla/mux"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/quoratedb/quorate/internal/intake"
	"github.com/quoratedb/quorate/node/core"
)

const (
	// DefaultMaxValue is the contract's default limit of a value, 1 MiB.
	DefaultMaxValue = 1 << 20
	// DefaultMaxInFlight bounds requests served at a time: each may hold a value and
	// a goroutine.
	DefaultMaxInFlight = 4096
	// DefaultMemory bounds the request bodies held at a time, all together, and as much
	// again the answers.
	DefaultMemory = 256 << 20
)

// Options of New. The zero value of each means its default.
type Options struct {
	MaxValue    int            // bytes of one value, at most core.MaxValue; DefaultMaxValue
	MaxInFlight int            // requests worked on at a time; DefaultMaxInFlight
	MaxConns    int            // connections at a time; h1.DefaultMaxConns
	Requests    *intake.Budget // of request bodies; DefaultMemory
	Answers     *intake.Budget // of answers that are being taken; DefaultMemory
	Log         *slog.Logger
	Now         func() time.Time      // time.Now
	Registerer  prometheus.Registerer // nil: the metrics are kept but not registered
	Profile     bool                  // serve /debug/pprof
	// AllowedHosts are the names by which requests may reach the node, besides localhost
	// and IP addresses. None, or a "*" among them: any name.
	AllowedHosts []string
}

func (o *Options) fill() {
	if o.MaxValue <= 0 {
		o.MaxValue = DefaultMaxValue
	}
	o.MaxValue = min(o.MaxValue, core.MaxValue)
	if o.MaxInFlight <= 0 {
		o.MaxInFlight = DefaultMaxInFlight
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
	if o.Now == nil {
		o.Now = time.Now
	}
}

// api is the handler. It owns no goroutine.
type api struct {
	Options
	b       Backend
	self    Self
	mux     *mux.Router
	fast    fastRoad
	metrics *metrics
	refresh *refresher
	origin  *http.CrossOriginProtection
	hosts   hosts

	inFlight atomic.Int64
}

// New builds the handler of a node's API. It starts nothing.
func New(b Backend, o Options) http.Handler {
	o.fill()
	a := &api{Options: o, b: b, self: b.Self(), origin: http.NewCrossOriginProtection(), hosts: newHosts(o.AllowedHosts)}
	a.metrics = newMetrics(a.inFlight.Load, o.Registerer)
	a.refresh = newRefresher(b.RefreshRing)
	a.mux = a.routes()
	return a
}

func (a *api) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if a.checkHost(w, r) {
		a.mux.ServeHTTP(w, r)
	}
}
