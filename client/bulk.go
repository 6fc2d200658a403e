package client

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"

	"github.com/quoratedb/quorate/protocol"
)

// List, GetMany and Batch choose the size and the node of their requests. The calls here make exactly one request, with
// the API's own documents. They are for programs that move whole buckets: those need expiry times and their own
// idempotency keys, and must fit their requests to a proxy's limits. A response above 32 MiB fails with ErrTooLong.

// ListPage returns one page of a listing, with at most o.PageSize and o.Limit keys. cursor is "" for the first page, and
// otherwise the Cursor of the previous one.
func (b *Bucket) ListPage(ctx context.Context, o ListOptions, cursor string) (*Document[protocol.ListPage], error) {
	return fetch[protocol.ListPage](ctx, b.c, read(b.pagePath(&o, o.Limit, cursor)).in(b.name))
}

// KeyResult is the result for one key of SendMultiGet or SendBatch.
type KeyResult struct {
	protocol.BatchResult
	Err error // an *Error if Status is 400 or above; siblings are no error here
}

// SendMultiGet reads up to 1,000 keys in one request, and returns a result for each. Of the options, those that set
// the quorum apply.
func (b *Bucket) SendMultiGet(ctx context.Context, keys protocol.MultiGet, opts ...GetOption) ([]KeyResult, error) {
	options := b.call(protocol.OpRead, "")
	for _, o := range opts {
		o.applyGet(options)
	}
	r := readWith(b.bulkPath(":get", options), keys).in(b.name)
	results, _, err := b.sendBulk(ctx, r, len(keys.Keys)+len(keys.Keys64))
	return results, err
}

// SendBatch makes up to 1,000 writes in one request, and returns a result for each. Of the options, those that set the
// quorum apply. After an unknown outcome it is retried only if every operation has an idempotency key.
func (b *Bucket) SendBatch(ctx context.Context, batch protocol.Batch, opts ...WriteOption) ([]KeyResult, error) {
	options := b.call(protocol.OpBatch, "")
	for _, o := range opts {
		o.applyPut(options)
	}
	r := route{
		op:     protocol.OpBatch,
		method: http.MethodPost,
		path:   b.bulkPath(":batch", options),
		bucket: b.name,
		body:   batch,
		once:   slices.ContainsFunc(batch.Operations, func(o protocol.BatchOperation) bool { return o.IdempotencyKey == "" }),
	}
	results, repeated, err := b.sendBulk(ctx, r, len(batch.Operations))
	for i, result := range results {
		f, failed := errors.AsType[*Error](result.Err)
		if !failed {
			continue
		}
		f.IdempotencyKey = batch.Operations[i].IdempotencyKey
		done := Done{unknown: repeated} // a result speaks only of the attempt that was answered
		done.fail(f)
	}
	return results, err
}

func (b *Bucket) bulkPath(action string, options *call) string {
	return "/v1/kv/" + escape(b.name) + action + string(appendQuery(nil, '?', &options.req))
}

// sendBulk runs a request that must have want results. repeated reports whether an earlier attempt may have been applied.
func (b *Bucket) sendBulk(ctx context.Context, r route, want int) (results []KeyResult, repeated bool, err error) {
	var reply protocol.BatchReply
	k, err := b.c.request(ctx, r, func(body []byte) error {
		reply = protocol.BatchReply{}
		if err := json.Unmarshal(body, &reply); err != nil {
			return err
		}
		if len(reply.Results) != want {
			return errShortAnswer
		}
		return nil
	})
	if err != nil {
		return nil, false, err
	}
	results = make([]KeyResult, want)
	for i, result := range reply.Results {
		results[i].BatchResult = result
		if f := resultError(&result, r.op, b.name); f != nil {
			f.Node = k.resp.ServedBy
			f.describe = b.c.cfg.Describe
			results[i].Err = f
		}
	}
	return results, k.unknown || k.resp.repeated, nil
}
