package transfer

import (
	"context"
	"math/big"
	"time"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/protocol"
)

// counter gives a counter its value by adding the difference.
func (w *writer) counter(ctx context.Context, b *bucket, e *entry) error {
	var held heldCounter
	err := w.outages.retry(ctx, w.Timeout, b.Name, func() (err error) {
		held, err = w.readCounter(ctx, b, e.Key)
		return err
	})
	if err != nil {
		return e.refused(err)
	}
	delta := new(big.Int).Sub(big.NewInt(e.Counter.Value), big.NewInt(held.value))
	fate := Written
	involvesExpiry := held.expires || e.Counter.ExpiresMS != 0
	if w.Replace && held.counter && involvesExpiry { // an increment would keep the old expiry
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
		err = w.outages.retry(ctx, w.Timeout, b.Name, func() error { return w.remove(ctx, b, e) })
		if err == nil {
			err = w.add(ctx, b, e, e.Counter.Value)
		}
	default:
		err = w.add(ctx, b, e, delta.Int64())
	}
	// The stripes come second. An increment of a stripe is two writes, and an interruption between them
	// would leave a counter of 0 that the next import must not touch.
	if err == nil && e.Counter.Stripes != 0 && !w.DryRun {
		err = w.add(ctx, b, e, 0, client.Stripes(int(e.Counter.Stripes)))
	}
	if err != nil {
		return e.refused(err)
	}
	e.fate = fate
	return nil
}

// heldCounter says whether a key holds a counter, or something other.
type heldCounter struct {
	value          int64
	counter, other bool
	expires        bool
}

// readCounter asks all replicas in an eventual bucket. A majority might miss an earlier import's increment
// whose outcome was unknown, and it would then be added again.
func (w *writer) readCounter(ctx context.Context, b *bucket, key string) (heldCounter, error) {
	var options []client.GetOption
	if !b.strong() {
		options = []client.GetOption{client.All(), client.Strict()}
	}
	counter, err := w.client.Bucket(b.Name).Counter(ctx, key, options...)
	switch {
	case hasCode(err, protocol.Conflict):
		return heldCounter{other: true}, nil
	case hasCode(err, protocol.KeyNotFound):
		return heldCounter{}, nil
	case err != nil:
		return heldCounter{}, err
	}
	return heldCounter{value: counter.Value, counter: true, expires: counter.TTL != 0}, nil
}

// add sends an increment. Its attempts share an idempotency key, so it counts at most once. An interrupt
// waits for the reply; otherwise the next import could read the counter while the increment is under way.
func (w *writer) add(ctx context.Context, b *bucket, e *entry, delta int64, options ...client.WriteOption) error {
	options = append(options, quorum[client.WriteOption](b)...)
	options = append(options, client.IdempotencyKey(client.NewIdempotencyKey()))
	if expiresMS := e.Counter.ExpiresMS; b.strong() && (expiresMS != 0 || b.TTLMS != 0) {
		options = append(options, ttlOption(ttlMS(expiresMS, time.Now().UnixMilli())))
	}
	return retry(ctx, w.Timeout, func() error {
		_, err := w.client.Bucket(b.Name).Increment(context.WithoutCancel(ctx), e.Key, delta, options...)
		return err
	})
}
