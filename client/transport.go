package client

import (
	"context"

	"github.com/quoratedb/quorate/protocol"
)

// transport sends single-key requests to a given node, without routing or retries. It is safe for
// concurrent use.
type transport interface {
	// roundTrip sends q and fills p with the response. An error status such as 404 or 503 is a response
	// and sets p.fault. If there is no response, roundTrip returns ctx's error or a *netError that says
	// whether anything was sent.
	//
	// ctx always has a deadline, and roundTrip returns soon after it ends. It keeps no reference to q,
	// q.Value or p.Value.
	roundTrip(ctx context.Context, to *target, q *protocol.Request, p *response) error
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
	host   string // the Host header: addr as it was given, because some proxies route by the exact text
	peer   string // peer address from the ring; "" for an endpoint
	frames string // frames address from the ring; "" if disabled
}

// usesCounterRoute reports whether HTTP has the operation under /v1/counter.
func usesCounterRoute(op protocol.Op) bool {
	return op == protocol.OpIncrement || op == protocol.OpCount
}

// response is a node's reply, with what the client derives from it. Either transport fills it in the same way, except
// that only frames set the Reply's fields from which the others here are derived.
type response struct {
	protocol.Reply

	fault     *Error    // set for an error status
	requestID string    // set only with fault
	etag      ETag      // as text, which a proxy may have changed
	siblings  []Sibling // newest first, when there are several
	// repeated is set if net/http had sent the request before, and got no answer.
	repeated bool
}

// levelName returns the level at which a strong bucket has served a read, or "".
func (p *response) levelName() string {
	if p.Strong.Level == protocol.LevelDefault {
		return ""
	}
	return p.Strong.Level.String()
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
