// Package h1 is a minimal HTTP/1.1 server loop in front of net/http. For each request of a connection from the gate, it:
//
//  1. reads the head, and parses it without a map and almost without allocating
//  2. decides where the request ends. If that is ambiguous, it refuses the request and answers nothing more
//  3. passes the request to Config.Serve if Config.Takes selects it, and writes the response with one system call
//  4. otherwise lends the connection to an http.Server for exactly that request
//
// Invariants:
//
//  1. Apart from framing, it does not change HTTP's semantics: net/http would read every head that it takes the same way.
//  2. net/http sees only the bytes of the request that it was lent, so the two never disagree on where the next begins.
//  3. Every phase in which the node waits for the client has a timeout. One ticker enforces them all, so a request sets
//     no timer and no socket deadline.
//
// net/http alone would be simpler, but it spends header maps, timers and a goroutine on each request
// (BenchmarkServerCPU in node/httpapi compares the two). Replacing it altogether
// would mean owning all of HTTP's rare cases.
package h1

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/node/gate"
	"github.com/quoratedb/quorate/node/loop"
)

// Config configures Serve. Names, Takes and Serve define the fast path.
type Config struct {
	// Names lists the request headers that Takes and Serve need, in canonical form: at most 32 names of at most 32 bytes.
	Names []string
	// Takes reports whether Serve handles a request. It must not read the body.
	Takes func(*Exchange) bool
	// Serve answers a request by calling Begin and End once. The exchange is valid until it returns.
	Serve func(*Exchange)
	// Other serves all other requests, with its own limits and timeouts. Its hooks and contexts are replaced.
	Other *http.Server
	// Refusal returns the complete response, including the Connection header, for a request that is refused before it
	// reaches a handler. reason is the status line's text. If nil, refusals are plain text, as in net/http.
	Refusal func(status int, reason string) []byte
	// MaxHeaderBytes limits the size of a head, as in net/http. A long head is charged to the gate's memory.
	MaxHeaderBytes int

	HeaderTimeout time.Duration // for a head to arrive, from its first byte
	BodyTimeout   time.Duration // for a whole body
	WriteTimeout  time.Duration // for writing a response
	IdleTimeout   time.Duration // between requests

	// Loop, if set, takes over the connections that keep to the fast path. Serve then runs as a loop.Fiber, which it finds
	// in the context of the exchange.
	Loop *loop.Loop
	Log  *slog.Logger
}

// server is what the connections of a port share.
type server struct {
	cfg    Config
	gate   *gate.Gate
	port   *gate.Port
	names  *names
	lender lender
	now    atomic.Pointer[moment]

	// endKeepAlives makes net/http say in its responses that their connections close.
	endKeepAlives func()
}

// Serve serves a listener through a port of the gate, in the background, until the gate shuts down.
func Serve(g *gate.Gate, port *gate.Port, l net.Listener, cfg Config) {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	inner := innerServer(cfg.Other)
	inner.BaseContext = func(net.Listener) context.Context { return g.Context() }
	s := &server{
		cfg:           cfg,
		gate:          g,
		port:          port,
		names:         newNames(cfg.Names),
		lender:        lender{conns: make(chan *lent), stop: g.Context().Done(), addr: l.Addr()},
		endKeepAlives: sync.OnceFunc(func() { inner.SetKeepAlivesEnabled(false) }),
	}
	s.now.Store(newMoment(0, time.Now()))
	g.Go(s.tick)
	g.Go(func(context.Context) { _ = inner.Serve(&s.lender) }) // it only ends with the lender
	port.Serve(l, s.open)
}
