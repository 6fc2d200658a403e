// Package transfer moves keys between files and a cluster, for quorate export and quorate import. It uses
// only the public HTTP API. docs/IMPORT.md says what it promises.
package transfer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/quoratedb/quorate/cmd/quorate/internal/dump"
	"github.com/quoratedb/quorate/cmd/quorate/internal/rest"
)

const (
	// patience is how long a failing step is retried, in request timeouts. With the default timeout, that
	// outlasts a failover.
	patience = 6
	// Pauses between attempts double from pauseMin to pauseMax.
	pauseMin, pauseMax = 20 * time.Millisecond, time.Second
)

// bucket is a bucket as the API shows it.
type bucket struct {
	Name string `json:"name"`
	dump.Properties
}

func (b *bucket) strong() bool { return b.Mode == "strong" }

func (b *bucket) path() string { return "/v1/kv/" + url.PathEscape(b.Name) }

func getBucket(ctx context.Context, c *rest.Client, name string) (*bucket, error) {
	var b bucket
	if _, err := call(ctx, c, rest.Request{Method: http.MethodGet, Path: "/v1/buckets/" + url.PathEscape(name)}, &b); err != nil {
		return nil, fmt.Errorf("bucket %q: %w", name, err)
	}
	return &b, nil
}

// call sends a request and decodes its JSON reply, unless into is nil.
func call(ctx context.Context, c *rest.Client, r rest.Request, into any) (*rest.Reply, error) {
	reply, err := c.Do(ctx, r)
	if err != nil || into == nil {
		return reply, err
	}
	if err := json.Unmarshal(reply.Body, into); err != nil {
		return nil, fmt.Errorf("the reply is not the expected JSON: %w", err)
	}
	return reply, nil
}

func post(path string, query url.Values, body any) rest.Request {
	text, _ := json.Marshal(body) // cannot fail for this package's types
	return rest.Request{Method: http.MethodPost, Path: path, Query: query, Body: text, Header: http.Header{"Content-Type": {"application/json"}}}
}

// retry calls step until it succeeds, fails for good, or has failed for longer than the patience. step must be
// safe to repeat.
func retry(ctx context.Context, c *rest.Client, step func() error) error {
	end := time.Now().Add(patience * c.Timeout)
	for pause := pauseMin; ; pause = min(2*pause, pauseMax) {
		err := step()
		if !transient(err) || time.Now().After(end) {
			return err
		}
		wait := pause
		if p, ok := errors.AsType[*rest.Problem](err); ok {
			wait = max(wait, min(time.Duration(p.RetryAfterMS)*time.Millisecond, c.Timeout))
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return err
		}
	}
}

// transient reports whether a step that failed with err may succeed later. That includes a failed
// precondition, because steps read before they write.
func transient(err error) bool {
	if p, ok := errors.AsType[*rest.Problem](err); ok {
		return p.Retryable || p.Status == http.StatusPreconditionFailed
	}
	_, lost := errors.AsType[*rest.Lost](err)
	_, away := errors.AsType[*rest.Unreachable](err)
	return lost || away || errors.Is(err, errPartialPage) || errors.Is(err, errAgain)
}

// outages remembers the buckets that a step has already waited for in vain. A partition that is down has
// keys in every batch and page, and waiting for it each time would take hours. It is safe for concurrent use.
type outages struct{ buckets sync.Map }

// retry is like the function retry, but waits only once for each bucket while no node is silent.
func (o *outages) retry(ctx context.Context, c *rest.Client, bucket string, step func() error) error {
	if _, known := o.buckets.Load(bucket); known {
		if err := step(); !unanswered(err) {
			return err
		}
	}
	err := retry(ctx, c, step)
	if transient(err) {
		o.buckets.Store(bucket, true)
	}
	return err
}

// unanswered reports whether err means that no node has replied.
func unanswered(err error) bool {
	_, lost := errors.AsType[*rest.Lost](err)
	_, away := errors.AsType[*rest.Unreachable](err)
	p, replied := errors.AsType[*rest.Problem](err)
	return lost || away || replied && p.Retryable && strings.HasPrefix(p.Code, "http_") // a proxy's page
}

// endsAll reports whether a step's last error leaves no hope for other keys and buckets either.
func endsAll(ctx context.Context, err error) bool {
	return ctx.Err() != nil || unanswered(err) || hasCode(err, "unauthenticated")
}

// hasCode reports whether err is an error reply with this code.
func hasCode(err error, code string) bool {
	p, ok := errors.AsType[*rest.Problem](err)
	return ok && p.Code == code
}
