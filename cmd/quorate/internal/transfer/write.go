package transfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/cmd/quorate/internal/connect"
	"github.com/quoratedb/quorate/cmd/quorate/internal/dump"
	"github.com/quoratedb/quorate/protocol"
)

// writer writes batches, one at a time.
type writer struct {
	*Import
	client  *client.Client
	bodyMax int // bytes; 0 until a request has been too large
}

// entry is a key that a writer is working on.
type entry struct {
	dump.Record
	fate Fate
	err  error  // the last error that concerned this key alone
	sent bool   // a write may have been applied
	id   string // in an eventual bucket, the same for all attempts, so that a late one adds no sibling (E16)
}

// operation is the put of one value.
type operation struct {
	key      string
	value    dump.Value
	ttlMS    int64  // 0 means no expiry, whatever the bucket's default is
	context  string // "" for none
	ifAbsent bool
	id       string // the idempotency key
}

func (w *writer) run(ctx context.Context, queue <-chan *batch) error {
	for b := range queue {
		if err := w.batch(ctx, b); err != nil {
			return fmt.Errorf("bucket %q: %w", b.to.Name, err)
		}
	}
	return nil
}

// batch gives each key a fate. It fails only if the import cannot go on.
func (w *writer) batch(ctx context.Context, b *batch) error {
	entries := make([]*entry, len(b.records))
	for i, rec := range b.records {
		entries[i] = &entry{Record: rec, id: client.NewIdempotencyKey()}
	}
	err := w.settle(ctx, b.to, entries)
	for _, e := range entries {
		if e.fate != undecided {
			err = cmp.Or(err, w.done(b.to, e.Key, e.fate))
		}
	}
	return err
}

func (w *writer) settle(ctx context.Context, to *target, entries []*entry) error {
	var values []*entry
	for _, e := range entries {
		switch {
		case to.missing: // only in a dry run
			e.fate = Written
		case e.Counter == nil:
			values = append(values, e)
		default:
			if err := w.giveUp(ctx, to, w.counter(ctx, &to.bucket, e), e); err != nil {
				return err
			}
		}
	}
	// Keys of a partition that is down can use up a request's deadline, so that others in it fail too. These
	// get further rounds as long as each settles a key.
	for len(values) > 0 {
		before := len(values)
		err := w.outages.retry(ctx, w.Timeout, to.Name, func() error {
			err := w.values(ctx, &to.bucket, values)
			values = slices.DeleteFunc(values, func(e *entry) bool { return e.fate != undecided })
			return err
		})
		if len(values) == before || endsAll(ctx, err) {
			return w.giveUp(ctx, to, err, values...)
		}
	}
	return nil
}

// giveUp leaves out the entries for which a step has failed with err, if it has. It returns err if that ends
// the import.
func (w *writer) giveUp(ctx context.Context, to *target, err error, entries ...*entry) error {
	if err == nil || endsAll(ctx, err) {
		return err
	}
	for _, e := range entries {
		e.fate = w.failure(fmt.Errorf("bucket %q: %w", to.Name, cmp.Or(e.err, err)))
	}
	return nil
}

// values reads keys and writes those that need it. It returns nil if all have a fate then.
func (w *writer) values(ctx context.Context, b *bucket, entries []*entry) error {
	found, err := w.get(ctx, b, entries)
	tooLarge := errors.Is(err, client.ErrTooLong) || bodyRefused(err) // the values that the bucket holds, or the keys
	if tooLarge && len(entries) > 1 {
		half := len(entries) / 2
		return worst(w.values(ctx, b, entries[:half]), w.values(ctx, b, entries[half:]))
	}
	if err != nil {
		return err
	}
	var ops []operation
	var of []*entry // for each operation
	for i, e := range entries {
		have, failed := held(&found[i])
		if failed != nil {
			err = worst(err, e.refused(failed))
			continue
		}
		e.fate = w.compare(have, e.Values)
		switch {
		case e.fate == Unchanged && e.sent, e.fate == undecided && w.DryRun:
			e.fate = Written
		case e.fate == undecided:
			for _, op := range w.puts(b, e, &found[i], time.Now().UnixMilli()) {
				ops, of = append(ops, op), append(of, e)
			}
		}
	}
	if len(ops) == 0 {
		return err
	}
	return worst(err, w.put(ctx, b, ops, of))
}

func (w *writer) get(ctx context.Context, b *bucket, entries []*entry) ([]client.KeyResult, error) {
	keys := make([]string, len(entries))
	for i, e := range entries {
		keys[i] = dump.Key64(e.Key)
	}
	return w.client.Bucket(b.Name).SendMultiGet(ctx, protocol.MultiGet{Keys64: keys}, quorum[client.GetOption](b)...)
}

// held returns the values that a read has found.
func held(r *client.KeyResult) ([]dump.Value, error) {
	switch {
	case len(r.Siblings) > 0, hasCode(r.Err, protocol.KeyNotFound):
		return valuesOf(r.Siblings), nil
	case r.Err != nil:
		return nil, r.Err
	}
	return []dump.Value{{Data: r.Value, ContentType: r.ContentType}}, nil
}

// puts returns the writes that replace what a read has found. They all carry its context, so several become
// siblings. The oldest goes first, which keeps their order.
func (w *writer) puts(b *bucket, e *entry, found *client.KeyResult, nowMS int64) (ops []operation) {
	for i, v := range slices.Backward(e.Values) {
		op := operation{key: e.Key, value: v, ttlMS: ttlMS(v.ExpiresMS, nowMS)}
		if b.strong() {
			op.ifAbsent = !w.Replace
			op.id = client.NewIdempotencyKey()
		} else {
			op.context = found.Context
			op.id = fmt.Sprint(e.id, i)
		}
		ops = append(ops, op)
	}
	return ops
}

// put sends operations, of which number i belongs to of[i]. It returns nil if all entries have a fate then.
func (w *writer) put(ctx context.Context, b *bucket, ops []operation, of []*entry) error {
	for _, e := range of {
		e.sent = true
	}
	results, err := w.send(ctx, b, ops)
	if err != nil {
		return err
	}
	failed := map[*entry]error{}
	for i, result := range results {
		failed[of[i]] = cmp.Or(failed[of[i]], result)
	}
	for _, e := range slices.Compact(of) {
		switch why := failed[e]; {
		case why == nil:
			e.fate = Written
		case w.Replace && hasCode(why, protocol.Conflict): // the key holds a counter
			err = worst(err, cmp.Or(w.remove(ctx, b, e), errAgain))
		default:
			err = worst(err, e.refused(why))
		}
	}
	return err
}

// errAgain makes a step start over.
var errAgain = errors.New("a key changes its kind faster than it can be replaced")

// remove deletes a key, because a value and a counter cannot overwrite each other.
func (w *writer) remove(ctx context.Context, b *bucket, e *entry) error {
	options := append(quorum[client.DeleteOption](b), client.NoIdempotencyKey())
	_, err := w.client.Bucket(b.Name).Delete(ctx, e.Key, options...)
	return err
}

// refused settles e if err rejects this key for good, and returns nil then. Otherwise it returns err.
func (e *entry) refused(err error) error {
	e.err = err
	p, ok := connect.Refusal(err)
	if !ok || p.Retryable || p.Outcome == client.Unknown {
		return err
	}
	if p.NoDocument && p.Status == http.StatusRequestEntityTooLarge {
		e.fate = RefusedByProxy
		return nil
	}
	switch p.Status {
	case http.StatusBadRequest, http.StatusConflict, http.StatusRequestEntityTooLarge, http.StatusRequestURITooLong,
		http.StatusUnprocessableEntity:
		e.fate = Fate(connect.Code(err))
		return nil
	}
	return err
}

// worst returns the error that ends a retry, if either does.
func worst(a, b error) error {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}
	if transient(a) && !transient(b) {
		return b
	}
	return a
}
