package client

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"

	"github.com/quoratedb/quorate/protocol"
)

// documentMax bounds a response that a caller receives whole. The largest is an object with 8 MiB of siblings, which
// base64 enlarges by a third, or the reply to a backup's call.
const documentMax = 32 << 20

// Document is a JSON response of the API.
type Document[T any] struct {
	Body T
	JSON json.RawMessage // as the node sent it, including members that T lacks
	Node string          // the name of the node that answered
}

// route is one request of the HTTP API, other than for a single key.
type route struct {
	op     protocol.Op
	method string
	path   string // escaped, with the query
	bucket string // for errors; "" if it concerns none
	header map[string]string
	body   any    // sent as JSON, unless it is nil
	binary []byte // sent in place of body
	once   bool   // it must not be repeated once it may have been applied
}

// read returns a GET.
func read(path string) route { return route{op: protocol.OpRead, method: http.MethodGet, path: path} }

// readWith returns a POST that is as safe to repeat as a GET.
func readWith(path string, body any) route {
	return route{op: protocol.OpRead, method: http.MethodPost, path: path, body: body}
}

// change returns a request that changes the cluster's state.
func change(method, path string, body any) route {
	return route{op: protocol.OpChange, method: method, path: path, body: body}
}

func (r route) in(bucket string) route {
	r.bucket = bucket
	return r
}

func (r route) sentOnce() route {
	r.once = true
	return r
}

// escape returns s as one segment of a path.
func escape(s string) string { return string(appendEscaped(nil, s)) }

// request runs r as a call, which it returns. If accept refuses the body of a response, that attempt has failed.
func (c *Client) request(ctx context.Context, r route, accept func(body []byte) error) (*call, error) {
	k := &call{req: protocol.Request{Op: r.op, Bucket: r.bucket}, once: r.once}
	q := &webRequest{method: r.method, path: r.path, header: r.header, limit: documentMax}
	switch {
	case r.binary != nil:
		q.body = r.binary
		q.contentType = protocol.TypeOctets
	case r.body != nil:
		body, err := json.Marshal(r.body)
		if err != nil {
			return nil, c.end(k, &Error{Code: protocol.Internal.String(), Outcome: NotApplied, Err: err})
		}
		q.body = body
	}
	k.exchange = c.web.exchange(q, accept)
	if f := c.run(ctx, k); f != nil {
		return nil, f
	}
	return k, nil
}

// fetchBytes runs r and returns the body of the response.
func (c *Client) fetchBytes(ctx context.Context, r route) (response []byte, err error) {
	_, err = c.request(ctx, r, func(body []byte) error {
		response = body
		return nil
	})
	return response, err
}

// fetch runs r and decodes the response.
func fetch[T any](ctx context.Context, c *Client, r route) (*Document[T], error) {
	var doc *Document[T]
	k, err := c.request(ctx, r, func(body []byte) error {
		doc = &Document[T]{JSON: bytes.TrimSpace(body)}
		return json.Unmarshal(body, &doc.Body)
	})
	if err != nil {
		return nil, err
	}
	doc.Node = k.resp.ServedBy
	return doc, nil
}

// fetchBody is fetch for callers that need only the decoded document.
func fetchBody[T any](ctx context.Context, c *Client, r route) (*T, error) {
	doc, err := fetch[T](ctx, c, r)
	if err != nil {
		return nil, err
	}
	return &doc.Body, nil
}
