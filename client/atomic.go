package client

import (
	"context"
	"encoding/base64"

	"github.com/quoratedb/quorate/protocol"
)

// Atomic applies all of ops or none, in a strong bucket that was created with Tags. Their keys must differ and
// carry the same tag, as "{alice}/checking" and "{alice}/savings" do. A batch has at most 128 operations and
// 4 MiB of values. The results are in the order of ops, and all writes get the same ETag.
//
// If a condition does not hold, nothing is written. The error is then ErrPreconditionFailed, and the *Error
// has the Operation and its key's current ETag. Retries share an idempotency key, so the batch is applied at
// most once. Of the options, With, IfMatch and IfAbsent are rejected (see Operation).
func (b *Bucket) Atomic(ctx context.Context, ops []Operation, opts ...WriteOption) ([]Result, error) {
	k := b.call(protocol.OpBatch, "")
	for _, o := range opts {
		o.applyPut(k)
	}
	if len(ops) == 0 || k.hasCondition() {
		return nil, b.c.invalid(k, "Atomic needs operations, and cannot be used with With, IfMatch or IfAbsent")
	}
	ask := make([]protocol.BatchOperation, len(ops))
	for i := range ops {
		ask[i] = ops[i].document()
	}
	k.ensureIdempotencyKey()
	results, err := b.atomic(ctx, k, ops[0].Key, ":batch", protocol.Batch{Operations: ask, Atomic: true}, len(ops))
	if err != nil {
		return nil, err
	}
	out := make([]Result, len(ops))
	for i, r := range results {
		out[i] = Result{
			ETag:     ETag(r.ETag),
			Created:  r.Status == 201,
			Receipt:  parseReceipt(r.Receipt),
			Node:     k.resp.ServedBy,
			Attempts: k.attempts,
		}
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
	results, err := b.atomic(ctx, b.call(protocol.OpRead, ""), keys[0], ":get", protocol.MultiGet{Keys64: ask, Atomic: true}, len(keys))
	if err != nil {
		return nil, err
	}
	out := make([]*Value, len(keys))
	for i := range results {
		switch f := resultError(&results[i], protocol.OpGet, b.name); {
		case f == nil:
			out[i] = resultValue(&results[i])
		case !f.Is(ErrNotFound):
			return nil, f
		}
	}
	return out, nil
}

// atomic sends an atomic batch to the primary of key's tag.
func (b *Bucket) atomic(ctx context.Context, k *call, key, route string, ask any, want int) ([]protocol.BatchResult, error) {
	k.setKey(key)
	k.strong = true
	k.atomic = true
	if f := k.check(); f != nil {
		return nil, b.c.end(k, f)
	}
	var answer protocol.BatchReply
	if f := b.postCall(ctx, k, route+string(appendQuery(nil, '?', &k.req)), ask, &answer, want); f != nil {
		return nil, f
	}
	b.known.tags.Store(true)
	return answer.Results, nil
}

// partition returns the partition of a call's key, as far as the client knows the bucket.
func (v *view) partition(k *call) uint32 {
	return partitionOf(v, k.req.Bucket, k.req.Key, k.atomic || k.known != nil && k.known.tags.Load())
}

// learnTags notes whether a bucket has tags, if only one of the two placements explains the partition that a
// node has named for a key. Until then the client may ask a node that has to forward.
func (k *bucketInfo) learnTags(v *view, q *protocol.Request, p *response) {
	if k == nil || v == nil || !p.HasPlace || q.Stripes != 0 || protocol.Tag(q.Key) == nil {
		return
	}
	plain, tagged := partitionOf(v, q.Bucket, q.Key, false), partitionOf(v, q.Bucket, q.Key, true)
	if is := p.Partition == tagged; is != (p.Partition == plain) && is != k.tags.Load() {
		k.tags.Store(is)
	}
}
