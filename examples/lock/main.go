// Lock implements a lock with a ttl, keep-alive and fencing tokens in a strong bucket.
//
// A lock must expire, or a crashed holder would keep it forever. But then a holder that
// was only paused can continue after it has lost the lock. The protected resource
// therefore checks a token that increases with every acquisition: the key's version.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"sync"
	"time"

	"github.com/quoratedb/quorate/client"
)

// lock is held while its key has a value.
type lock struct {
	bucket *client.Bucket
	key    string
	ttl    time.Duration // how long it outlasts a holder that has stopped
}

// hold is one acquisition of a lock.
type hold struct {
	lock
	token client.Version // the fencing token; every later holder has a higher one
	etag  client.ETag    // changes with every renewal
	until time.Time      // the lock lasts at least this long, unless clocks jump
}

// acquire waits for the lock. After an error the caller does not hold it. If the write
// was applied anyway, the lock expires like that of a crashed holder.
func (l lock) acquire(ctx context.Context, holder string) (*hold, error) {
	for {
		asked := time.Now() // the ttl may begin at any moment after this
		r, err := l.bucket.Put(ctx, l.key, []byte(holder), client.IfAbsent(), client.TTL(l.ttl))
		if err == nil {
			token, _ := r.ETag.Version()
			return &hold{lock: l, token: token, etag: r.ETag, until: asked.Add(l.ttl)}, nil
		}
		if !errors.Is(err, client.ErrPreconditionFailed) {
			return nil, err
		}
		select {
		case <-time.After(min(l.ttl/10, time.Second)):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// renew restarts the ttl. It fails if the lock has expired or may have: it gives up when
// the time that it is sure of has passed.
func (h *hold) renew(ctx context.Context) error {
	ctx, cancel := context.WithDeadline(ctx, h.until)
	defer cancel()
	asked := time.Now()
	r, err := h.bucket.Expire(ctx, h.key, h.ttl, client.IfMatch(h.etag))
	if err != nil {
		return fmt.Errorf("the lock is lost: %w", err)
	}
	h.etag, h.until = r.ETag, asked.Add(h.ttl)
	return nil
}

// release frees the lock unless it has expired. It is safe to retry.
func (h *hold) release(ctx context.Context) error {
	_, err := h.bucket.DeleteIf(ctx, h.key, h.etag)
	if errors.Is(err, client.ErrPreconditionFailed) {
		return nil
	}
	return err
}

// while keeps the lock alive as long as work runs, and then releases it. If the lock is
// lost, it cancels work's context and waits for work to return.
func (h *hold) while(ctx context.Context, work func(context.Context) error) error {
	held, lose := context.WithCancel(ctx)
	defer lose()
	done := make(chan error, 1)
	go func() { done <- work(held) }()
	for {
		select {
		case err := <-done:
			return errors.Join(err, h.release(ctx))
		case <-time.After(time.Until(h.until) - h.ttl*2/3):
			if err := h.renew(ctx); err != nil {
				lose()
				return errors.Join(err, <-done)
			}
		}
	}
}

// resource represents the system that the lock protects. A real one must store the
// newest token durably, in the same transaction as the data.
type resource struct {
	mu     sync.Mutex
	newest client.Version
	data   string
}

// write stores data unless a later holder has written, and reports whether it did.
func (r *resource) write(token client.Version, data string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if token.Compare(r.newest) < 0 {
		return false
	}
	r.newest, r.data = token, data
	return true
}

func main() {
	addr := flag.String("addr", "127.0.0.1:7400", "HTTP address of a node")
	flag.Parse()
	if err := run(*addr, os.Stdout); err != nil {
		log.Fatal(err)
	}
}

func run(addr string, out io.Writer) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	c, err := client.New(client.Config{Endpoints: []string{addr}})
	if err != nil {
		return err
	}
	defer c.Close()
	if _, err := c.Buckets().Create(ctx, client.BucketConfig{Name: "example-locks", Mode: "strong"}); err != nil {
		return err
	}
	l := lock{bucket: c.Bucket("example-locks"), key: "report", ttl: 300 * time.Millisecond}
	var report resource

	alice, err := l.acquire(ctx, "alice")
	if err != nil {
		return err
	}
	fmt.Fprintln(out, "alice holds the lock; write accepted:", report.write(alice.token, "alice's draft"))

	l.ttl = 30 * time.Second
	bob, err := l.acquire(ctx, "bob")
	if err != nil {
		return err
	}
	return bob.while(ctx, func(context.Context) error {
		fmt.Fprintln(out, "alice stalls, her lock expires and bob takes it; write accepted:", report.write(bob.token, "bob's draft"))
		fmt.Fprintln(out, "alice resumes; write accepted:", report.write(alice.token, "alice's late draft"))
		fmt.Fprintln(out, "the report holds", report.data)
		return nil
	})
}
