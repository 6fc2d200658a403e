package rest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/quoratedb/quorate/internal/httpsent"
)

const (
	// bodyMax limits a reply body. The largest reply is an object with 8 MiB of siblings, which base64
	// enlarges by a third.
	bodyMax = 32 << 20
	// dialTimeout limits the time to connect to one node.
	dialTimeout = 2 * time.Second
	// largeValue is the size in bytes from which a new connection needs more than three round trips for a value.
	largeValue = 128 << 10
)

// Client tries Addrs in order until a node answers. Nodes that have failed lately come last.
type Client struct {
	Addrs   []string // base URLs, see ParseAddrs
	HTTP    *http.Client
	Timeout time.Duration // per attempt; also sent as Quorate-Timeout
	// LongTimeout replaces Timeout for requests that change the ring or put a large value, if it is longer.
	LongTimeout time.Duration
	Failed      *FailedNodes // shared by all clients of a command; with nil, every request begins at Addrs[0]
}

// Request is one API call. Write means that it may change state, so a lost reply leaves its outcome
// unknown. Repeat means that it is safe to retry.
type Request struct {
	Method, Path  string // Path is already escaped
	Query         url.Values
	Header        http.Header
	Body          []byte
	Write, Repeat bool
}

// changesRing reports whether r writes something other than keys.
func (r *Request) changesRing() bool {
	for _, keys := range []string{"/v1/kv/", "/v1/counter/", "/v1/expire/", "/v1/snapshots"} {
		if strings.HasPrefix(r.Path, keys) {
			return false
		}
	}
	return r.Write
}

// putsLargeValue reports whether r writes one large value. Unlike a batch, that cannot be split if it is too slow.
func (r *Request) putsLargeValue() bool {
	return r.Method == http.MethodPut && len(r.Body) >= largeValue
}

// Reply is a successful response or a response with siblings.
type Reply struct {
	Status int
	Header http.Header
	Body   []byte
	Node   string
}

// Siblings reports whether a read returned several values. Older versions respond with 300, newer ones
// with 409 and a Quorate-Siblings header.
func Siblings(status int, header http.Header) bool {
	return status == http.StatusMultipleChoices || status == http.StatusConflict && header.Get("Quorate-Siblings") != ""
}

// ErrTooLong means that a reply was not read because of its size.
var ErrTooLong = fmt.Errorf("the reply is longer than %d bytes", bodyMax)

// Unreachable means that no node received the request, so nothing was applied.
type Unreachable struct{ Err error }

func (e *Unreachable) Error() string { return "no node answered: " + e.Err.Error() }
func (e *Unreachable) Unwrap() error { return e.Err }

// Lost means that the request was sent but no reply arrived. A write may have been applied.
type Lost struct {
	Write bool
	Err   error
}

func (e *Lost) Error() string {
	if e.Write {
		return "no answer, the write may or may not have happened: " + e.Err.Error()
	}
	return "no answer: " + e.Err.Error()
}
func (e *Lost) Unwrap() error { return e.Err }

// NewHTTP returns a client that keeps up to conns idle connections to each node. It does not follow
// redirects, because a 301 would turn a PUT into a GET.
func NewHTTP(conns int, creds *Credentials) *http.Client {
	var t transport = httpsent.Transport{Transport: &http.Transport{
		DialContext:         (&net.Dialer{Timeout: dialTimeout}).DialContext,
		TLSClientConfig:     creds.tls(),
		TLSHandshakeTimeout: dialTimeout,
		MaxIdleConnsPerHost: conns,
		IdleConnTimeout:     time.Minute,
		DisableCompression:  true,
	}}
	if creds.Scheme() == "https" {
		t = presenter{t, creds}
	}
	return &http.Client{Transport: t, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
}

// ParseAddrs turns "host:port" and "http://host:port" entries into base URLs. With credentials, all are https.
func ParseAddrs(list []string, creds *Credentials) ([]string, error) {
	var out []string
	for _, a := range list {
		a = strings.TrimSpace(a)
		if a == "" {
			continue
		}
		if !strings.Contains(a, "://") {
			a = creds.Scheme() + "://" + a
		}
		u, err := url.Parse(a)
		if err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https") || strings.Trim(u.Path, "/") != "" {
			return nil, fmt.Errorf("address %q: want host:port or http://host:port", a)
		}
		if u.Scheme == "http" && creds.Scheme() == "https" {
			return nil, fmt.Errorf("address %q: a trust directory or a token needs https", a)
		}
		out = append(out, u.Scheme+"://"+u.Host)
	}
	if len(out) == 0 {
		return nil, errors.New("no address given")
	}
	return out, nil
}

// Do tries the nodes in order. It moves on to the next node if the request was not sent, or if it was not
// applied and the error is retryable. Reads and requests with Repeat are also retried after a lost reply.
// The error is a *Problem, *Unreachable, *Lost or a context error.
func (c *Client) Do(ctx context.Context, r Request) (*Reply, error) {
	var last error
	for _, addr := range c.Failed.order(c.Addrs, time.Now()) {
		began := time.Now()
		reply, err := c.attempt(ctx, addr, r)
		if ctx.Err() == nil { // a cancelled attempt says nothing about the node
			c.Failed.record(addr, err, began, time.Now())
		}
		if err == nil {
			return reply, nil
		}
		if ctx.Err() != nil && last == nil && !isLost(err) {
			return nil, err
		}
		if settled(r, err) {
			return nil, err
		}
		if last == nil || supersedes(err, last) {
			last = err
		}
		if !next(r, err) {
			break
		}
	}
	return nil, last
}

// supersedes reports whether the error of a later attempt should be reported in place of an earlier one.
func supersedes(later, earlier error) bool {
	switch {
	case outcomeUnknown(later):
		return true
	case outcomeUnknown(earlier): // a definite rejection does not resolve it
		return false
	}
	// One node's silence says less than another's answer. Callers take silence for the loss of the whole cluster.
	_, answered := errors.AsType[*Problem](earlier)
	_, away := errors.AsType[*Unreachable](later)
	silent := away || isLost(later)
	return !answered || !silent
}

func isLost(err error) bool {
	var lost *Lost
	return errors.As(err, &lost)
}

func outcomeUnknown(err error) bool {
	var p *Problem
	var l *Lost
	switch {
	case errors.As(err, &p):
		return p.Outcome == Unknown
	case errors.As(err, &l):
		return l.Write
	}
	return false
}

// settled reports whether a rejection applies to every attempt of the request. That is true of a failed
// precondition: the primary logs it under the idempotency key only if no earlier attempt is logged there.
func settled(r Request, err error) bool {
	var p *Problem
	return errors.As(err, &p) && p.Status == http.StatusPreconditionFailed && r.Header.Get("Idempotency-Key") != ""
}

// next reports whether the request may be retried on another node after err.
func next(r Request, err error) bool {
	var p *Problem
	var l *Lost
	switch {
	case errors.As(err, &p):
		return p.Retryable && (p.Outcome != Unknown || r.Repeat || !r.Write)
	case errors.As(err, &l):
		return r.Repeat || !r.Write
	}
	return true
}

func (c *Client) attempt(ctx context.Context, addr string, r Request) (*Reply, error) {
	resp, cancel, err := c.open(ctx, addr, r)
	if err != nil {
		return nil, err
	}
	defer cancel()
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, bodyMax+1))
	if err != nil {
		return nil, &Lost{Write: r.Write, Err: err}
	}
	if len(body) > bodyMax {
		return nil, fmt.Errorf("%s: %w", addr, ErrTooLong)
	}
	if resp.StatusCode >= 300 && resp.StatusCode != http.StatusNotModified && !Siblings(resp.StatusCode, resp.Header) {
		return nil, DecodeProblem(resp.StatusCode, resp.Header, body, addr)
	}
	return &Reply{Status: resp.StatusCode, Header: resp.Header, Body: body, Node: addr}, nil
}

// open sends r and returns the response with its body unread.
func (c *Client) open(ctx context.Context, addr string, r Request) (*http.Response, context.CancelFunc, error) {
	full := addr + r.Path
	if len(r.Query) > 0 {
		full += "?" + r.Query.Encode()
	}
	timeout := c.Timeout
	if r.changesRing() || r.putsLargeValue() {
		timeout = max(timeout, c.LongTimeout)
	}
	// The node times out first. The margin leaves time for its error to arrive.
	ctx, cancel := context.WithTimeout(ctx, timeout+time.Second)
	req, err := http.NewRequestWithContext(ctx, r.Method, full, bytes.NewReader(r.Body))
	if err != nil {
		cancel()
		return nil, nil, err
	}
	for k, v := range r.Header {
		req.Header[k] = v
	}
	req.Header.Set("Quorate-Timeout", timeout.String())
	resp, err := c.HTTP.Do(req)
	if err != nil {
		cancel()
		return nil, nil, sendError(r, err)
	}
	return resp, cancel, nil
}

func sendError(r Request, err error) error {
	if httpsent.NotSent(err) {
		return &Unreachable{Err: err}
	}
	return &Lost{Write: r.Write, Err: err}
}
