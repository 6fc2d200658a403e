package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/protocol"
)

// ETag identifies a version of a value in HTTP form, including the quotes. "" means none.
type ETag string

// Version is the version of a value in a strong bucket. It increases with every write to the key and is
// never reused, so it can serve as a fencing token: a resource remembers the highest version it has seen
// and rejects requests with a lower one.
type Version struct {
	Incarnation, Epoch, Index uint64
}

// Compare returns -1, 0 or 1 as v is older than, equal to or newer than o, a version of the same key.
func (v Version) Compare(o Version) int {
	return cmp.Or(cmp.Compare(v.Incarnation, o.Incarnation), cmp.Compare(v.Epoch, o.Epoch), cmp.Compare(v.Index, o.Index))
}

// Version parses an ETag from a strong bucket. For any other ETag, ok is false.
func (e ETag) Version() (v Version, ok bool) {
	text, found := strings.CutPrefix(string(e), `"`)
	text, closed := strings.CutSuffix(text, `"`)
	if !found || !closed {
		return v, false
	}
	parsed, ok := protocol.ParseVersion(text)
	return Version(parsed), ok
}

// ReadLevel selects how a strong bucket serves a read.
type ReadLevel uint8

// The read levels. All except Stale are linearizable.
const (
	// Leader, the default, reads from the primary, which confirms its role with a majority.
	Leader ReadLevel = iota
	// Quorum reads from a majority and does not need the primary.
	Quorum
	// Replica reads from any replica, at a log index that the primary has confirmed.
	Replica
	// Stale reads a committed but possibly old state from any replica; see Value.Applied.
	Stale
	// Lease is like Leader, but a primary that holds a lease skips the confirmation. Nodes grant leases if
	// strong-lease is set. It is linearizable as long as clock rates differ by less than 10%.
	Lease
)

var readLevels = [...]protocol.Level{
	Leader:  protocol.LevelLeader,
	Quorum:  protocol.LevelQuorum,
	Replica: protocol.LevelReplica,
	Stale:   protocol.LevelStale,
	Lease:   protocol.LevelLease,
}

func (l ReadLevel) applyGet(c *call) {
	if int(l) < len(readLevels) {
		c.req.Consistency = readLevels[l].String()
	}
	c.strong = true
}

// Consistency sets the level of a read in a strong bucket.
func Consistency(l ReadLevel) GetOption { return l }

type matchOption ETag

func (t matchOption) applyPut(c *call) {
	c.req.IfMatch = string(t)
	c.emptyMatch = t == ""
	c.strong = true
}
func (t matchOption) applyDelete(c *call) { t.applyPut(c) }

// IfMatch makes a write to a strong bucket fail with ErrPreconditionFailed unless the key has this ETag.
// IfMatch("*") requires only that the key has a value. An empty ETag fails with ErrInvalid.
func IfMatch(etag ETag) WriteOption { return matchOption(etag) }

type absentOption struct{}

func (absentOption) applyPut(c *call)      { c.req.IfNoneMatch, c.strong = "*", true }
func (o absentOption) applyDelete(c *call) { o.applyPut(c) }

// IfAbsent makes a write to a strong bucket fail with ErrPreconditionFailed if the key has a value.
func IfAbsent() WriteOption { return absentOption{} }

type noKeyOption struct{}

func (noKeyOption) applyPut(c *call)    { c.noIdempotency, c.once = true, true }
func (noKeyOption) applyDelete(c *call) { c.noIdempotency, c.once = true, true }

// NoIdempotencyKey sends a write without an idempotency key, which saves the cluster from remembering
// it. It implies Once.
func NoIdempotencyKey() WriteOption { return noKeyOption{} }

// PutIf writes a key in a strong bucket if its current ETag is etag, or if etag is "" and the key has no
// value. Otherwise it fails with ErrPreconditionFailed, and the *Error carries the current ETag. Of
// concurrent callers with the same etag, only one succeeds.
func (b *Bucket) PutIf(ctx context.Context, key string, data []byte, etag ETag, opts ...PutOption) (*Result, error) {
	k := b.call(protocol.OpPut, key)
	k.req.Value, k.strong = data, true
	for _, o := range opts {
		o.applyPut(k)
	}
	k.req.IfMatch = string(etag)
	k.req.IfNoneMatch = ""
	if etag == "" {
		k.req.IfNoneMatch = "*"
	}
	return b.write(ctx, k)
}

// DeleteIf removes a key from a strong bucket if its current ETag is etag.
func (b *Bucket) DeleteIf(ctx context.Context, key string, etag ETag, opts ...DeleteOption) (*Result, error) {
	k := b.call(protocol.OpDelete, key)
	for _, o := range opts {
		o.applyDelete(k)
	}
	matchOption(etag).applyDelete(k)
	return b.write(ctx, k)
}

// Expire makes a key in a strong bucket expire ttl from now, or never if ttl is 0. It keeps the value, and
// returns the key's new ETag. It fails with ErrNotFound if the key has no value.
//
// With IfMatch it renews a lock, and fails with ErrPreconditionFailed if the lock was lost. The holder must
// count ttl from before the call, not from its return.
func (b *Bucket) Expire(ctx context.Context, key string, ttl time.Duration, opts ...WriteOption) (*Result, error) {
	k := b.call(protocol.OpExpire, key)
	for _, o := range opts {
		o.applyPut(k)
	}
	TTL(ttl).applyPut(k)
	k.strong = true
	return b.write(ctx, k)
}

// Counter is the state of a counter.
type Counter struct {
	Value    int64
	Context  Context // eventual buckets: a Delete with it covers exactly the increments in Value
	ETag     ETag
	Receipt  Receipt
	Node     string // the coordinating node
	Attempts int
	Level    string // of a read in a strong bucket: see Value.Level
	Stale    bool   // read with Consistency(Stale)
	Applied  uint64
	TTL      time.Duration // of a read in a strong bucket: see Value.TTL
}

type stripesOption uint8

func (n stripesOption) applyPut(c *call) {
	if c.req.Op == protocol.OpIncrement && n > 1 {
		c.req.Stripes, c.keyed = uint8(n), false // any node will do, so that none gets all the load
	}
}
func (stripesOption) applyDelete(*call) {}

// Stripes makes Increment add to one of n stripes of the counter, at most 64, which lie in different
// partitions. Give it with every increment of a counter that is too busy for one partition. Counter then
// returns the sum, but Increment only the value of the stripe that it changed. Other writes ignore it.
func Stripes(n int) WriteOption { return stripesOption(count(n)) }

// Increment adds delta to a counter. A missing counter starts at 0. Retries share an idempotency key, so
// delta is added at most once. Increment fails with ErrConflict if the key holds another kind of value or
// the counter would overflow.
//
// Once any caller has used Stripes on the counter, the result is only a part of the sum, with or without that
// option. Read the sum with Counter.
//
// In an eventual bucket, the result is the value that the coordinating replica knows, and the idempotency
// key needs a majority of the key's replicas. With NoIdempotencyKey, W replicas suffice.
func (b *Bucket) Increment(ctx context.Context, key string, delta int64, opts ...WriteOption) (*Counter, error) {
	k := b.call(protocol.OpIncrement, key)
	k.req.Delta = delta
	for _, o := range opts {
		o.applyPut(k)
	}
	k.ensureIdempotencyKey()
	return b.count(ctx, k)
}

// Counter reads a counter. It fails with ErrNotFound if the counter does not exist.
func (b *Bucket) Counter(ctx context.Context, key string, opts ...GetOption) (*Counter, error) {
	k := b.call(protocol.OpCount, key)
	for _, o := range opts {
		o.applyGet(k)
	}
	return b.count(ctx, k)
}

func (b *Bucket) count(ctx context.Context, k *call) (*Counter, error) {
	if f := k.check(); f != nil {
		return nil, b.c.end(k, f)
	}
	if f := b.c.run(ctx, k); f != nil {
		return nil, f
	}
	p := &k.resp
	if p.Status == 304 {
		return nil, ErrNotModified
	}
	return &Counter{
		Value:    p.Strong.Count,
		Context:  Context(p.Context),
		ETag:     p.etag,
		Receipt:  receiptOf(p.Receipt),
		Node:     p.ServedBy,
		Attempts: k.attempts,
		Level:    p.levelName(),
		Stale:    p.Strong.Stale,
		Applied:  p.Strong.Applied,
		TTL:      p.Strong.TTL,
	}, nil
}

// bucketInfo caches what responses have revealed about a bucket.
type bucketInfo struct {
	owners atomic.Int32 // the bucket's N; 0 if unknown
	strong atomic.Bool
	tags   atomic.Bool
}

// learn updates k from a response. Only ETags from strong buckets contain periods.
func (k *bucketInfo) learn(p *response) {
	if k == nil {
		return
	}
	if p.Receipt.N > 0 && k.owners.Load() != int32(p.Receipt.N) {
		k.owners.Store(int32(p.Receipt.N))
	}
	if p.etag == "" {
		return
	}
	if is := strings.IndexByte(string(p.etag), '.') >= 0; is != k.strong.Load() {
		k.strong.Store(is)
	}
}

// inStrongBucket reports whether the call's options or earlier responses show that its bucket is strong.
func (k *call) inStrongBucket() bool { return k.strong || k.known != nil && k.known.strong.Load() }

// primaryOnly reports whether only the primary can serve the call; other nodes forward it.
func (k *call) primaryOnly() bool {
	if !k.keyed || !k.inStrongBucket() {
		return false
	}
	if k.req.Op.Writes() {
		return true
	}
	level, ok := protocol.ParseLevel(k.req.Consistency)
	byPrimary := level == protocol.LevelDefault || level == protocol.LevelLeader || level == protocol.LevelLease
	return ok && byPrimary
}

// primaryOf returns the primary for the call, or nil if there is none or none is needed.
func (v *view) primaryOf(k *call) *node {
	if len(v.primary) == 0 || !k.primaryOnly() {
		return nil
	}
	return v.primary[v.partition(k)]
}

// allowPrimary makes the primary eligible again, unless it is the node that just failed.
func (c *Client) allowPrimary(k *call, failed *node) {
	v := c.ring.Load()
	if v == nil {
		return
	}
	if p := v.primaryOf(k); p != nil && p != failed {
		c.allow(k, []string{p.name})
	}
}

// settled reports whether f proves that no earlier attempt was or will be applied: the primary found no
// earlier attempt in its log and logged the rejection under the write's idempotency key.
func (k *call) settled(f *Error) bool {
	if k.req.IdempotencyKey == "" {
		return false
	}
	switch f.Code {
	case protocol.PreconditionFailed.String():
		return true
	case protocol.KeyNotFound.String():
		return k.req.Op == protocol.OpExpire
	case protocol.Conflict.String():
		// A striped increment may be refused by the counter's own key, which records nothing, after a stripe has counted it.
		unstriped := k.req.Op == protocol.OpIncrement && k.req.Stripes <= 1
		return (unstriped || k.atomic) && k.inStrongBucket()
	}
	return false
}

// appendIncrement appends the body of an increment.
func appendIncrement(b []byte, q *protocol.Request) []byte {
	b = strconv.AppendInt(append(b, `{"delta":`...), q.Delta, 10)
	if q.Stripes != 0 {
		b = strconv.AppendUint(append(b, `,"stripes":`...), uint64(q.Stripes), 10)
	}
	return append(b, '}')
}

// parseCounter parses the body of a counter response.
func (p *response) parseCounter(body []byte) error {
	var c protocol.Counter
	if err := json.Unmarshal(bytes.TrimSpace(body), &c); err != nil || c.Value == nil {
		return badAnswer("invalid counter JSON")
	}
	p.Strong.Counted = true
	p.Strong.Count = *c.Value
	return nil
}
