package client

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/quoratedb/quorate/internal/httpsent"
	"github.com/quoratedb/quorate/protocol"
)

// web sends all but single-key requests, as JSON over net/http. It is not on the hot path.
type web struct {
	client  *http.Client
	trip    *http.Transport
	creds   *credentials
	streams *http.Client // without a limit on connections, which would let watches block other requests
}

// webConns bounds web's connections per node.
const webConns = 32

func newWeb(cfg *Config) *web {
	t := &http.Transport{
		DialContext:           cfg.Dial,
		TLSClientConfig:       cfg.TLS,
		TLSHandshakeTimeout:   2 * dialTimeout,
		MaxConnsPerHost:       webConns,
		MaxIdleConnsPerHost:   webConns,
		IdleConnTimeout:       idleTimeout,
		ResponseHeaderTimeout: protocol.MaxDeadline,
		DisableCompression:    true,
	}
	single := t.Clone()
	single.MaxConnsPerHost, single.DisableKeepAlives = 0, true
	return &web{trip: t, creds: cfg.creds, client: clientOn(t), streams: clientOn(single)}
}

func clientOn(t *http.Transport) *http.Client {
	return &http.Client{
		Transport:     httpsent.Transport{Transport: t},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

func (w *web) close() { w.trip.CloseIdleConnections() }

type webRequest struct {
	method, path string // path is escaped and includes the query
	header       map[string]string
	body         []byte         // nil if there is none
	contentType  string         // of body; "" means JSON
	limit        int            // maximum response size in bytes
	stream       *io.ReadCloser // if not nil, it receives the unread body of a 200
}

// get sends a GET and returns the status and body.
func (w *web) get(ctx context.Context, to *node, path string, header map[string]string, limit int) (status int, body []byte, err error) {
	res, body, err := w.do(ctx, &to.target, &webRequest{method: http.MethodGet, path: path, header: header, limit: limit})
	return res, body, err
}

func (w *web) do(ctx context.Context, to *target, q *webRequest) (status int, body []byte, err error) {
	res, body, err := w.send(ctx, to, q)
	if err != nil {
		return 0, nil, err
	}
	return res.StatusCode, body, nil
}

// send makes the request and reads the whole response.
func (w *web) send(ctx context.Context, to *target, q *webRequest) (*http.Response, []byte, error) {
	var from io.Reader
	if q.body != nil {
		from = bytes.NewReader(q.body)
	}
	req, err := http.NewRequestWithContext(ctx, q.method, to.base+q.path, from)
	if err != nil {
		return nil, nil, &netError{err: err}
	}
	req.Host = to.host
	for name, v := range q.header {
		req.Header.Set(name, v)
	}
	if secret := w.creds.bearer(); secret != "" {
		req.Header.Set("Authorization", "Bearer "+secret)
	}
	if q.body != nil {
		req.Header.Set("Content-Type", cmp.Or(q.contentType, "application/json"))
	}
	client := w.client
	if q.stream != nil {
		client = w.streams
	}
	res, err := client.Do(req)
	if err != nil {
		return nil, nil, &netError{sent: !httpsent.NotSent(err), err: cause(ctx, err)}
	}
	if q.stream != nil && res.StatusCode == http.StatusOK {
		*q.stream = res.Body
		return res, nil, nil
	}
	body, err := io.ReadAll(io.LimitReader(res.Body, int64(q.limit)+1))
	if cerr := res.Body.Close(); err == nil {
		err = cerr
	}
	if err == nil && len(body) > q.limit {
		err = fmt.Errorf("%w: %w: the body exceeds %d bytes", errBadAnswer, ErrTooLong, q.limit)
	}
	if err != nil {
		return nil, nil, &netError{sent: true, err: cause(ctx, err)}
	}
	return res, body, nil
}

// exchange returns a call.exchange that sends q and passes a successful body to accept.
func (w *web) exchange(q *webRequest, accept func(body []byte) error) func(context.Context, *target, *protocol.Request, *response) error {
	return func(ctx context.Context, to *target, r *protocol.Request, p *response) error {
		mine := *q
		mine.header = map[string]string{"Quorate-Timeout": strconv.FormatInt(max(1, r.Timeout.Milliseconds()), 10) + "ms"}
		for name, v := range q.header {
			mine.header[name] = v
		}
		if r.RingVersion != 0 {
			mine.header["Quorate-Ring"] = strconv.FormatUint(r.RingVersion, 10)
		}
		res, body, err := w.send(ctx, to, &mine)
		if err != nil {
			return err
		}
		p.Status = uint16(res.StatusCode)
		p.repeated = httpsent.Repeated(res)
		p.RingVersion, _ = strconv.ParseUint(res.Header.Get("Quorate-Ring"), 10, 64)
		p.ServedBy, p.requestID = res.Header.Get("Quorate-Served-By"), res.Header.Get("Quorate-Request-Id")
		switch {
		case p.Status >= 400:
			p.fault = parseProblem(int(p.Status), body)
			if s, err := strconv.ParseInt(res.Header.Get("Retry-After"), 10, 32); err == nil && p.fault.RetryAfter == 0 {
				p.fault.RetryAfter = time.Duration(s) * time.Second
			}
		case p.Status >= 300:
			return badAnswer("unexpected status %d", p.Status)
		case accept != nil:
			if err := accept(body); err != nil {
				return badAnswer("%v", err)
			}
		}
		return nil
	}
}
