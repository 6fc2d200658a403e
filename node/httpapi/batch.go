package httpapi

import (
	"encoding/base64"
	"net/http"
	"strconv"
	"time"

	"github.com/gorilla/mux"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

const (
	// MaxBatch is the maximum number of keys or operations in one request.
	MaxBatch = 1000
	// maxBatchBody bounds the JSON of one batch: 24 MiB of values as base64.
	maxBatchBody = 32 << 20
	// maxKeysBody fits MaxBatch keys of maximum length with every byte escaped.
	maxKeysBody = 8 << 20
	// batchAnswer limits the value bytes that one :get returns. The remaining keys get a retryable error.
	batchAnswer = 32 << 20
)

type multiGetBody struct {
	Keys   []string `json:"keys"`
	Keys64 []string `json:"keys64"` // base64url; results follow those of keys
	Atomic bool     `json:"atomic"`
}

type batchBody struct {
	Operations []batchOperation `json:"operations"`
	Atomic     bool             `json:"atomic"`
}

type batchOperation struct {
	Op          string  `json:"op"` // put or delete; in an atomic batch also get or check
	Key         *string `json:"key"`
	Key64       string  `json:"key64"`
	Value       *string `json:"value"` // base64
	ContentType string  `json:"content_type"`
	TTLMS       *int64  `json:"ttl_ms"` // 0: no expiry; absent: the bucket's default
	Context     *string `json:"context"`
	// Strong buckets only: quoted ETags, or *.
	IfMatch     *string `json:"if_match"`
	IfNoneMatch *string `json:"if_none_match"`
	// IdempotencyKey applies to this operation. The default is the header's key plus the operation's
	// index.
	IdempotencyKey string `json:"idempotency_key"`
}

// batchResult is the result that one key or operation would have had as a separate request. Results are in
// request order.
type batchResult struct {
	Key         *string       `json:"key,omitempty"`
	Key64       string        `json:"key64,omitempty"`
	Status      int           `json:"status"`
	ETag        string        `json:"etag,omitempty"`
	Context     string        `json:"context,omitempty"`
	Receipt     string        `json:"receipt,omitempty"`
	Consistency string        `json:"consistency,omitempty"` // the Quorate-Consistency header of a strong read
	Stale       string        `json:"stale,omitempty"`       // the Quorate-Stale header
	TTLMS       int64         `json:"ttl_ms,omitempty"`      // the Quorate-TTL header
	ContentType string        `json:"content_type,omitempty"`
	Value       []byte        `json:"value,omitzero"`
	Count       int           `json:"siblings_count,omitempty"` // when above 1
	Siblings    []siblingJSON `json:"siblings,omitempty"`       // moved here from Problem
	Problem     *problem      `json:"problem,omitempty"`        // with status 400 and above
}

type batchReply struct {
	Results []batchResult `json:"results"`
}

func (c *call) newBatch(kind protocol.Op) (*batchRun, *render.Fault) {
	b := &batchRun{c: c, base: step.Request{Op: kind}}
	name, _ := bucketAction(mux.Vars(c.r)["bucket"])
	var f *render.Fault
	if b.base.Bucket, f = parseBucket(name); f != nil {
		return nil, f
	}
	h := c.h
	if len(h.Values(hdrContext)) > 0 || len(h.Values(hdrReadAfter)) > 0 {
		return nil, render.Refuse(protocol.InvalidArgument, "a causal token applies to one key, not to a batch")
	}
	if len(h.Values(hdrIfNoneMatch)) > 0 {
		return nil, render.Refuse(protocol.InvalidArgument, "If-None-Match applies to one key, not to a batch")
	}
	if f = parseCommon(h, &b.base, &c.p); f != nil {
		return nil, f
	}
	b.base.OwnerOnly = false // the keys of a batch have many owners
	c.catchUp(c.p.ring)
	bucket, ring, f := c.find(b.base.Bucket)
	if f == nil && bucket.Mode == hashring.Strong && len(h.Values(hdrIfMatch)) > 0 {
		f = render.Refuse(protocol.InvalidArgument, "If-Match applies to one key, not to a batch; use if_match on each operation")
	}
	if f == nil {
		f = c.parseForBucket(&b.base, bucket, ring)
	}
	return b, f
}

func (c *call) multiGet() {
	c.write = false // a POST only because the keys do not fit a URL
	b, f := c.newBatch(protocol.OpGet)
	var body multiGetBody
	if f == nil {
		f = c.decode(&body, maxKeysBody)
	}
	n := len(body.Keys) + len(body.Keys64)
	if f == nil {
		f = checkBatch(n, "keys")
	}
	if f != nil {
		c.fail(f)
		return
	}
	if body.Atomic {
		b.atomic(body.gets())
		return
	}
	b.begin(n)
	b.answer(func(i int) (*step.Request, *render.Fault) {
		var key *string
		key64 := ""
		if i < len(body.Keys) {
			key = &body.Keys[i]
		} else {
			key64 = body.Keys64[i-len(body.Keys)]
		}
		b.results[i].Key, b.results[i].Key64 = key, key64
		req, f := b.request(key, key64)
		if f == nil {
			req.ID = randomID()
		}
		return req, f
	})
}

func (c *call) batch() {
	b, f := c.newBatch(protocol.OpPut)
	var body batchBody
	if f == nil {
		f = c.decode(&body, maxBatchBody)
	}
	if f == nil {
		f = checkBatch(len(body.Operations), "operations")
	}
	if f != nil {
		c.fail(f)
		return
	}
	if body.Atomic {
		b.atomic(body.Operations)
		return
	}
	b.begin(len(body.Operations))
	b.largest = 1 // writes return no values
	b.orderByKey(body.Operations)
	b.run(0, func(i int) (*step.Request, *render.Fault) { return b.operation(i, &body.Operations[i]) })
	for i := range body.Operations {
		b.results[i].Problem.nameRewrittenETag(body.Operations[i].ifMatch())
	}
	c.json(http.StatusOK, batchReply{b.results})
}

func checkBatch(n int, what string) *render.Fault {
	if n == 0 || n > MaxBatch {
		return render.Refuse(protocol.InvalidArgument, "a batch must have 1 to "+strconv.Itoa(MaxBatch)+" "+what+"; this one has "+strconv.Itoa(n))
	}
	return nil
}

// request returns the request for one key, with the batch's shared parameters.
func (b *batchRun) request(key *string, key64 string) (*step.Request, *render.Fault) {
	req := b.base
	var f *render.Fault
	if req.Key, f = jsonKey(key, key64); f != nil {
		return nil, f
	}
	return &req, b.c.permitOne(&req)
}

func (b *batchRun) operation(i int, o *batchOperation) (*step.Request, *render.Fault) {
	b.results[i].Key, b.results[i].Key64 = o.Key, o.Key64
	req, f := b.request(o.Key, o.Key64)
	if f != nil {
		return nil, f
	}
	if f = b.fill(req, o); f != nil {
		return nil, f
	}
	if b.c.strong() {
		return req, b.strong(i, req, o)
	}
	if o.IfMatch != nil || o.IfNoneMatch != nil {
		return nil, render.NeedsStrong()
	}
	if o.Context != nil {
		if req.Context, f = contextJSON(*o.Context); f != nil {
			return nil, f
		}
		req.HasContext = true
	}
	key := b.key(i, o)
	switch req.ID = randomID(); {
	case key == "":
	case !protocol.ValidIdempotencyKey(key):
		return nil, render.Refuse(protocol.InvalidArgument, "idempotency_key must be a UUIDv7 or UNIX_MS-RANDOM, at most 256 characters")
	default:
		req.ID = render.HashID(key)
		render.BindID(req, key)
	}
	return req, nil
}

// key returns the idempotency key of an operation, or "" if it has none.
func (b *batchRun) key(i int, o *batchOperation) string {
	if o.IdempotencyKey != "" {
		return o.IdempotencyKey
	}
	if key := b.c.h.Values(hdrIdempotencyKey); len(key) > 0 {
		return render.BatchKey(key[0], i)
	}
	return ""
}

// fill validates an operation and sets its value, content type and TTL in req.
func (b *batchRun) fill(req *step.Request, o *batchOperation) *render.Fault {
	switch o.Op {
	case "delete":
		if o.Value != nil || o.ContentType != "" || o.expires() {
			return render.Refuse(protocol.InvalidArgument, "a delete must not have a value, content_type or ttl_ms")
		}
		req.Op = protocol.OpDelete
		return nil
	case "put":
	default:
		return render.Refuse(protocol.InvalidArgument, "op must be put or delete")
	}
	if o.Value == nil {
		return render.Refuse(protocol.InvalidArgument, "a put needs a value, as base64")
	}
	value, err := base64.StdEncoding.DecodeString(*o.Value)
	switch {
	case err != nil:
		return render.Refuse(protocol.InvalidArgument, "value is not base64")
	case len(value) > b.c.a.MaxValue:
		return render.TooLarge(int64(len(value)), b.c.a.MaxValue)
	case len(o.ContentType) > protocol.MaxContentType || !printable(o.ContentType):
		return render.Refuse(protocol.InvalidArgument, "content_type must be at most 256 printable characters")
	case o.TTLMS == nil:
	case *o.TTLMS == 0:
		req.TTL = step.Forever
	case *o.TTLMS < 0 || *o.TTLMS > render.MaxTTL.Milliseconds():
		return render.Refuse(protocol.InvalidArgument, "ttl_ms must be between 1 ms and 100 years, or 0 for no expiry")
	default:
		req.TTL = time.Duration(*o.TTLMS) * time.Millisecond
	}
	if req.ContentType = o.ContentType; req.ContentType == "" {
		req.ContentType = protocol.TypeOctets
	}
	req.Value, req.Sum = value, protocol.Checksum(value)
	return nil
}

// ifMatch returns the operation's if_match, or "" if it has none.
func (o *batchOperation) ifMatch() string {
	if o.IfMatch == nil {
		return ""
	}
	return *o.IfMatch
}

// expires reports whether the operation sets an expiry.
func (o *batchOperation) expires() bool { return o.TTLMS != nil && *o.TTLMS != 0 }

// printable reports whether text is printable ASCII, and so safe as a header value.
func printable(text string) bool {
	for i := range len(text) {
		if text[i] < ' ' || text[i] > '~' {
			return false
		}
	}
	return true
}

func contextJSON(token string) (version.Context, *render.Fault) {
	ctx, err := version.ParseContext(token)
	if err != nil {
		return ctx, render.Refuse(protocol.ContextInvalid, err.Error())
	}
	return ctx, nil
}
