package web

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/intake"
	"github.com/quoratedb/quorate/node/gate"
	"github.com/quoratedb/quorate/node/gate/validate"
	"github.com/quoratedb/quorate/node/httpapi/h1"
	"github.com/quoratedb/quorate/node/loop"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// Call is one request being served. Calls are pooled, so a handler must not keep one after it returns.
type Call struct {
	callState
	headers Headers // the response's; too large to clear for each request
}

// callState is the part of a Call that is reset for each request.
type callState struct {
	Query  Query
	Visit  gate.Visit // the request's way through the gate
	Answer Answer     // for a response that is large or comes in parts

	port    *Port
	op      *Operation
	conn    *gate.Conn // nil behind a server other than h1
	link    link
	ctx     context.Context
	started time.Time

	method string
	header header
	length int64 // of the body, or -1 if unknown

	id            version.RequestID // zero until it is needed
	write         bool              // the request may change something
	partlyApplied bool
	auditBucket   string
	auditTarget   string

	bodyMemory *intake.Account // nil for a small body
	bodyRead   bool            // it changes only while bodyMemory cannot be evicted
	moved      int             // body bytes, in either direction, that are not yet charged to the caller's token
	served     gate.Served
}

var calls = sync.Pool{New: func() any { return new(Call) }}

// begin completes a call whose link, method, header, length and context are set.
func (c *Call) begin(p *Port, op *Operation, conn *gate.Conn) {
	c.port = p
	c.op = op
	c.conn = conn
	c.started = p.gate.Now()
	c.write = c.method != http.MethodGet && c.method != http.MethodHead && c.method != http.MethodOptions
	c.Visit = p.Visit(conn, c)
	c.Answer.call = c
}

func (c *Call) serve() {
	defer c.finish()
	fault := c.admit()
	if fault == nil {
		fault = c.op.Run(c)
	}
	if fault != nil {
		c.fail(fault)
	}
}

// admit takes the steps that come before the handler.
func (c *Call) admit() *render.Fault {
	if fault := c.authorize(); fault != nil {
		return fault
	}
	if _, fault := c.IdempotencyKey(); fault != nil {
		return fault
	}
	if fault := c.checkOrigin(); fault != nil {
		return fault
	}
	if query := c.link.query(); query != "" && !c.op.AnyQuery {
		if fault := c.Query.parse(query, c.op.Params); fault != nil {
			return fault
		}
	}
	switch {
	case c.op.Exempt:
		return nil
	case !c.op.HasBody:
		return c.enter()
	case c.op.isAdministration():
		return nil
	}
	return c.port.CheckRoom() // spares reading the body in vain
}

// enter takes an in-flight slot.
func (c *Call) enter() *render.Fault {
	if c.op.isAdministration() {
		return c.Visit.EnterAdmin()
	}
	return c.Visit.Enter()
}

func (c *Call) finish() {
	if c.bodyMemory != nil {
		c.bodyMemory.Close()
	}
	c.Answer.close()
	c.Visit.Leave()
	c.chargeAndAudit()

	label := c.op.Label
	if label == LabelGet && c.method == http.MethodHead {
		label = labelHead
	}
	c.served.Op = int(label)
	c.served.Took = c.port.gate.Now().Sub(c.started)
	c.port.Observe(c.served)

	c.callState = callState{} // drops the references to the request
	calls.Put(c)
}

// Context is done when the client has left, or the node has given the request up.
func (c *Call) Context() context.Context { return c.ctx }

// Started returns when the request's head had arrived.
func (c *Call) Started() time.Time { return c.started }

// IsHead reports whether the method is HEAD. The server omits the body of such a response.
func (c *Call) IsHead() bool { return c.method == http.MethodHead }

// ID returns the request's id. That of a write follows from its idempotency key, and any other is random. Its first
// use must not be concurrent with another.
func (c *Call) ID() version.RequestID {
	if !c.id.IsZero() {
		return c.id
	}
	if key, fault := c.IdempotencyKey(); fault == nil && key != "" {
		c.id = validate.HashID(key)
	} else {
		c.id = gate.RandomID()
	}
	return c.id
}

// SetID makes the response show the id that validation has given the request.
func (c *Call) SetID(id version.RequestID) { c.id = id }

// SetWrite says whether the request may change something, where its method misleads. Errors tell the fate of a write.
func (c *Call) SetWrite(write bool) { c.write = write }

// PartlyApplied notes that a step of the request has changed something, so no error may say that nothing was.
func (c *Call) PartlyApplied() { c.partlyApplied = true }

// Prepare validates a request for one key, checks it against the caller's rules and finds its bucket. Unless its shard
// is overloaded, the request is then ready for Do. A put also needs the gate's CheckValue.
func (c *Call) Prepare(req *step.Request) *render.Fault {
	bucket, fault := c.Visit.Prepare(c.ctx, req)
	if bucket != nil {
		c.served.Mode = bucket.Mode
	}
	if fault != nil {
		return fault
	}
	return c.Visit.CheckQueue(req)
}

// Find looks a bucket up, if the caller may use it as the operation Needs. It catches up with the ring once if the name
// is unknown.
func (c *Call) Find(name string) (*hashring.Bucket, *hashring.Ring, *render.Fault) {
	return c.FindSince(name, 0)
}

// FindSince is like Find, but also catches up if the client has seen a newer ring version.
func (c *Call) FindSince(name string, ringVersion uint64) (*hashring.Bucket, *hashring.Ring, *render.Fault) {
	if fault := c.PermitBucket(name); fault != nil {
		return nil, nil, fault
	}
	bucket, ring, fault := c.Visit.Bucket(c.ctx, name, ringVersion)
	if fault != nil {
		return nil, nil, fault
	}
	c.served.Mode = bucket.Mode
	return bucket, ring, nil
}

// Strong reports whether the bucket that Prepare or Find has found is strong.
func (c *Call) Strong() bool { return c.served.Mode == hashring.Strong }

// RefreshRing brings the node's ring up to date.
func (c *Call) RefreshRing() { c.port.gate.CatchUp(c.ctx) }

// Do hands a request to its shard and waits for the reply, which is never nil.
func (c *Call) Do(req *step.Request) *step.Reply {
	rep := c.Visit.Do(c.ctx, req)
	if rep.Object.Size() > h1.MaxCopy || rep.Strong != nil && rep.Strong.Value.Size() > h1.MaxCopy {
		loop.StepAside(c.ctx) // to check and encode large values takes long
	}
	return rep
}

func invalid(detail string) *render.Fault { return render.Refuse(protocol.InvalidArgument, detail) }
