package client

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"time"

	"github.com/quoratedb/quorate/protocol"
)

// Got is the result of GetMany for one key: a Value, or the error that Get would return.
type Got struct {
	Key   string
	Value *Value
	Err   error
}

// GetMany reads many keys independently, not as a snapshot, and returns the results in the order of keys.
// It rejects the single-key options ReadAfter and IfNoneMatch. A non-nil error means that nothing was
// sent. A nil error does not mean that any key was read: check the Err of each result.
func (b *Bucket) GetMany(ctx context.Context, keys []string, opts ...GetOption) ([]Got, error) {
	k := b.call(protocol.OpRead, "")
	for _, o := range opts {
		o.applyGet(k)
	}
	if k.req.AfterToken != "" || k.req.IfNoneMatch != "" {
		return nil, b.c.invalid(k, "ReadAfter and IfNoneMatch cannot be used with GetMany")
	}
	out := make([]Got, len(keys))
	for i, key := range keys {
		out[i] = Got{Key: key, Err: b.c.end(k, &Error{Code: codeTimeout, Retryable: true, Err: context.DeadlineExceeded})}
	}
	ctx, cancel := b.c.within(ctx)
	defer cancel()
	if b.session != nil || b.c.cfg.Transport != HTTP {
		b.getEach(ctx, out, opts)
		return out, nil
	}
	query := string(appendQuery(nil, '?', &k.req))
	split := func(items []int) []*chunk {
		return b.chunks(protocol.OpGet, items, func(i int) (string, int) { return keys[i], 0 })
	}
	send := func(ctx context.Context, c *chunk) ([]int, *Error) { return b.getChunk(ctx, c, query, out) }
	b.rounds(ctx, upTo(len(keys)), split, send)
	return out, nil
}

// getEach reads each key with a separate request.
func (b *Bucket) getEach(ctx context.Context, out []Got, opts []GetOption) {
	at := make([]*Got, len(out))
	for i := range out {
		at[i] = &out[i]
	}
	inParallel(at, b.c.trips.longest().Widen(singlesAtOnce, farSinglesAtOnce), func(g *Got) { g.Value, g.Err = b.Get(ctx, g.Key, opts...) })
}

// within applies the client's timeout if ctx has no deadline.
func (c *Client) within(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, has := ctx.Deadline(); has {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, c.timeout())
}

// getChunk reads one chunk and returns the items to retry.
func (b *Bucket) getChunk(ctx context.Context, c *chunk, query string, out []Got) (again []int, why *Error) {
	var ask protocol.MultiGet
	order := make([]int, 0, len(c.items)) // response order: text keys first
	var rest []int
	for _, i := range c.items {
		if asText(out[i].Key) {
			ask.Keys = append(ask.Keys, out[i].Key)
			order = append(order, i)
		} else {
			ask.Keys64 = append(ask.Keys64, base64.RawURLEncoding.EncodeToString([]byte(out[i].Key)))
			rest = append(rest, i)
		}
	}
	order = append(order, rest...)
	var answer protocol.BatchReply
	f := b.post(ctx, protocol.OpRead, c.to, ":get"+query, ask, &answer, len(order))
	if f != nil {
		for _, i := range c.items {
			out[i].Err = f
		}
		return nil, nil // post has already retried
	}
	for at, i := range order {
		r := &answer.Results[at]
		if f := resultError(r, protocol.OpGet, b.name); f != nil {
			out[i].Err = f
			if decide(protocol.OpGet, false, f).again {
				again, why = append(again, i), f
			}
			continue
		}
		if len(r.Siblings) > 1 {
			out[i].Err = resultSiblings(r, b.name)
			continue
		}
		out[i].Value, out[i].Err = resultValue(r), nil
	}
	return again, why
}

func resultSiblings(r *protocol.BatchResult, bucket string) *SiblingsError {
	e := newSiblingsError(protocol.OpGet, bucket, len(r.Siblings))
	e.Siblings = siblingList(r.Siblings)
	e.Context = Context(r.Context)
	e.ETag = ETag(r.ETag)
	e.Receipt = parseReceipt(r.Receipt)
	return e
}

func resultValue(r *protocol.BatchResult) *Value {
	return &Value{
		Data:        notNil(r.Value),
		ContentType: r.ContentType,
		Size:        int64(len(r.Value)),
		Count:       max(r.Count, 1),
		Context:     Context(r.Context),
		ETag:        ETag(r.ETag),
		Receipt:     parseReceipt(r.Receipt),
		TTL:         msDuration(r.TTLMS),
	}
}

// post sends JSON to one of the bucket's routes and decodes exactly want results.
func (b *Bucket) post(ctx context.Context, o protocol.Op, to *node, route string, ask any, answer *protocol.BatchReply, want int) *Error {
	k := &call{req: protocol.Request{Op: o, Bucket: b.name}, prefer: to}
	return b.postCall(ctx, k, route, ask, answer, want)
}

// postCall is post for a call that the caller has prepared.
func (b *Bucket) postCall(ctx context.Context, k *call, route string, ask any, answer *protocol.BatchReply, want int) *Error {
	body, err := json.Marshal(ask)
	if err != nil {
		return b.c.end(k, &Error{Code: protocol.Internal.String(), Outcome: NotApplied, Err: err})
	}
	q := &webRequest{method: "POST", path: string(appendEscaped([]byte("/v1/kv/"), b.name)) + route, body: body, limit: manyMax}
	if k.req.IdempotencyKey != "" {
		q.header = map[string]string{"Idempotency-Key": k.req.IdempotencyKey}
	}
	k.exchange = b.c.web.exchange(q, func(body []byte) error {
		*answer = protocol.BatchReply{}
		if err := json.Unmarshal(body, answer); err != nil {
			return err
		}
		if len(answer.Results) != want {
			return errShortAnswer
		}
		return nil
	})
	return b.c.run(ctx, k)
}

// Operation is one write of Batch or Atomic.
type Operation struct {
	Key         string
	Delete      bool // if false, the operation puts Data
	Check       bool // Atomic only: write nothing, but require the preconditions
	Data        []byte
	ContentType string        // defaults to application/octet-stream
	TTL         time.Duration // 0 means the bucket's default; Forever disables expiry
	Context     Context       // what the write replaces (see With); if empty, whatever the key holds

	// Preconditions, for strong buckets only.
	IfMatch  ETag // the key must have this ETag; if empty, there is no such condition
	IfAbsent bool // the key must have no value
}

// Done is the outcome of one Operation: a Result or an error.
type Done struct {
	Key    string
	Result *Result
	Err    error

	unknown bool // an attempt may have been applied
}

// Batch writes many keys in few requests. It is not atomic: it returns one result per operation, in order.
// Operations on the same key run in order. Options apply to all operations; With, IdempotencyKey, IfMatch
// and IfAbsent are rejected (see Operation). A non-nil error means that nothing was sent. A nil error does not
// mean that any operation succeeded: check the Err of each result.
//
// Each operation has an idempotency key of its own, and is retried like a Put or Delete. The *Error of one
// that fails has that key.
func (b *Bucket) Batch(ctx context.Context, ops []Operation, opts ...WriteOption) ([]Done, error) {
	k := b.call(protocol.OpBatch, "")
	for _, o := range opts {
		o.applyPut(k)
	}
	if k.hasCondition() || k.req.IdempotencyKey != "" {
		return nil, b.c.invalid(k, "With, IdempotencyKey, IfMatch and IfAbsent cannot be used with Batch")
	}
	out := make([]Done, len(ops))
	for i := range ops {
		out[i] = Done{
			Key: ops[i].Key,
			Err: b.c.end(k, &Error{Code: codeTimeout, Outcome: NotApplied, Retryable: true, Err: context.DeadlineExceeded}),
		}
	}
	ctx, cancel := b.c.within(ctx)
	defer cancel()
	run := &batchRun{
		b:     b,
		query: string(appendQuery(nil, '?', &k.req)),
		ops:   ops,
		ids:   batchIDs(k, ops),
		out:   out,
	}
	for _, items := range splitByKeyOrder(ops) {
		b.rounds(ctx, items, run.split, run.send)
	}
	return out, nil
}

// batchRun is one call of Batch. Its three lists have an element for each operation.
type batchRun struct {
	b     *Bucket
	query string
	ops   []Operation
	ids   []string // idempotency keys; nil if retries are not allowed
	out   []Done
}

func (r *batchRun) split(items []int) []*chunk {
	return r.b.chunks(protocol.OpPut, items, func(i int) (string, int) { return r.ops[i].Key, len(r.ops[i].Data) })
}

// id returns the idempotency key of operation i, or "" if it has none.
func (r *batchRun) id(i int) string {
	if r.ids == nil {
		return ""
	}
	return r.ids[i]
}

// splitByKeyOrder splits ops into sequential parts in which each key occurs once, so that parallel
// requests and retries cannot reorder the writes to a key.
func splitByKeyOrder(ops []Operation) (parts [][]int) {
	times := make(map[string]int, len(ops))
	for i := range ops {
		n := times[ops[i].Key]
		times[ops[i].Key]++
		if n == len(parts) {
			parts = append(parts, nil)
		}
		parts[n] = append(parts[n], i)
	}
	return parts
}

// batchIDs returns an idempotency key per operation, or nil if retries are not allowed.
func batchIDs(k *call, ops []Operation) []string {
	if k.once {
		return nil
	}
	ids := make([]string, len(ops))
	for i := range ids {
		ids[i] = NewIdempotencyKey()
	}
	return ids
}

// send writes one chunk and returns the items to retry.
func (r *batchRun) send(ctx context.Context, c *chunk) (again []int, why *Error) {
	var ask protocol.Batch
	for _, i := range c.items {
		doc := r.ops[i].document()
		doc.IdempotencyKey = r.id(i)
		ask.Operations = append(ask.Operations, doc)
	}
	whole := &call{req: protocol.Request{Op: protocol.OpBatch, Bucket: r.b.name}, prefer: c.to, once: r.ids == nil}
	if !whole.once {
		whole.req.IdempotencyKey = NewIdempotencyKey()
	}
	var answer protocol.BatchReply
	if f := r.b.postCall(ctx, whole, ":batch"+r.query, ask, &answer, len(c.items)); f != nil {
		for _, i := range c.items {
			mine := *f
			mine.IdempotencyKey = r.id(i)
			r.out[i].fail(&mine)
		}
		return nil, nil // postCall has already retried
	}
	for at, i := range c.items {
		op := protocol.OpPut
		if r.ops[i].Delete {
			op = protocol.OpDelete
		}
		f := resultError(&answer.Results[at], op, r.b.name)
		if f == nil {
			r.succeed(i, &answer.Results[at])
			continue
		}
		f.IdempotencyKey = r.id(i)
		// The result speaks only of the attempt that was answered, and the request may have had others.
		r.out[i].unknown = r.out[i].unknown || whole.unknown || whole.resp.repeated
		r.out[i].fail(f)
		if decide(op, whole.once, f).again {
			again = append(again, i)
			why = f
		}
	}
	return again, why
}

// succeed records the result of operation i.
func (r *batchRun) succeed(i int, result *protocol.BatchResult) {
	r.out[i].Err = nil
	r.out[i].Result = &Result{
		Context:  Context(result.Context),
		ETag:     ETag(result.ETag),
		Created:  result.Status == 201,
		Receipt:  parseReceipt(result.Receipt),
		Attempts: 1,
	}
	if r.b.session != nil && result.Context != "" {
		r.b.session.saw(r.b.name, r.ops[i].Key, Context(result.Context))
	}
}

// fail records a failed attempt. An unknown outcome stays unknown, unless a precondition fails under the
// operation's own idempotency key (see call.settled).
func (d *Done) fail(f *Error) {
	if d.unknown && (f.Code != protocol.PreconditionFailed.String() || f.IdempotencyKey == "") {
		f.Outcome = Unknown
	}
	d.Err, d.unknown = f, f.Outcome == Unknown
}

// document returns the operation as the body of a batch has it.
func (o *Operation) document() protocol.BatchOperation {
	doc := protocol.BatchOperation{
		ContentType: o.ContentType,
		TTLMS:       unlessZero(ttlMS(o.TTL)),
		Context:     unlessZero(string(o.Context)),
		IfMatch:     unlessZero(string(o.IfMatch)),
	}
	if o.IfAbsent {
		doc.IfNoneMatch = new("*")
	}
	if asText(o.Key) {
		doc.Key = &o.Key
	} else {
		doc.Key64 = base64.RawURLEncoding.EncodeToString([]byte(o.Key))
	}
	switch {
	case o.Check:
		doc.Op = protocol.OpCheck.String()
	case o.Delete:
		doc.Op = protocol.OpDelete.String()
	default:
		doc.Op = protocol.OpPut.String()
		doc.Value = new(base64.StdEncoding.EncodeToString(o.Data))
	}
	return doc
}
