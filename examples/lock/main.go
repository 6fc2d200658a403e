// Lock implements a lock with fencing tokens in a strong bucket.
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
	lease  time.Duration // how long a waiter lets one holder keep the lock
}

// acquire waits for the lock and returns the fencing token. It takes the lock over once
// it has seen the same version for a whole lease, so it needs no synchronized clocks.
//
// After an error the caller does not hold the lock. If the write was applied anyway,
// the next waiter takes over as it would from a crashed holder.
func (l lock) acquire(ctx context.Context, holder string) (client.ETag, error) {
	var seen client.ETag
	var since time.Time
	for {
		v, err := l.bucket.Head(ctx, l.key)
		switch {
		case errors.Is(err, client.ErrNotFound):
			seen = ""
		case err != nil:
			return "", err
		case v.ETag != seen:
			seen, since = v.ETag, time.Now()
		}
		if seen == "" || time.Since(since) >= l.lease {
			r, err := l.bucket.PutIf(ctx, l.key, []byte(holder), seen)
			if err == nil {
				return r.ETag, nil
			}
			if !errors.Is(err, client.ErrPreconditionFailed) {
				return "", err
			}
		}
		select {
		case <-time.After(l.lease / 10):
		case <-ctx.Done():
			return "", ctx.Err()
		}
	}
}

// release frees the lock unless another holder has taken it over. It is safe to retry.
func (l lock) release(ctx context.Context, token client.ETag) error {
	_, err := l.bucket.DeleteIf(ctx, l.key, token)
	if errors.Is(err, client.ErrPreconditionFailed) {
		return nil
	}
	return err
}

// resource represents the system that the lock protects. A real one must store the
// newest token durably, in the same transaction as the data.
type resource struct {
	mu     sync.Mutex
	newest client.Version
	data   string
}

// write stores data unless a later holder has written, and reports whether it did.
func (r *resource) write(token client.ETag, data string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	v, ok := token.Version()
	if !ok || v.Compare(r.newest) < 0 {
		return false
	}
	r.newest, r.data = v, data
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
	l := lock{bucket: c.Bucket("example-locks"), key: "report", lease: 300 * time.Millisecond}
	var report resource

	alice, err := l.acquire(ctx, "alice")
	if err != nil {
		return err
	}
	fmt.Fprintln(out, "alice holds the lock; write accepted:", report.write(alice, "alice's draft"))

	bob, err := l.acquire(ctx, "bob")
	if err != nil {
		return err
	}
	fmt.Fprintln(out, "alice stalls and bob takes over; write accepted:", report.write(bob, "bob's draft"))
	fmt.Fprintln(out, "alice resumes; write accepted:", report.write(alice, "alice's late draft"))
	fmt.Fprintln(out, "the report holds", report.data)
	return errors.Join(l.release(ctx, alice), l.release(ctx, bob))
}
