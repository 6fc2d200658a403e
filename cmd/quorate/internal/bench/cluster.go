package bench

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/cmd/quorate/internal/connect"
)

// Cluster is a client for the nodes under load, and the count of its retries.
type Cluster struct {
	client  *client.Client
	retries tally
}

// Connect returns a Cluster for the addresses, credentials, attempt timeout and concurrency in o. Requests go to the
// nodes in turn. One that fails is repeated at the next, with the same bytes, until its context's deadline.
func Connect(o *Options) (*Cluster, error) {
	c := &Cluster{}
	cfg := connect.Nodes{Addrs: o.Addrs, Creds: o.Creds, Timeout: o.AttemptTimeout}.Config()
	cfg.MaxConns = o.Concurrency
	cfg.Failover.RoundRobin = true
	cfg.Failover.OnRetry = func(e *client.Error) { c.retries.add(reasonOf(e)) }
	var err error
	c.client, err = client.New(cfg)
	return c, err
}

// Close closes the connections.
func (c *Cluster) Close() { _ = c.client.Close() } // it never fails

// answer is what a read found, or what a write left.
type answer struct {
	values  [][]byte // of a read: none, one, or several siblings
	context string   // what the next write must carry: the context, or in a strong bucket the ETag
}

// failure describes a failed operation. If unknown is set, a write may have been applied.
type failure struct {
	reason  string
	unknown bool
	err     error
}

func (f *failure) Error() string { return f.reason + ": " + f.err.Error() }
func (f *failure) Unwrap() error { return f.err }

// get reads a key. A missing key and siblings are answers, not failures.
func (b *Run) get(ctx context.Context, key string, options ...client.GetOption) (*answer, *failure) {
	v, err := b.bucket.Get(ctx, key, options...)
	if err == nil {
		return &answer{values: [][]byte{v.Data}, context: b.contextOf(v.Context, v.ETag)}, nil
	}
	if conflict, ok := errors.AsType[*client.SiblingsError](err); ok {
		a := &answer{context: b.contextOf(conflict.Context, conflict.ETag)}
		for _, s := range conflict.Siblings {
			a.values = append(a.values, s.Data)
		}
		return a, nil
	}
	if errors.Is(err, client.ErrNotFound) {
		return &answer{}, nil
	}
	return nil, &failure{reason: reasonOf(err), err: err}
}

// put writes a key with the run's options and more.
func (b *Run) put(ctx context.Context, key string, value []byte, more ...client.PutOption) (*answer, *failure) {
	r, err := b.bucket.Put(ctx, key, value, append(more, b.writeOptions...)...)
	if err != nil {
		return nil, &failure{reason: reasonOf(err), unknown: errors.Is(err, client.ErrOutcomeUnknown), err: err}
	}
	return &answer{context: b.contextOf(r.Context, r.ETag)}, nil
}

func (b *Run) contextOf(seen client.Context, etag client.ETag) string {
	if b.versions {
		return string(etag)
	}
	return string(seen)
}

// reasonOf maps an error to one of a fixed set of reasons for the report.
func reasonOf(err error) string {
	if code := connect.Code(err); code != "" {
		return code
	}
	cause := fmt.Sprint(errors.Unwrap(err)) // the text of err itself has the address
	timeout, isNet := errors.AsType[net.Error](err)
	switch {
	case errors.Is(err, client.ErrNoConnection):
		return "connect"
	case isNet && timeout.Timeout():
		return "timeout"
	case strings.Contains(cause, "reset"), strings.Contains(cause, "broken pipe"):
		return "reset"
	case strings.Contains(cause, "EOF"), strings.Contains(cause, "closed"):
		return "closed"
	}
	return "other"
}
