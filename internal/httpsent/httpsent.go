// Package httpsent determines whether a failed HTTP request may have been sent. Only a write that was
// never sent is certain to have had no effect.
//
// The error alone is not enough. When a reused connection breaks, http.Transport retries any request that
// has an Idempotency-Key and a replayable or empty body. If the server is down by then, the caller sees
// only the dial error of the retry. If the server refuses the retry, the caller sees only that refusal.
package httpsent

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
)

// Transport is an http.Transport whose errors record whether any attempt was sent.
type Transport struct{ *http.Transport }

// repeatedHeader marks a response to a request that was sent more than once. It never crosses the network.
const repeatedHeader = "Httpsent-Repeated"

// RoundTrip implements http.RoundTripper. The refusal of a write speaks of one attempt only, so after an
// earlier attempt without an answer it becomes an error. 412 does not: quorate records it for all attempts.
func (t Transport) RoundTrip(req *http.Request) (*http.Response, error) {
	var sent atomic.Int32 // a server cannot act before the headers are written
	var connected, rejected atomic.Bool
	trace := &httptrace.ClientTrace{
		WroteHeaders:     func() { sent.Add(1) },
		GotConn:          func(httptrace.GotConnInfo) { connected.Store(true) },
		TLSHandshakeDone: func(_ tls.ConnectionState, err error) { rejected.Store(err != nil) },
	}
	res, err := t.Transport.RoundTrip(req.WithContext(httptrace.WithClientTrace(req.Context(), trace)))
	switch {
	case err == nil && sent.Load() > 1:
		return repeated(req, res)
	case err == nil:
	case sent.Load() > 0:
		err = &sentError{err}
	case rejected.Load() && !connected.Load(): // the handshake is part of dialing
		err = &net.OpError{Op: "dial", Net: "tls", Err: err}
	}
	return res, err
}

// repeated returns the result of a request whose last attempt got res, while an earlier one got no answer.
func repeated(req *http.Request, res *http.Response) (*http.Response, error) {
	write := req.Method != http.MethodGet && req.Method != http.MethodHead
	refused := res.StatusCode >= http.StatusBadRequest && res.StatusCode != http.StatusPreconditionFailed
	if write && refused {
		_ = res.Body.Close() // the body is not needed
		return nil, &sentError{fmt.Errorf("the connection broke, and a second attempt was refused with %s", res.Status)}
	}
	res.Header.Set(repeatedHeader, "true")
	return res, nil
}

// Repeated reports whether an earlier attempt of the request that got res may have reached the server. That
// matters if res refuses a part of the request, as the response to a batch can.
func Repeated(res *http.Response) bool { return res.Header.Get(repeatedHeader) != "" }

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
