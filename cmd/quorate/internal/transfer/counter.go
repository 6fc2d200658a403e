package transfer

import (
	"context"
	"fmt"
	"math/big"
	"net/http"
	"net/url"
	"time"

	"github.com/quoratedb/quorate/cmd/quorate/internal/rest"
)

// counter gives a counter its value by adding the difference.
func (w *writer) counter(ctx context.Context, b *bucket, e *entry) error {
	path := rest.KeyPath("/v1/counter/", url.PathEscape(b.Name), e.Key)
	var held heldCounter
	err := w.outages.retry(ctx, w.client, b.Name, func() (err error) {
		held, err = w.readCounter(ctx, b, path)
		return err
	})
	if err != nil {
		return e.refused(err)
	}
	delta := new(big.Int).Sub(big.NewInt(e.Counter.Value), big.NewInt(held.Value))
	fate := Written
	if w.Replace && held.counter && (held.expires || e.Counter.ExpiresMS != 0) { // an increment would keep the old expiry
		held = heldCounter{other: true}
	}
	switch {
	case held.counter && delta.Sign() == 0:
		fate = Unchanged
	case (held.counter || held.other) && !w.Replace:
		e.fate = Exists
		return nil
	case w.DryRun:
	case held.other || !delta.IsInt64():
		if err = w.outages.retry(ctx, w.client, b.Name, func() error { return w.remove(ctx, b, e) }); err == nil {
			err = w.add(ctx, b, e, path, increment{Delta: e.Counter.Value})
		}
	default:
		err = w.add(ctx, b, e, path, increment{Delta: delta.Int64()})
	}
	// The stripes come second. An increment of a stripe is two writes, and an interruption between them
	// would leave a counter of 0 that the next import must not touch.
	if err == nil && e.Counter.Stripes != 0 && !w.DryRun {
		err = w.add(ctx, b, e, path, increment{Stripes: e.Counter.Stripes})
	}
	if err != nil {
		return e.refused(err)
	}
	e.fate = fate
	return nil
}

// heldCounter says whether a key holds a counter, or something other.
type heldCounter struct {
	Value          int64
	counter, other bool
	expires        bool
}

// readCounter asks all replicas in an eventual bucket. A majority might miss an earlier import's increment
// whose outcome was unknown, and it would then be added again.
func (w *writer) readCounter(ctx context.Context, b *bucket, path string) (held heldCounter, err error) {
	q := quorum(b)
	if !b.strong() {
		q.Set("consistency", "all")
	}
	reply, err := call(ctx, w.client, rest.Request{Method: http.MethodGet, Path: path, Query: q}, &held)
	held.expires = err == nil && reply.Header.Get("Quorate-TTL") != ""
	held.counter, held.other = err == nil, hasCode(err, "conflict")
	if held.other || hasCode(err, "key_not_found") {
		err = nil
	}
	return held, err
}

type increment struct {
	Delta   int64 `json:"delta"`
	Stripes uint8 `json:"stripes,omitempty"`
}

// add sends an increment. Its attempts share an idempotency key, so it counts at most once. An interrupt
// waits for the reply; otherwise the next import could read the counter while the increment is under way.
func (w *writer) add(ctx context.Context, b *bucket, e *entry, path string, by increment) error {
	r := post(path, quorum(b), by)
	if expiresMS := e.Counter.ExpiresMS; b.strong() && (expiresMS != 0 || b.TTLMS != 0) {
		r.Query = url.Values{"ttl": {fmt.Sprint(ttlMS(expiresMS, time.Now().UnixMilli()), "ms")}}
	}
	r.Header.Set("Idempotency-Key", rest.NewIdempotencyKey(time.Now()))
	r.Write, r.Repeat = true, true
	return retry(ctx, w.client, func() error { _, err := w.client.Do(context.WithoutCancel(ctx), r); return err })
}
