package httpapi

import (
	"time"

	"github.com/quoratedb/quorate/node/httpapi/h1"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// enter admits a request, or defers admission until its body has been read. If the node is at its limit,
// the request is refused before any of the body is read.
func (c *call) enter() *render.Fault {
	switch {
	case c.op.exempt:
		return nil
	case !c.op.hasBody:
		return c.admit()
	case c.a.inFlight.Load() >= int64(c.a.MaxInFlight):
		return c.full()
	}
	return nil
}

// admit takes an in-flight slot.
func (c *call) admit() *render.Fault {
	c.admitted = true
	if c.a.inFlight.Add(1) > int64(c.a.MaxInFlight) {
		return c.full()
	}
	return nil
}

// leave releases the in-flight slot, so that a client that reads its response slowly does not block
// others.
func (c *call) leave() {
	if c.admitted {
		c.a.inFlight.Add(-1)
		c.admitted = false
	}
}

func (c *call) full() *render.Fault {
	c.a.metrics.shed.Inc()
	return render.Refuse(protocol.Overloaded, "the limit of concurrent requests has been reached")
}

// checkQueue sheds a request whose shard has been falling behind. Queueing it would only add latency for
// everyone.
func (c *call) checkQueue(req *step.Request) *render.Fault {
	if c.a.b.Admit(req) {
		return nil
	}
	c.a.metrics.shed.Inc()
	return render.Refuse(protocol.Overloaded, "requests are queueing too long for this shard")
}

// refuseBytes returns the fault for a request whose body does not fit the memory budget.
func (c *call) refuseBytes() *render.Fault {
	c.a.metrics.shed.Inc()
	return render.Refuse(protocol.Overloaded, "the memory limit for request bodies has been reached; this attempt wrote nothing")
}

// chargeAnswer charges n more bytes to the response being built, or returns a fault if they do not fit. Earlier
// charges remain.
func (c *call) chargeAnswer(n int) *render.Fault {
	if c.answerAccount.TryGrow(n) {
		return nil
	}
	c.a.metrics.shed.Inc()
	return render.Refuse(protocol.Overloaded, "the memory limit for responses has been reached")
}

// openAnswer opens the memory account for a response or its next part. The account cannot be evicted while
// the node is building the response.
func (c *call) openAnswer() {
	if c.answerAccount != nil {
		c.answerAccount.Close()
	}
	c.answerAccount = c.a.Answers.Open(c.stopWriting)
	c.answerAccount.Complete()
}

// deliver writes a part of a response that contains n bytes of values. During the write the request holds
// no in-flight slot and its account may be evicted.
func (c *call) deliver(n int, write func()) {
	c.leave()
	c.setWriteDeadline(2 * n) // allow for base64 and JSON overhead
	c.answerAccount.Await()
	write()
	c.out += n
}

// resume releases the delivered part and readmits the request for the next one.
func (c *call) resume() *render.Fault {
	c.openAnswer()
	if f := c.pace(); f != nil {
		return f
	}
	return c.admit()
}

// Write sends p through net/http in parts, so that the account sees the client's progress.
func (c *call) Write(p []byte) (written int, err error) {
	for len(p) > 0 && err == nil {
		var n int
		n, err = c.w.Write(p[:min(len(p), answerPart)])
		if written += n; c.answerAccount != nil {
			c.answerAccount.Moved(n)
		}
		p = p[n:]
	}
	c.moved += written
	return written, err
}

const (
	// answerPart is the size of one write to net/http.
	answerPart = 128 << 10
	// answerBuffer coalesces small writes; net/http would send a chunk for every 2 KiB.
	answerBuffer = 32 << 10
)

// longAgo is a deadline that has passed.
var longAgo = time.Unix(1, 0)

// deadlines is implemented by net/http's ResponseWriter, but not by the writers in tests.
type deadlines interface {
	SetReadDeadline(time.Time) error
	SetWriteDeadline(time.Time) error
}

// stopReading aborts the read of the request body.
func (c *call) stopReading() {
	if c.x != nil {
		c.x.GiveUp()
	} else if d, ok := c.w.(deadlines); ok {
		_ = d.SetReadDeadline(longAgo)
	}
}

// stopWriting aborts the write of the response, which closes the connection.
func (c *call) stopWriting() {
	if c.x != nil {
		c.x.GiveUp()
	} else if d, ok := c.w.(deadlines); ok {
		_ = d.SetWriteDeadline(longAgo)
	}
}

// setReadDeadline sets the deadline for reading n bytes of the body. The fast path has its own timeouts.
func (c *call) setReadDeadline(n int) {
	if d, ok := c.w.(deadlines); ok {
		_ = d.SetReadDeadline(time.Now().Add(min(readTimeout, h1.TimeFor(int64(n)))))
	}
}

// clearReadDeadline clears the read deadline. If it expired while the request is being processed, net/http would
// assume that the client has gone.
func (c *call) clearReadDeadline() {
	if d, ok := c.w.(deadlines); ok {
		_ = d.SetReadDeadline(time.Time{})
	}
}

func (c *call) setWriteDeadline(n int) {
	if d, ok := c.w.(deadlines); ok {
		_ = d.SetWriteDeadline(time.Now().Add(h1.TimeFor(int64(n))))
	}
}
