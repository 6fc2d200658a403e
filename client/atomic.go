package client

import (
	"context"
	"encoding/base64"
	"strings"
)

// Atomic applies all of ops or none, in a strong bucket that was created with Tags. Their keys must differ and
// carry the same tag, as "{alice}/checking" and "{alice}/savings" do. A batch has at most 128 operations and
// 4 MiB of values. The results are in the order of ops, and all writes get the same ETag.
//
// If a condition does not hold, nothing is written. The error is then ErrPreconditionFailed, and the *Error
// has the Operation and its key's current ETag. Retries share an idempotency key, so the batch is applied at
// most once. Of the options, With, IfMatch and IfAbsent are rejected (see Operation).
func (b *Bucket) Atomic(ctx context.Context, ops []Operation, opts ...WriteOption) ([]Result, error) {
	k := b.call(opBatch, "")
	for _, o := range opts {
		o.applyPut(k)
	}
	if len(ops) == 0 || k.hasCondition() {
		return nil, b.c.end(k, &Error{Code: "invalid_argument", Status: 400, Outcome: NotApplied, Detail: "Atomic needs operations, and cannot be used with With, IfMatch or IfAbsent"})
	}
	ask := make([]operationJSON, len(ops))
	for i := range ops {
		ask[i] = ops[i].json()
	}
	k.ensureIdempotencyKey()
	results, err := b.atomic(ctx, k, ops[0].Key, ":batch", map[string]any{"atomic": true, "operations": ask}, len(ops))
	if err != nil {
		return nil, err
	}
	out := make([]Result, len(ops))
	for i, r := range results {
		out[i] = Result{ETag: ETag(r.ETag), Created: r.Status == 201, Receipt: parseReceipt([]byte(r.Receipt)), Node: k.resp.servedBy, Attempts: k.attempts}
	}
	return out, nil
}

// GetAtomic reads keys as they were at one instant, linearizably. The keys must meet the requirements of Atomic.
// A missing key yields nil. To write it only while it is still missing, set Operation.IfAbsent.
func (b *Bucket) GetAtomic(ctx context.Context, keys ...string) ([]*Value, error) {
	if len(keys) == 0 {
		return nil, nil
	}
	ask := make([]string, len(keys))
	for i, key := range keys {
		ask[i] = base64.RawURLEncoding.EncodeToString([]byte(key))
	}
	results, err := b.atomic(ctx, b.call(opMulti, ""), keys[0], ":get", map[string]any{"atomic": true, "keys64": ask}, len(keys))
	if err != nil {
		return nil, err
	}
	out := make([]*Value, len(keys))
	for i := range results {
		switch f := results[i].fault(opGet, b.name); {
		case f == nil:
			out[i] = results[i].value()
		case !f.Is(ErrNotFound):
			return nil, f
		}
	}
	return out, nil
}

// atomic sends an atomic batch to the primary of key's tag.
func (b *Bucket) atomic(ctx context.Context, k *call, key, route string, ask any, want int) ([]resultJSON, error) {
	k.req.key, k.strong, k.atomic = key, true, true
	if f := k.check(); f != nil {
		return nil, b.c.end(k, f)
	}
	var answer resultsJSON
	if f := b.postCall(ctx, k, route+string(appendQuery(nil, '?', &k.req)), ask, &answer, want); f != nil {
		return nil, f
	}
	b.known.tags.Store(true)
	return answer.Results, nil
}

// partition returns the partition of a call's key, as far as the client knows the bucket.
func (v *view) partition(k *call) uint32 {
	return partitionOf(v, k.req.bucket, k.req.key, k.atomic || k.known != nil && k.known.tags.Load())
}

// learnTags notes whether a bucket has tags, if only one of the two placements explains the partition that a
// node has named for a key. Until then the client may ask a node that has to forward.
func (k *bucketInfo) learnTags(v *view, q *request, p *response) {
	if k == nil || v == nil || !p.hasPartition || q.stripes != 0 || !strings.Contains(q.key, "{") {
		return
	}
	plain, tagged := partitionOf(v, q.bucket, q.key, false), partitionOf(v, q.bucket, q.key, true)
	if is := p.partition == tagged; is != (p.partition == plain) && is != k.tags.Load() {
		k.tags.Store(is)
	}
}
