package client

import (
	"context"
	"encoding/hex"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/quoratedb/quorate/protocol"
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

func (b *Bucket) call(o protocol.Op, key string) *call {
	k := &call{req: protocol.Request{Op: o, Bucket: b.name}, keyed: true, known: b.known}
	k.setKey(key)
	return k
}

func (k *call) setKey(key string) { k.req.Key = append(k.keySpace[:0], key...) }

// Get reads a key. If the key has no value, it fails with ErrNotFound, and the *Error carries the Context
// for a subsequent write. If it has several, Get fails with a *SiblingsError that holds them.
func (b *Bucket) Get(ctx context.Context, key string, opts ...GetOption) (*Value, error) {
	return b.read(ctx, b.call(protocol.OpGet, key), opts)
}

// Head is like Get but returns only the size, content type, ETag and context. Its *SiblingsError has the
// Count of the siblings, but not their values.
func (b *Bucket) Head(ctx context.Context, key string, opts ...GetOption) (*Value, error) {
	return b.read(ctx, b.call(protocol.OpHead, key), opts)
}

func (b *Bucket) read(ctx context.Context, k *call, opts []GetOption) (*Value, error) {
	for _, o := range opts {
		o.applyGet(k)
	}
	if b.session != nil && k.req.AfterToken == "" {
		k.req.AfterToken = string(b.session.token(b.name, string(k.req.Key)))
	}
	if f := k.check(); f != nil {
		return nil, b.c.end(k, f)
	}
	if f := b.c.run(ctx, k); f != nil {
		if b.session != nil && f.Context != "" {
			b.session.saw(b.name, string(k.req.Key), f.Context)
		}
		if f.Is(ErrNotFound) {
			f.Absent = k.resp.absent()
		}
		return nil, f
	}
	p := &k.resp
	if b.session != nil && p.Context != "" {
		b.session.saw(b.name, string(k.req.Key), Context(p.Context))
	}
	if p.Status == 304 {
		return nil, ErrNotModified
	}
	if p.hasSiblings() {
		return nil, k.siblingsError()
	}
	return p.read(), nil
}

// read converts the response to a Value.
func (p *response) read() *Value {
	return &Value{
		Data:        p.Value,
		ContentType: p.ContentType,
		Size:        int64(p.Size),
		Count:       max(int(p.Siblings), 1),
		Context:     Context(p.Context),
		ETag:        p.etag,
		Receipt:     receiptOf(p.Receipt),
		Node:        p.ServedBy,
		Level:       p.levelName(),
		Stale:       p.Strong.Stale,
		Applied:     p.Strong.Applied,
		TTL:         p.Strong.TTL,
	}
}

// absent converts the response for a key that has no value.
func (p *response) absent() *Value {
	v := p.read()
	v.ContentType = "" // that of the problem document
	v.Count = 0
	return v
}

// Put writes a key. It keeps no reference to data after it returns.
func (b *Bucket) Put(ctx context.Context, key string, data []byte, opts ...PutOption) (*Result, error) {
	k := b.call(protocol.OpPut, key)
	k.req.Value = data
	for _, o := range opts {
		o.applyPut(k)
	}
	return b.write(ctx, k)
}

// Delete removes a key. Deleting a missing key succeeds.
func (b *Bucket) Delete(ctx context.Context, key string, opts ...DeleteOption) (*Result, error) {
	k := b.call(protocol.OpDelete, key)
	for _, o := range opts {
		o.applyDelete(k)
	}
	return b.write(ctx, k)
}

func (b *Bucket) write(ctx context.Context, k *call) (*Result, error) {
	k.ensureIdempotencyKey()
	if f := k.check(); f != nil {
		return nil, b.c.end(k, f)
	}
	if f := b.c.run(ctx, k); f != nil {
		return nil, f
	}
	p := &k.resp
	if b.session != nil && p.Context != "" {
		b.session.saw(b.name, string(k.req.Key), Context(p.Context))
	}
	return &Result{
		Context:  Context(p.Context),
		ETag:     p.etag,
		Receipt:  receiptOf(p.Receipt),
		Node:     p.ServedBy,
		Created:  p.Status == 201,
		Attempts: k.attempts,
	}, nil
}

// ensureIdempotencyKey generates a key unless the caller supplied one or opted out.
func (k *call) ensureIdempotencyKey() {
	if k.req.IdempotencyKey == "" && !k.noIdempotency {
		k.req.IdempotencyKey = NewIdempotencyKey()
	}
}

// NewIdempotencyKey returns a key for IdempotencyKey, <unix_ms>-<64 random bits in hex>. Writes make their own; it is
// for a caller that repeats a call itself.
func NewIdempotencyKey() string {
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
	for _, h := range [...]string{q.ContextToken, q.AfterToken, q.IfNoneMatch, q.IfMatch, q.IdempotencyKey, q.ContentType} {
		if !fitsHeader(h) {
			return invalidArgument("a context, ETag, idempotency key or content type contains bytes not allowed in a header")
		}
	}
	if k.emptyMatch {
		return invalidArgument("the ETag to match is empty")
	}
	if k.emptyContext {
		return invalidArgument("the context is empty; in a strong bucket, use IfMatch or Update")
	}
	if len(q.Key) == 0 {
		return invalidArgument("the key is empty; a key must be 1 to 1024 bytes")
	}
	return nil
}

// hasCondition reports whether With, IfMatch or IfAbsent was given.
func (k *call) hasCondition() bool {
	return k.req.ContextToken != "" || k.emptyContext || k.req.IfMatch != "" || k.emptyMatch || k.req.IfNoneMatch != ""
}

func invalidArgument(detail string) *Error {
	return refusal(protocol.InvalidArgument, detail)
}

// invalid ends a call that is not sent.
func (c *Client) invalid(k *call, detail string) *Error { return c.end(k, invalidArgument(detail)) }

// fitsHeader reports whether s can be the value of an HTTP header. Whether it is a valid one is for the node to say.
func fitsHeader(s string) bool {
	for i := range len(s) {
		isControl := s[i] < ' ' || s[i] == 0x7f
		if isControl && s[i] != '\t' {
			return false
		}
	}
	return true
}
