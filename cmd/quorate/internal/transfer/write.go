package transfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/quoratedb/quorate/cmd/quorate/internal/dump"
	"github.com/quoratedb/quorate/cmd/quorate/internal/rest"
)

// writer writes batches, one at a time.
type writer struct {
	*Import
	client  *rest.Client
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

// result is one result of :get or :batch.
type result struct {
	dump.Value
	Status   int           `json:"status"`
	Siblings []dump.Value  `json:"siblings"`
	Context  string        `json:"context"`
	Problem  *rest.Problem `json:"problem"`
}

type operation struct {
	Op string `json:"op"`
	dump.Name
	Value       []byte `json:"value"`
	ContentType string `json:"content_type,omitempty"`
	TTLMS       *int64 `json:"ttl_ms,omitempty"`
	Context     string `json:"context,omitempty"`
	IfNoneMatch string `json:"if_none_match,omitempty"`
	ID          string `json:"idempotency_key"`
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
		entries[i] = &entry{Record: rec, id: rest.NewIdempotencyKey(time.Now())}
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
		err := w.outages.retry(ctx, w.client, to.Name, func() error {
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

// quorum makes reads see all acknowledged writes, whatever the bucket's defaults are.
func quorum(b *bucket) url.Values {
	if b.strong() {
		return url.Values{}
	}
	return url.Values{"consistency": {"quorum"}, "sloppy": {"false"}}
}

// values reads keys and writes those that need it. It returns nil if all have a fate then.
func (w *writer) values(ctx context.Context, b *bucket, entries []*entry) error {
	found, err := w.get(ctx, b, entries)
	tooLarge := errors.Is(err, rest.ErrTooLong) || bodyRefused(err) // the values that the bucket holds, or the keys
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
		have, failed := found[i].held()
		if failed != nil {
			err = worst(err, e.refused(failed))
			continue
		}
		switch e.fate = w.compare(have, e.Values); {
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

func (w *writer) get(ctx context.Context, b *bucket, entries []*entry) ([]result, error) {
	keys := make([]string, len(entries))
	for i, e := range entries {
		keys[i] = dump.Key64(e.Key)
	}
	return w.results(ctx, post(b.path()+":get", quorum(b), map[string]any{"keys64": keys}), len(keys))
}

func (w *writer) results(ctx context.Context, r rest.Request, want int) ([]result, error) {
	var body struct{ Results []result }
	reply, err := call(ctx, w.client, r, &body)
	if err != nil {
		return nil, err
	}
	if len(body.Results) != want {
		return nil, fmt.Errorf("%s returned %d results instead of %d", reply.Node, len(body.Results), want)
	}
	for _, r := range body.Results {
		if r.Problem != nil {
			r.Problem.Node = reply.Node
		}
	}
	return body.Results, nil
}

// held returns the values that a read has found.
func (r *result) held() ([]dump.Value, error) {
	switch {
	case r.Problem == nil:
		return []dump.Value{r.Value}, nil
	case len(r.Siblings) > 0, r.Problem.Code == "key_not_found":
		return r.Siblings, nil
	}
	return nil, r.Problem
}

// puts returns the writes that replace what a read has found. They all carry its context, so several become
// siblings. The oldest goes first, which keeps their order.
func (w *writer) puts(b *bucket, e *entry, found *result, nowMS int64) (ops []operation) {
	for i, v := range slices.Backward(e.Values) {
		op := operation{Op: "put", Name: dump.NameOf(e.Key), Value: v.Data, ContentType: v.ContentType, TTLMS: new(ttlMS(v.ExpiresMS, nowMS)), ID: rest.NewIdempotencyKey(time.Now())}
		switch {
		case !b.strong():
			op.Context, op.ID = found.Context, fmt.Sprint(e.id, i)
		case !w.Replace:
			op.IfNoneMatch = "*"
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
	for i, res := range results {
		if res.Problem != nil {
			failed[of[i]] = cmp.Or[error](failed[of[i]], res.Problem)
		}
	}
	for _, e := range slices.Compact(of) {
		switch why := failed[e]; {
		case why == nil:
			e.fate = Written
		case w.Replace && hasCode(why, "conflict"): // the key holds a counter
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
	_, err := w.client.Do(ctx, rest.Request{Method: http.MethodDelete, Path: rest.KeyPath("/v1/kv/", url.PathEscape(b.Name), e.Key), Query: quorum(b), Write: true})
	return err
}

// refused settles e if err rejects this key for good, and returns nil then. Otherwise it returns err.
func (e *entry) refused(err error) error {
	e.err = err
	p, ok := errors.AsType[*rest.Problem](err)
	if !ok || p.Retryable || p.Outcome == rest.Unknown {
		return err
	}
	if p.Code == "http_413" {
		e.fate = RefusedByProxy
		return nil
	}
	switch p.Status {
	case http.StatusBadRequest, http.StatusConflict, http.StatusRequestEntityTooLarge, http.StatusRequestURITooLong, http.StatusUnprocessableEntity:
		e.fate = Fate(p.Code)
		return nil
	}
	return err
}

// worst returns the error that ends a retry, if either does.
func worst(a, b error) error {
	if b != nil && (a == nil || transient(a) && !transient(b)) {
		return b
	}
	return a
}
