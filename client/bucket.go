package client

import (
	"context"
	"encoding/hex"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/quoratedb/quorate/node/api"
)

// Bucket is a handle for a named set of keys. Keys are 1 to 1,024 arbitrary bytes. Handles are cheap, but
// a reused one routes better: it learns the bucket's N and mode.
type Bucket struct {
	c       *Client
	name    string
	known   *bucketInfo
	session *Session // nil outside a session
}

// Bucket returns a handle for the named bucket. It does not check that the bucket exists.
func (c *Client) Bucket(name string) *Bucket {
	return &Bucket{c: c, name: name, known: new(bucketInfo)}
}

// Name returns the bucket's name.
func (b *Bucket) Name() string { return b.name }

func (b *Bucket) call(o op, key string) *call {
	return &call{req: request{op: o, bucket: b.name, key: key}, keyed: true, known: b.known}
}

// Get reads a key. If the key has no value, it fails with ErrNotFound, and the *Error carries the Context
// for a subsequent write.
func (b *Bucket) Get(ctx context.Context, key string, opts ...GetOption) (*Value, error) {
	return b.read(ctx, b.call(opGet, key), opts)
}

// Head is like Get but returns only the size, content type, ETag and context. For siblings it returns only
// their Count.
func (b *Bucket) Head(ctx context.Context, key string, opts ...GetOption) (*Value, error) {
	return b.read(ctx, b.call(opHead, key), opts)
}

func (b *Bucket) read(ctx context.Context, k *call, opts []GetOption) (*Value, error) {
	for _, o := range opts {
		o.applyGet(k)
	}
	if b.session != nil && k.req.after == "" {
		k.req.after = b.session.token(b.name, k.req.key)
	}
	if f := k.check(); f != nil {
		return nil, b.c.end(k, f)
	}
	if f := b.c.run(ctx, k); f != nil {
		if b.session != nil && f.Context != "" {
			b.session.saw(b.name, k.req.key, f.Context)
		}
		return nil, f
	}
	p := &k.resp
	if b.session != nil && p.context != "" {
		b.session.saw(b.name, k.req.key, p.context)
	}
	if p.status == 304 {
		return nil, ErrNotModified
	}
	return p.read(), nil
}

// read converts the response to a Value.
func (p *response) read() *Value {
	return &Value{Data: p.value, ContentType: p.contentType, Size: p.size, Siblings: p.siblings, Count: max(p.count, 1),
		Context: p.context, ETag: p.etag, Receipt: p.receipt, Node: p.servedBy, Stale: p.stale, Applied: p.applied, TTL: p.ttl}
}

// Put writes a key. It keeps no reference to data after it returns.
func (b *Bucket) Put(ctx context.Context, key string, data []byte, opts ...PutOption) (*Result, error) {
	k := b.call(opPut, key)
	k.req.value = data
	for _, o := range opts {
		o.applyPut(k)
	}
	return b.write(ctx, k)
}

// Delete removes a key. Deleting a missing key succeeds.
func (b *Bucket) Delete(ctx context.Context, key string, opts ...DeleteOption) (*Result, error) {
	k := b.call(opDelete, key)
	for _, o := range opts {
		o.applyDelete(k)
	}
	return b.write(ctx, k)
}

func (b *Bucket) write(ctx context.Context, k *call) (*Result, error) {
	if k.emptyMatch {
		return nil, b.c.end(k, &Error{Code: "invalid_argument", Status: 400, Outcome: NotApplied, Detail: "the ETag to match is empty"})
	}
	k.ensureIdempotencyKey()
	if f := k.check(); f != nil {
		return nil, b.c.end(k, f)
	}
	if f := b.c.run(ctx, k); f != nil {
		return nil, f
	}
	p := &k.resp
	if b.session != nil && p.context != "" {
		b.session.saw(b.name, k.req.key, p.context)
	}
	return &Result{Context: p.context, ETag: p.etag, Receipt: p.receipt, Node: p.servedBy, Created: p.status == 201, Attempts: k.attempts}, nil
}

// ensureIdempotencyKey generates a key unless the caller supplied one or opted out.
func (k *call) ensureIdempotencyKey() {
	if k.req.idempotency == "" && !k.noIdempotency {
		k.req.idempotency = newIdempotencyKey()
	}
}

// Update reads a key, passes the value to change, and writes the result in place of all siblings it read.
// A missing key is passed as a Value without Data. If change fails, nothing is written. Update is not a
// compare-and-set (see Swap): concurrent calls create siblings, which the next Update receives.
func (b *Bucket) Update(ctx context.Context, key string, change func(*Value) ([]byte, error), opts ...PutOption) (*Result, error) {
	v, err := b.Get(ctx, key)
	if err != nil {
		f, ok := err.(*Error)
		if !ok || f.Code != api.KeyNotFound.String() {
			return nil, err
		}
		v = &Value{Context: f.Context}
	}
	data, err := change(v)
	if err != nil {
		return nil, err
	}
	with := make([]PutOption, 0, 2+len(opts))
	if v.Context != "" {
		with = append(with, With(v.Context))
	}
	if v.ContentType != "" {
		with = append(with, ContentType(v.ContentType))
	}
	return b.Put(ctx, key, data, append(with, opts...)...)
}

// newIdempotencyKey returns <unix_ms>-<64 random bits in hex>.
func newIdempotencyKey() string {
	var buf [40]byte
	b := strconv.AppendInt(buf[:0], time.Now().UnixMilli(), 10)
	b = append(b, '-')
	var r [8]byte
	v := rand.Uint64()
	for i := range r {
		r[i] = byte(v >> (8 * i))
	}
	return string(hex.AppendEncode(b, r[:]))
}

// check rejects requests that cannot be encoded. The node validates everything else.
func (k *call) check() *Error {
	q := &k.req
	for _, h := range [...]string{string(q.context), string(q.after), string(q.noneMatch), string(q.match), q.idempotency, q.contentType} {
		if !printable(h) {
			return &Error{Code: "invalid_argument", Status: 400, Outcome: NotApplied, Detail: "a context, ETag, idempotency key or content type contains bytes not allowed in a header"}
		}
	}
	if q.key == "" {
		return &Error{Code: "invalid_argument", Status: 400, Outcome: NotApplied, Detail: "the key is empty; a key must be 1 to 1024 bytes"}
	}
	return nil
}

func printable(s string) bool {
	for i := range len(s) {
		if s[i] < ' ' || s[i] > '~' {
			return false
		}
	}
	return true
}
