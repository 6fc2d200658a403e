package client

import (
	"context"
	"time"
)

// transport sends single-key requests to a given node, without routing or retries. It is safe for
// concurrent use.
type transport interface {
	// roundTrip sends q and fills p with the response. An error status such as 404 or 503 is a response
	// and sets p.fault. If there is no response, roundTrip returns ctx's error or a *netError that says
	// whether anything was sent.
	//
	// ctx always has a deadline, and roundTrip returns soon after it ends. It keeps no reference to q,
	// q.value or p.value.
	roundTrip(ctx context.Context, to *target, q *request, p *response) error
	// probe returns nil if the node is ready for requests.
	probe(ctx context.Context, to *target) error
	// forget closes the connections to a node that is no longer used.
	forget(to *target)
	// close closes all connections. Running and later round trips fail.
	close()
}

// target holds a node's addresses. It is immutable: a node that moves gets a new target.
type target struct {
	name   string // node name; "" for an endpoint
	base   string // URL of the HTTP API without a path, "http://127.0.0.1:7400"
	tls    bool   // base is https
	addr   string // host:port of base
	peer   string // peer address from the ring; "" for an endpoint
	frames string // frames address from the ring; "" if disabled
}

// op is the kind of a request.
type op uint8

const (
	opGet op = iota + 1
	opHead
	opPut
	opDelete
	opIncrement // increments a counter
	opExpire    // changes a key's ttl
	opCount     // reads a counter
	// The remaining kinds bypass the transport and use JSON over HTTP.
	opMulti // multi-key reads, listings, control reads
	opBatch // multi-key writes
	opAdmin // control writes
)

var opNames = [...]string{"", "get", "head", "put", "delete", "increment", "expire", "count", "read", "batch", "change"}

func (o op) String() string { return opNames[o] }

func (o op) write() bool {
	return o == opPut || o == opDelete || o == opIncrement || o == opExpire || o == opBatch || o == opAdmin
}

// counter reports whether o uses the counter route.
func (o op) counter() bool { return o == opIncrement || o == opCount }

// consistency is a named level. 0 defers to r or w, or to the bucket's default.
type consistency uint8

const (
	levelOne consistency = iota + 1
	levelQuorum
	levelAll
	// The remaining levels are for strong buckets only. levelQuorum is valid in both modes.
	levelLeader
	levelReplica
	levelStale
	levelLease
)

var levelNames = [...]string{"", "one", "quorum", "all", "leader", "replica", "stale", "lease"}

// tri is an optional boolean.
type tri uint8

const (
	unset tri = iota
	no
	yes
)

// request is a request for one key. Only timeout and ring change between attempts. Optional fields are
// zero when unset.
type request struct {
	op     op
	bucket string
	key    string // 1 to 1,024 arbitrary bytes
	value  []byte // opPut
	// contentType applies to opPut; "" means application/octet-stream.
	contentType string

	r, w, pw  int8
	level     consistency
	sloppy    tri
	newest    bool          // resolve=newest
	ttl       time.Duration // 0 means the bucket's default
	context   Context       // writes: the values to replace
	after     Context       // reads: the writes that the result must include
	noneMatch ETag          // If-None-Match; writes allow only *
	match     ETag          // If-Match, for writes
	delta     int64         // opIncrement
	stripes   uint8         // opIncrement

	// idempotency is <unix_ms>-<random>, the same in all attempts of one write.
	idempotency string
	// timeout is the node's time limit for this attempt, in (0, 60 s]. It is slightly shorter than ctx's,
	// so that the node's response arrives in time.
	timeout time.Duration
	// ring is the ring version that the node should reach before it serves the request.
	ring      uint64
	ownerOnly bool // fail with not_owner instead of forwarding
}

// response is a node's response. Fields that the node did not send are zero.
type response struct {
	status int    // HTTP status: 200, 201, 204, 304, 300 or 409 for siblings, or an error
	fault  *Error // set for an error status
	// repeated is set if net/http had sent the request before, and got no answer.
	repeated bool

	value       []byte    // status 200, except for opHead
	contentType string    // status 200
	size        int64     // status 200: value length, also for opHead
	siblings    []Sibling // newest first, when there are several
	count       int       // number of siblings; 0 is the same as 1

	counted int64         // status 200: a counter's value
	level   string        // Quorate-Consistency
	stale   bool          // Quorate-Stale was present
	applied uint64        // with stale: the log index
	ttl     time.Duration // Quorate-TTL
	hot     bool          // Quorate-Hot was present

	context Context
	etag    ETag
	receipt Receipt

	ring         uint64
	epoch        uint64
	partition    uint32
	hasPartition bool
	servedBy     string // the coordinating node
	requestID    string // set only with fault
}

// netError is the error for a request that got no response.
type netError struct {
	// sent is false only if no part of the request can have reached a node, which makes any request safe
	// to retry.
	sent bool
	// stale means that a reused connection was closed before the response began. It does not count against
	// the node.
	stale bool
	err   error
}

func (e *netError) Error() string { return e.err.Error() }
func (e *netError) Unwrap() error { return e.err }
