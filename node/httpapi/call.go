package httpapi

import (
	"context"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/intake"
	"github.com/quoratedb/quorate/node/console"
	"github.com/quoratedb/quorate/node/httpapi/h1"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// operation is one method of one route.
type operation struct {
	name   op
	needs  need
	route  string // its path, for the audit log
	params params
	run    func(*call)
	// anyQuery skips query parsing, because the response does not depend on it.
	anyQuery bool
	// hasBody defers admission until the operation has read its body.
	hasBody bool
	// exempt bypasses the in-flight limit. A probe that fails under load turns an overload into an outage.
	exempt bool
}

// call is one request being served. Calls are pooled and must not be used after finish.
type call struct {
	callState
	hdr headerList
}

// callState is the part of a call that is reset for each request.
type callState struct {
	a *apiHandler
	// A request arrives through net/http or the fast path. Only these three fields differ.
	w http.ResponseWriter // nil on the fast path
	r *http.Request       // nil on the fast path
	x *h1.Exchange        // set only on the fast path

	method   string
	rawQuery string
	h        headers
	length   int64 // body length, or -1 if unknown
	src      io.Reader
	ctx      context.Context
	client   *step.Client

	visit

	op    *operation
	q     query
	p     parsed
	id    version.RequestID
	write bool // the method may change something
	start time.Time

	// For the metrics.
	code protocol.Code
	mode hashring.Mode
	in   int // value bytes received
	out  int // value bytes sent

	held          *intake.Account // memory of a large body
	answerAccount *intake.Account // memory of a large response
	admitted      bool            // holds an in-flight slot
	changed       bool            // a command of this request has changed the ring
}

var calls = sync.Pool{New: func() any { return new(call) }}

// newCall starts a request that arrived through net/http.
func (a *apiHandler) newCall(w http.ResponseWriter, r *http.Request, o *operation) *call {
	c := calls.Get().(*call)
	c.callState = callState{a: a, w: w, r: r, method: r.Method, rawQuery: r.URL.RawQuery, h: netHeaders(r.Header), length: r.ContentLength, src: r.Body,
		ctx: r.Context(), client: step.ClientAt(r.RemoteAddr), op: o, start: a.Now(), write: isWrite(r.Method)}
	return c
}

func isWrite(method string) bool {
	return method != http.MethodGet && method != http.MethodHead && method != http.MethodOptions
}

// serve runs the operation: request id, credentials, origin, query, then the handler.
func (c *call) serve() {
	defer c.finish()
	id, f := requestID(c.h, c.write)
	c.id = id
	if refused := c.authorize(); refused != nil {
		f = refused
	}
	if f == nil && c.r != nil { // the fast path takes no request that has a browser's headers
		f = c.checkOrigin()
	}
	if f == nil && c.rawQuery != "" && !c.op.anyQuery {
		f = c.q.parse(c.rawQuery, c.op.params)
	}
	if f == nil {
		f = c.enter()
	}
	if f != nil {
		c.fail(f)
		return
	}
	c.op.run(c)
}

// checkOrigin rejects what a browser sends for a page of another origin. Any web page could otherwise reach
// a node on loopback. Probes and the console's files hold no data, and a link to the console must work.
func (c *call) checkOrigin() *render.Fault {
	if c.op.needs != needNothing && console.FromAnotherOrigin(c.r) {
		return render.Refuse(protocol.PermissionDenied, "requests from a web page of another origin are not allowed")
	}
	return nil
}

func (c *call) finish() {
	if c.held != nil {
		c.held.Close()
	}
	if c.answerAccount != nil {
		c.answerAccount.Close()
	}
	c.leave()
	c.endVisit()
	c.a.metrics.observe(c, c.a.Now().Sub(c.start))
	c.callState = callState{} // drop references to the request
	calls.Put(c)
}

// do hands a request to the node on behalf of the call's client.
func (c *call) do(ctx context.Context, req *step.Request) *step.Reply {
	if c.who != nil && render.Permit(c.who.Rules(), req) != nil { // the handler should have refused it
		return &step.Reply{Code: protocol.Internal, Outcome: protocol.NotApplied, Detail: "the request was not checked against the caller's rules"}
	}
	req.Client = c.client
	rep := c.a.b.Do(ctx, req)
	if c.who != nil {
		return render.Withhold(c.who.Rules(), req, rep)
	}
	return rep
}

// find looks up a bucket. If the name is unknown it refreshes the ring once, since the bucket may just
// have been created through another node.
func (c *call) find(name string) (*hashring.Bucket, *hashring.Ring, *render.Fault) {
	if f := c.permitBucket(name); f != nil {
		return nil, nil, f
	}
	ring := c.a.b.Ring()
	if ring != nil {
		if b, ok := ring.Bucket(name); ok {
			c.mode = b.Mode
			return b, ring, nil
		}
	}
	c.a.refresh.wait(c.ctx)
	if ring = c.a.b.Ring(); ring == nil {
		return nil, nil, render.Refuse(protocol.Starting, "the node does not know the ring yet")
	}
	b, ok := ring.Bucket(name)
	if !ok {
		return nil, nil, render.Refuse(protocol.BucketNotFound, "there is no bucket "+name)
	}
	c.mode = b.Mode
	return b, ring, nil
}

// catchUp fetches the ring when the client has seen a newer one.
func (c *call) catchUp(seen uint64) {
	if seen == 0 {
		return
	}
	if ring := c.a.b.Ring(); ring == nil || ring.Version < seen {
		c.a.refresh.wait(c.ctx)
	}
}

// parseForBucket parses the parameters that depend on the bucket's mode.
func (c *call) parseForBucket(req *step.Request, b *hashring.Bucket, ring *hashring.Ring) *render.Fault {
	if b.Mode == hashring.Strong {
		return parseStrong(c.h, &c.q, req, &c.p)
	}
	f := parseEventual(c.h, &c.q, req, &c.p)
	if f != nil {
		return f
	}
	render.Resolve(req, c.p.consistency, b, ring)
	key := ""
	if req.Op == protocol.OpIncrement {
		key, _, _ = one(c.h, hdrIdempotencyKey) // validated by requestID
	}
	return render.EventualIncrement(req, key)
}

// strong reports whether the request's bucket is strong.
func (c *call) strong() bool { return c.mode == hashring.Strong }
