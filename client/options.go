package client

import (
	"cmp"
	"time"

	"github.com/quoratedb/quorate/protocol"
)

// Options adjust a single call. Their types let the compiler check which calls accept them.
type (
	// GetOption is an option for reads.
	GetOption interface{ applyGet(*call) }
	// PutOption is an option for Put.
	PutOption interface{ applyPut(*call) }
	// DeleteOption is an option for Delete.
	DeleteOption interface{ applyDelete(*call) }
	// WriteOption is an option for both Put and Delete.
	WriteOption interface {
		PutOption
		DeleteOption
	}
	// Option is an option for both reads and writes.
	Option interface {
		GetOption
		WriteOption
	}
)

// count caps a replica count. No key has that many replicas, so the node still rejects a capped one.
func count(n int) protocol.Count { return protocol.Count(max(0, min(n, protocol.MaxCount))) }

type rOption protocol.Count

func (n rOption) applyGet(c *call) { c.req.R = protocol.Count(n) }

// R makes a read wait for n replicas.
func R(n int) GetOption { return rOption(count(n)) }

type wOption protocol.Count

func (n wOption) applyPut(c *call)    { c.req.W = protocol.Count(n) }
func (n wOption) applyDelete(c *call) { c.req.W = protocol.Count(n) }

// W makes a write wait until n stores have fsynced it.
func W(n int) WriteOption { return wOption(count(n)) }

type pwOption protocol.Count

func (n pwOption) applyPut(c *call)    { c.req.PW = protocol.Count(n) }
func (n pwOption) applyDelete(c *call) { c.req.PW = protocol.Count(n) }

// PW requires n of the W stores to be owners of the key rather than fallbacks.
func PW(n int) WriteOption { return pwOption(count(n)) }

type levelOption string

func (l levelOption) applyGet(c *call)    { c.req.Consistency = string(l) }
func (l levelOption) applyPut(c *call)    { c.req.Consistency = string(l) }
func (l levelOption) applyDelete(c *call) { c.req.Consistency = string(l) }

// One waits for a single replica, which gives the lowest latency.
func One() Option { return levelOption("one") }

// Majority waits for a majority of the owners.
func Majority() Option { return levelOption("quorum") }

// All waits for every owner.
func All() Option { return levelOption("all") }

// Level sets the consistency by the text that the HTTP API takes, such as "all", "2" or "stale". The node judges it.
func Level(text string) Option { return levelOption(text) }

type sloppyOption protocol.Tri

func (s sloppyOption) applyGet(c *call)    { c.req.Sloppy = protocol.Tri(s) }
func (s sloppyOption) applyPut(c *call)    { c.req.Sloppy = protocol.Tri(s) }
func (s sloppyOption) applyDelete(c *call) { c.req.Sloppy = protocol.Tri(s) }

// Strict counts only owners toward the quorum. With R+W>N, a read then sees every write acknowledged
// before it started.
func Strict() Option { return sloppyOption(protocol.No) }

// Sloppy lets fallbacks count in place of unreachable owners, which keeps keys writable.
func Sloppy() Option { return sloppyOption(protocol.Yes) }

type newestOption struct{}

func (newestOption) applyGet(c *call) { c.req.Newest = true }

// Newest returns only the newest sibling. The returned Context still covers all siblings, so a write that
// carries it discards the others.
func Newest() GetOption { return newestOption{} }

type afterOption Context

func (t afterOption) applyGet(c *call) { c.req.AfterToken = string(t) }

// ReadAfter requires the result to include the writes that t covers; otherwise the read fails with
// ErrStale. A Session sets it automatically.
func ReadAfter(t Context) GetOption { return afterOption(t) }

type noneMatchOption ETag

func (t noneMatchOption) applyGet(c *call) { c.req.IfNoneMatch = string(t) }

// IfNoneMatch makes a read fail with ErrNotModified if the value still has this ETag.
func IfNoneMatch(etag ETag) GetOption { return noneMatchOption(etag) }

type noHedgeOption struct{}

func (noHedgeOption) applyGet(c *call) { c.noHedge = true }

// NoHedge prevents a slow read from also being sent to a second node.
func NoHedge() GetOption { return noHedgeOption{} }

type withOption Context

func (t withOption) applyPut(c *call) {
	c.req.ContextToken = string(t)
	c.emptyContext = t == ""
}

func (t withOption) applyDelete(c *call) { t.applyPut(c) }

// With makes a write replace exactly the values that an earlier read saw. Pass the Context of the Value, of
// the *SiblingsError, or of the *Error after ErrNotFound. An empty context fails with ErrInvalid. A write
// without With replaces whatever its coordinating node holds.
func With(t Context) WriteOption { return withOption(t) }

type ttlOption time.Duration

func (d ttlOption) applyPut(c *call) { c.req.TTL = time.Duration(d) }
func (ttlOption) applyDelete(*call)  {}

// Forever is the TTL of a value that never expires, regardless of the bucket's default.
const Forever = 100 * 365 * 24 * time.Hour

// TTL makes the value expire after d, from 1 ms to 100 years. 0 means Forever. In a strong bucket, an
// Increment applies it to a counter that it creates. Deletes ignore it.
func TTL(d time.Duration) WriteOption {
	if d == 0 {
		d = Forever
	}
	return ttlOption(d)
}

const keepTTL = Forever + 1

// KeepTTL makes a write to a strong bucket keep the expiry of the value that it replaces.
func KeepTTL() PutOption { return ttlOption(keepTTL) }

// ttlMS converts a TTL to milliseconds. It never rounds to 0, which would disable expiry.
func ttlMS(d time.Duration) int64 { return cmp.Or(d.Milliseconds(), int64(cmp.Compare(d, 0))) }

type typeOption string

func (t typeOption) applyPut(c *call) { c.req.ContentType = string(t) }

// ContentType sets the value's media type, at most 256 bytes. The default is application/octet-stream.
func ContentType(t string) PutOption { return typeOption(t) }

type keyOption string

func (k keyOption) applyPut(c *call)    { c.req.IdempotencyKey = string(k) }
func (k keyOption) applyDelete(c *call) { c.req.IdempotencyKey = string(k) }

// IdempotencyKey sets the write's idempotency key, in the form <unix_ms>-<random>. To retry after an
// unknown outcome, pass the IdempotencyKey of the *Error. If that retry fails as NotApplied, the outcome of the
// write is still unknown.
func IdempotencyKey(k string) WriteOption { return keyOption(k) }

type onceOption struct{}

func (onceOption) applyPut(c *call)    { c.once = true }
func (onceOption) applyDelete(c *call) { c.once = true }

// Once disables retries of a write that may have been applied. The call fails with ErrOutcomeUnknown
// instead.
func Once() WriteOption { return onceOption{} }
