// Package httpsent determines whether a failed HTTP request may have been sent. Only a write that was
// never sent is certain to have had no effect.
//
// The error alone is not enough. When a reused connection breaks, http.Transport retries any request that
// has an Idempotency-Key and a replayable or empty body. If the server is down by then, the caller sees
// only the dial error of the retry.
package httpsent

import (
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
)

// Transport is an http.Transport whose errors record whether any attempt was sent.
type Transport struct{ *http.Transport }

// RoundTrip implements http.RoundTripper.
func (t Transport) RoundTrip(req *http.Request) (*http.Response, error) {
	var sent atomic.Bool // a server cannot act before the headers are written
	var connected, rejected atomic.Bool
	trace := &httptrace.ClientTrace{
		WroteHeaders:     func() { sent.Store(true) },
		GotConn:          func(httptrace.GotConnInfo) { connected.Store(true) },
		TLSHandshakeDone: func(_ tls.ConnectionState, err error) { rejected.Store(err != nil) },
	}
	res, err := t.Transport.RoundTrip(req.WithContext(httptrace.WithClientTrace(req.Context(), trace)))
	switch {
	case err == nil:
	case sent.Load():
		err = &sentError{err}
	case rejected.Load() && !connected.Load(): // the handshake is part of dialing
		err = &net.OpError{Op: "dial", Net: "tls", Err: err}
	}
	return res, err
}

// sentError wraps the error of a request that may have reached the server.
type sentError struct{ error }

func (e *sentError) Unwrap() error { return e.error }

// NotSent reports whether err is a dial error of a request that was never sent. The client must use a
// Transport.
func NotSent(err error) bool {
	var op *net.OpError
	var sent *sentError
	return errors.As(err, &op) && op.Op == "dial" && !errors.As(err, &sent)
}
