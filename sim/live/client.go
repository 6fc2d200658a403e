package live

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/quoratedb/quorate/internal/httpsent"
	"github.com/quoratedb/quorate/sim/check"
)

const (
	// bodyMax limits a response: 8 MiB of siblings plus base64 and JSON overhead.
	bodyMax = 16 << 20
	// answerGrace is the extra time allowed for the node's own timeout response to arrive.
	answerGrace = 500 * time.Millisecond
	dialTimeout = time.Second
)

// server is one node as clients see it.
type server struct {
	name    string // as reported by the node
	base    string // http://host:port
	process *child // nil for an external cluster
}

// request is an HTTP request that can be sent repeatedly with the same bytes.
type request struct {
	method, path string
	query        url.Values
	body         []byte
	token        string // Quorate-Context, or Quorate-Read-After for GET
	hasToken     bool
	idem         string // Idempotency-Key
	ownerOnly    bool   // forbid forwarding, which could duplicate the request
	match        string // If-Match
	absent       bool   // If-None-Match: *
	timeout      time.Duration
}

// answer is the result of one attempt.
type answer struct {
	outcome       check.Outcome
	values        [][]byte // of a read
	token         string
	etag          string
	how           string // the consistency level that a strong read actually used
	count         int64  // of a counter
	servedBy      string
	fallbacksOnly bool   // the receipt counts no owner
	code          string // error code, or why there was no response
	retryable     bool
	body          []byte // of control requests
}

// newHTTP keeps a connection to each node for each of o's clients. Redirects are not followed.
func newHTTP(o *Options) *http.Client {
	transport := &http.Transport{
		DialContext:         (&net.Dialer{Timeout: dialTimeout}).DialContext,
		TLSClientConfig:     o.TLS,
		MaxIdleConnsPerHost: o.Clients,
		DisableCompression:  true,
	}
	return &http.Client{
		Transport:     withToken{httpsent.Transport{Transport: transport}, o.Token},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// withToken adds a token to requests over TLS.
type withToken struct {
	httpsent.Transport
	token func() string // may be nil
}

func (t withToken) RoundTrip(req *http.Request) (*http.Response, error) {
	if t.token == nil || req.URL.Scheme != "https" {
		return t.Transport.RoundTrip(req)
	}
	if secret := t.token(); secret != "" {
		req = req.Clone(req.Context()) // a RoundTripper must not change its argument
		req.Header.Set("Authorization", "Bearer "+secret)
	}
	return t.Transport.RoundTrip(req)
}

// send makes one attempt at one node.
func send(ctx context.Context, hc *http.Client, s server, r *request) answer {
	ctx, cancel := context.WithTimeout(ctx, r.timeout+answerGrace)
	defer cancel()
	req, err := r.http(ctx, s)
	if err != nil {
		return answer{outcome: r.silence(false), code: "bad_request"}
	}
	resp, err := hc.Do(req)
	if err != nil {
		unsent := httpsent.NotSent(err)
		return answer{outcome: r.silence(!unsent), code: "no_answer", retryable: unsent}
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, bodyMax+1))
	if err != nil || len(body) > bodyMax {
		return answer{outcome: r.silence(true), code: "cut_answer"}
	}
	a := answer{
		token:    resp.Header.Get("Quorate-Context"),
		etag:     resp.Header.Get("Etag"),
		servedBy: resp.Header.Get("Quorate-Served-By"),
		how:      resp.Header.Get("Quorate-Consistency"),
		body:     body,
	}
	a.fallbacksOnly = strings.Contains(resp.Header.Get("Quorate-Receipt"), "owners=0")
	a.classify(r, resp.StatusCode)
	return a
}

func (r *request) http(ctx context.Context, s server) (*http.Request, error) {
	var body io.Reader
	if r.body != nil {
		body = bytes.NewReader(r.body)
	}
	target := s.base + r.path
	if len(r.query) > 0 {
		target += "?" + r.query.Encode()
	}
	req, err := http.NewRequestWithContext(ctx, r.method, target, body)
	if err != nil {
		return nil, err
	}
	req.GetBody = nil // prevents net/http from retrying a write
	req.Header.Set("Quorate-Timeout", r.timeout.String())
	switch {
	case r.hasToken && r.method == http.MethodGet:
		req.Header.Set("Quorate-Read-After", r.token)
	case r.hasToken:
		req.Header.Set("Quorate-Context", r.token)
	}
	if r.idem != "" {
		req.Header.Set("Idempotency-Key", r.idem)
	}
	if r.match != "" {
		req.Header.Set("If-Match", r.match)
	}
	if r.absent {
		req.Header.Set("If-None-Match", "*")
	}
	if r.ownerOnly {
		req.Header.Set("Quorate-Route", "owner")
	}
	return req, nil
}

// silence returns the outcome of an unanswered request. left is true if it may have been sent.
func (r *request) silence(left bool) check.Outcome {
	switch {
	case r.method == http.MethodGet:
		return check.Failed
	case left:
		return check.Unknown
	}
	return check.NotApplied
}

func (a *answer) classify(r *request, status int) {
	read := r.method == http.MethodGet
	switch {
	case strings.HasPrefix(r.path, "/v1/counter/") && status == http.StatusOK:
		a.counted(read)
		return
	case read && status == http.StatusOK:
		a.outcome, a.values = check.OK, [][]byte{a.body}
		return
	case !read && status < 300:
		a.outcome = check.OK
		return
	}
	var p struct {
		Code      string `json:"code"`
		Outcome   string `json:"outcome"`
		Retryable bool   `json:"retryable"`
	}
	if json.Unmarshal(a.body, &p) != nil || p.Code == "" {
		p.Code = fmt.Sprintf("http_%d", status)
	}
	a.code = p.Code
	a.retryable = p.Retryable
	a.outcome = check.Failed
	switch {
	case read && p.Code == "siblings":
		a.siblings()
	case read && p.Code == "key_not_found":
		a.outcome = check.OK
	case read:
	case status == http.StatusPreconditionFailed && (r.match != "" || r.absent):
		a.outcome = check.Mismatch
	case p.Outcome == "not_applied":
		a.outcome = check.NotApplied
	default:
		a.outcome = check.Unknown
	}
}

// counted parses a counter's value.
func (a *answer) counted(read bool) {
	var c struct {
		Value *int64 `json:"value"`
	}
	if json.Unmarshal(a.body, &c) != nil || c.Value == nil {
		a.code = "broken_answer"
		a.outcome = check.Unknown
		if read {
			a.outcome = check.Failed
		}
		return
	}
	a.outcome, a.count = check.OK, *c.Value
}

func (a *answer) siblings() {
	var list struct {
		Siblings []struct {
			Value []byte `json:"value"`
		} `json:"siblings"`
	}
	if err := json.Unmarshal(a.body, &list); err != nil {
		a.outcome, a.code = check.Failed, "broken_answer"
		return
	}
	a.outcome = check.OK
	for _, s := range list.Siblings {
		a.values = append(a.values, s.Value)
	}
}

// makeValue returns the write's unique name, padded with bytes derived from it to expose corruption.
func makeValue(name string, pad int) []byte {
	b := append([]byte(name), ' ')
	for len(b) < len(name)+1+pad {
		b = append(b, name[len(b)%len(name)])
	}
	return b
}

// nameOf verifies a value and returns the name of its write.
func nameOf(value []byte) (string, error) {
	name, pad, ok := strings.Cut(string(value), " ")
	if !ok || name == "" || !bytes.Equal(makeValue(name, len(pad)), value) {
		return "", fmt.Errorf("%d bytes that no client wrote: %.40q", len(value), value)
	}
	return name, nil
}
