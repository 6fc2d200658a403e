// Ratelimit implements a token-bucket rate limiter that many processes can share.
//
// It keeps one key per user in a strong bucket and updates it by compare-and-set. A
// counter per time window, incremented with a TTL, is simpler, but lets twice the limit
// pass around the end of a window.
package main

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/client"
	"golang.org/x/sync/errgroup"
)

var errLimited = errors.New("rate limit exceeded")

// limiter allows each user burst requests at once, and then one per interval.
type limiter struct {
	bucket   *client.Bucket
	burst    int
	interval time.Duration
}

// allow takes one of the user's tokens and reports whether there was one. The key holds
// the time at which all tokens will be back. A caller whose clock is ahead by d can
// take d/interval tokens early.
//
// After an error allow returns false, so an unknown outcome may waste a token but never
// exceeds the limit.
func (l limiter) allow(ctx context.Context, user string, now time.Time) (bool, error) {
	_, err := l.bucket.Swap(ctx, user, func(v *client.Value) ([]byte, error) {
		var full time.Time
		if v.Data != nil {
			if err := full.UnmarshalText(v.Data); err != nil {
				return nil, err
			}
		}
		debt := max(full.Sub(now), 0) + l.interval
		if debt > time.Duration(l.burst)*l.interval {
			return nil, errLimited // Swap writes nothing
		}
		return now.Add(debt).UTC().MarshalText()
	})
	if errors.Is(err, errLimited) {
		return false, nil
	}
	return err == nil, err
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
	if _, err := c.Buckets().Create(ctx, client.BucketConfig{Name: "example-limits", Mode: "strong"}); err != nil {
		return err
	}
	l := limiter{bucket: c.Bucket("example-limits"), burst: 5, interval: time.Minute}
	user, start := "user:"+rand.Text(), time.Now()

	// A service would pass time.Now() to allow. The demo skips ahead instead of waiting.
	for _, elapsed := range []time.Duration{0, 2 * time.Minute, time.Hour} {
		var allowed atomic.Int32
		var g errgroup.Group
		for range 8 {
			g.Go(func() error {
				ok, err := l.allow(ctx, user, start.Add(elapsed))
				if ok {
					allowed.Add(1)
				}
				return err
			})
		}
		if err := g.Wait(); err != nil {
			return err
		}
		fmt.Fprintf(out, "minute %.0f: %d of 8 concurrent requests allowed\n", elapsed.Minutes(), allowed.Load())
	}
	_, err = l.bucket.Delete(ctx, user)
	return err
}
