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
	client *rest.Client
}

// entry is a key that a writer is working on.
type entry struct {
	dump.Record
	fate Fate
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

func (w *writer) batch(ctx context.Context, b *batch) (err error) {
	var all, values []*entry
	for _, rec := range b.records {
		e := &entry{Record: rec, id: rest.NewIdempotencyKey(time.Now())}
		switch all = append(all, e); {
		case b.to.missing: // only in a dry run
			e.fate = Written
		case rec.Counter == nil:
			values = append(values, e)
		case err == nil:
			err = w.counter(ctx, &b.to.bucket, e)
		}
	}
	if err == nil && len(values) > 0 {
		err = retry(ctx, w.client, func() error {
			values = slices.DeleteFunc(values, func(e *entry) bool { return e.fate != undecided })
			return w.values(ctx, &b.to.bucket, values)
		})
	}
	for _, e := range all {
		if e.fate != undecided {
			err = cmp.Or(err, w.done(b.to, e.Key, e.fate))
		}
	}
	return err
}

// quorum makes reads see all acknowledged writes, whatever the bucket's defaults are.
func quorum(b *bucket) url.Values {
	if b.strong() {
		return nil
	}
	return url.Values{"consistency": {"quorum"}, "sloppy": {"false"}}
}

// values reads keys and writes those that need it. It returns nil if all have a fate then.
func (w *writer) values(ctx context.Context, b *bucket, entries []*entry) error {
	found, err := w.get(ctx, b, entries)
	if errors.Is(err, rest.ErrTooLong) && len(entries) > 1 { // the bucket holds larger values than the input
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
	r := post(b.path()+":batch", quorum(b), map[string]any{"operations": ops})
	r.Write, r.Repeat = true, true
	for _, e := range of {
		e.sent = true
	}
	results, err := w.results(ctx, r, len(ops))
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
	p, ok := errors.AsType[*rest.Problem](err)
	if !ok || p.Retryable || p.Outcome == rest.Unknown {
		return err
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
