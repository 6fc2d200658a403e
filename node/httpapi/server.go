package httpapi

import (
	"net/http"
	"time"

	"github.com/quoratedb/quorate/node/httpapi/h1"
	"github.com/quoratedb/quorate/protocol"
)

const (
	// MaxHeaderBytes fits a request line with a key of 1,024 escaped bytes and two
	// context tokens of 1,024 actors.
	MaxHeaderBytes = 64 << 10
	// headerTimeout closes connections that trickle their headers.
	headerTimeout = 10 * time.Second
	// readTimeout covers headers and body: the largest value at 100 KB/s.
	readTimeout = protocol.MaxDeadline
	// writeTimeout starts after the headers. It covers reading the body, the longest deadline, and as long
	// again for the response. Streams extend it with each page.
	writeTimeout = readTimeout + 2*protocol.MaxDeadline
	// answerTimeout limits writing a complete response. The largest object is twice the largest value, so
	// it gets twice readTimeout.
	answerTimeout = 2 * protocol.MaxDeadline
	// idleTimeout exceeds that of common clients and load balancers, so that they close idle connections
	// first and the server never closes one just as a request arrives.
	idleTimeout = 3 * time.Minute
)

// NewServer returns a server for h with all limits set. If h came from New, single-key requests use the
// fast path; everything else goes through net/http. The caller provides the listener.
func NewServer(h http.Handler) *h1.Server {
	cfg := h1.Config{Other: netServer(h), MaxHeaderBytes: MaxHeaderBytes,
		HeaderTimeout: headerTimeout, BodyTimeout: readTimeout, WriteTimeout: answerTimeout, IdleTimeout: idleTimeout}
	if a, ok := h.(*apiHandler); ok {
		cfg.Names, cfg.Takes, cfg.Serve, cfg.Log = fastHeaders, a.fast.takes, a.fast.serve, a.Log
		cfg.Refusal, cfg.MaxConns, cfg.Heads = a.refusal, a.MaxConns, a.Requests
		cfg.Other.RegisterOnShutdown(a.stop)
	} else {
		cfg.Takes = func(*h1.Exchange) bool { return false }
	}
	return h1.New(cfg)
}

// netServer returns a net/http server with the same limits.
func netServer(h http.Handler) *http.Server {
	return &http.Server{
		Handler:           h,
		ReadHeaderTimeout: headerTimeout,
		ReadTimeout:       readTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    MaxHeaderBytes,
	}
}
