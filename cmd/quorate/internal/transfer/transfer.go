// Package transfer moves keys between files and a cluster, for quorate export and quorate import. It uses
// only the Go client. docs/IMPORT.md says what it promises.
package transfer

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/cmd/quorate/internal/connect"
	"github.com/quoratedb/quorate/cmd/quorate/internal/dump"
	"github.com/quoratedb/quorate/protocol"
)

const (
	// patience is how long a failing step is retried, in request timeouts. With the default timeout, that
	// outlasts a failover.
	patience = 6
	// Pauses between attempts double from pauseMin to pauseMax.
	pauseMin, pauseMax = 20 * time.Millisecond, time.Second
)

// bucket is a bucket of the cluster, or one that the input describes.
type bucket struct {
	Name string
	dump.Properties
}

func (b *bucket) strong() bool { return b.Mode == protocol.ModeStrong }

func bucketOf(doc *protocol.Bucket) *bucket {
	return &bucket{Name: doc.Name, Properties: dump.Properties{
		Mode:     doc.Mode,
		Conflict: doc.Conflict,
		N:        doc.N,
		R:        doc.R,
		W:        doc.W,
		Sloppy:   &doc.Sloppy,
		TTLMS:    doc.TTLMS,
		CacheMS:  doc.CacheMS,
		Tags:     doc.Tags,
	}}
}

// settings returns the request that creates b. What b leaves open gets the cluster's default.
func (b *bucket) settings() protocol.BucketSettings {
	return protocol.BucketSettings{
		Name:     &b.Name,
		Mode:     &b.Mode,
		Conflict: unlessZero(b.Conflict),
		N:        unlessZero(b.N),
		R:        unlessZero(b.R),
		W:        unlessZero(b.W),
		Sloppy:   b.Sloppy,
		TTLMS:    unlessZero(b.TTLMS),
		CacheMS:  unlessZero(b.CacheMS),
		Tags:     unlessZero(b.Tags),
	}
}

func unlessZero[T comparable](v T) *T {
	var zero T
	if v == zero {
		return nil
	}
	return &v
}

func getBucket(ctx context.Context, c *client.Client, name string) (*bucket, error) {
	doc, err := c.Admin().Bucket(ctx, name)
	if err != nil {
		return nil, fmt.Errorf("bucket %q: %w", name, err)
	}
	return bucketOf(&doc.Body), nil
}

// quorum returns the options that make reads see all acknowledged writes, whatever the bucket's defaults are. O is
// any kind of option that a client.Option satisfies.
func quorum[O any](b *bucket) []O {
	if b.strong() {
		return nil
	}
	return []O{client.Majority().(O), client.Strict().(O)}
}

// valuesOf converts siblings.
func valuesOf(siblings []protocol.SiblingDoc) (values []dump.Value) {
	for _, s := range siblings {
		values = append(values, dump.Value{Data: s.Value, ContentType: s.ContentType, ExpiresMS: s.ExpiresMS})
	}
	return values
}

// retry calls step until it succeeds, fails for good, or has failed for longer than the patience. step must be
// safe to repeat.
func retry(ctx context.Context, timeout time.Duration, step func() error) error {
	end := time.Now().Add(patience * timeout)
	for pause := pauseMin; ; pause = min(2*pause, pauseMax) {
		err := step()
		if !transient(err) || time.Now().After(end) {
			return err
		}
		wait := pause
		if p, ok := connect.Refusal(err); ok {
			wait = max(wait, min(p.RetryAfter, timeout))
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
	if p, ok := connect.Refusal(err); ok {
		return p.Retryable || p.Status == http.StatusPreconditionFailed
	}
	return errors.Is(err, client.ErrNoResponse) || errors.Is(err, errPartialPage) || errors.Is(err, errAgain)
}

// outages remembers the buckets that a step has already waited for in vain. A partition that is down has
// keys in every batch and page, and waiting for it each time would take hours. It is safe for concurrent use.
type outages struct{ buckets sync.Map }

// retry is like the function retry, but waits only once for each bucket while no node is silent.
func (o *outages) retry(ctx context.Context, timeout time.Duration, bucket string, step func() error) error {
	if _, known := o.buckets.Load(bucket); known {
		if err := step(); !unanswered(err) {
			return err
		}
	}
	err := retry(ctx, timeout, step)
	if transient(err) {
		o.buckets.Store(bucket, true)
	}
	return err
}

// unanswered reports whether err means that no node has replied.
func unanswered(err error) bool {
	p, refused := connect.Refusal(err)
	proxyFailed := refused && p.NoDocument && p.Retryable
	return proxyFailed || errors.Is(err, client.ErrNoResponse)
}

// endsAll reports whether a step's last error leaves no hope for other keys and buckets either.
func endsAll(ctx context.Context, err error) bool {
	return ctx.Err() != nil || unanswered(err) || hasCode(err, protocol.Unauthenticated)
}

// hasCode reports whether err is a node's error reply with this code.
func hasCode(err error, code protocol.Code) bool { return connect.Code(err) == code.String() }
