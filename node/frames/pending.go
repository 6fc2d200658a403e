package frames

import (
	"fmt"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/intake"
	"github.com/quoratedb/quorate/node/gate"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// answerOverhead is the approximate memory of a queued answer, without its value, in bytes.
const answerOverhead = 256

// pending is a request in flight. The core may keep it after replying.
type pending struct {
	req   step.Request
	visit gate.Visit
	c     *conn
	id    uint32
	op    protocol.Op   // as the client sent it; 0 if the request could not be decoded
	mode  hashring.Mode // empty until the bucket is found
	began time.Time
	held  *intake.Account // memory of a large request
}

// answer is the result of a request: a reply from a shard, a fault, or the ring.
type answer struct {
	p     *pending
	reply *step.Reply
	fault *render.Fault
	body  []byte // of the ring; nil if the client has it
	size  int64  // counted in conn.unsent
}

// Describe implements gate.Describer.
func (p *pending) Describe() gate.Action {
	action := gate.Action{What: "frames " + p.op.String()}
	if protocol.ValidBucketName(p.req.Bucket) {
		action.Bucket = p.req.Bucket
	}
	return action
}

// Request implements Waiter.
func (p *pending) Request() *step.Request { return &p.req }

// Reply implements Waiter.
func (p *pending) Reply(reply *step.Reply) {
	size := reply.Object.Size()
	if reply.Strong != nil && reply.Strong.Value != nil {
		size += len(reply.Strong.Value.Data)
	}
	p.c.complete(answer{p: p, reply: reply, size: int64(size) + answerOverhead})
}

func (p *pending) refuse(fault *render.Fault) {
	p.c.complete(answer{p: p, fault: fault, size: answerOverhead})
}

// admit takes a decoded request through the gate, as far as that needs no ring. size is its length in bytes.
func (p *pending) admit(size int) *render.Fault {
	if fault := p.visit.Resume(p.c.caller, p.began); fault != nil {
		p.c.goAway() // credentials belong to the connection, so new ones need a new connection
		return fault
	}
	if fault := p.visit.Admit(p.began); fault != nil {
		return fault
	}
	p.visit.Charge(0, size)
	if p.op == protocol.OpRing {
		return p.visit.EnterAdmin()
	}
	if fault := p.visit.Enter(); fault != nil {
		return fault
	}
	return p.visit.Check(&p.req)
}

// route is what became of an admitted request.
type route uint8

const (
	toShard   route = iota // it is ready to be submitted
	answered               // it has been answered here
	needsRing              // a newer ring may change its answer
)

// resolve finds the bucket of an admitted request and completes it. Once the node has caught up, the ring is final.
func (p *pending) resolve(ring *hashring.Ring, final bool) route {
	if !final && gate.Behind(ring, p.req.RingVersion) {
		return needsRing
	}
	if p.op == protocol.OpRing {
		p.showRing(ring)
		return answered
	}
	bucket, fault := gate.FindBucket(ring, p.req.Bucket)
	if fault != nil && !final {
		return needsRing
	}
	if fault == nil {
		fault = p.bind(bucket, ring)
	}
	if fault != nil {
		p.refuse(fault)
		return answered
	}
	p.req.Waiter = p
	return toShard
}

func (p *pending) bind(bucket *hashring.Bucket, ring *hashring.Ring) *render.Fault {
	p.mode = bucket.Mode
	if fault := p.visit.Bind(&p.req, bucket, ring); fault != nil {
		return fault
	}
	if p.op == protocol.OpPut {
		return p.c.s.Gate.CheckValue(&p.req)
	}
	return nil
}

func (p *pending) showRing(ring *hashring.Ring) {
	_, body, fault := p.c.self.PresentRing(ring, p.req.IfNoneMatch)
	if fault != nil {
		p.refuse(fault)
		return
	}
	p.c.complete(answer{p: p, body: body, size: int64(len(body)) + answerOverhead})
}

// complete hands an answer to the writer. The request frees its slot and its memory now, however long the client takes
// to read the reply.
func (c *conn) complete(a answer) {
	p := a.p
	p.visit.Leave()
	if p.held != nil {
		p.held.Close()
		p.held = nil
	}

	unsent := c.unsent.Add(a.size)
	fits := unsent <= freeUnsent || c.chargeUnsent(unsent)
	refusable := a.fault == nil && !p.op.Writes() // a write has been applied by now
	if !fits && refusable {
		unsent = c.unsent.Add(answerOverhead - a.size)
		a = answer{p: p, fault: c.s.port.Shed("the memory limit for unsent replies has been reached"), size: answerOverhead}
	}
	if !c.enqueue(a) {
		c.inFlight.Add(-1)
		return
	}
	if unsent > maxUnsent {
		c.cutOff(fmt.Errorf("%w: %d bytes are unsent", errSlow, unsent))
	}
}

// enqueue returns false if the connection has ended.
func (c *conn) enqueue(a answer) bool {
	c.mu.Lock()
	if c.gone {
		c.mu.Unlock()
		return false
	}
	c.done = append(c.done, a)
	first := len(c.done) == 1
	c.mu.Unlock()
	if first {
		wake(c.signal)
	}
	return true
}
