package httpapi

import (
	"time"

	"github.com/quoratedb/quorate/node/core"
	"github.com/quoratedb/quorate/node/httpapi/h1"
)

// enter admits a request, or lets it go on to read its body first. What is over
// the limit is refused before anything of the body is read.
func (c *call) enter() *fault {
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

// admit takes one of the places of requests that are worked on.
func (c *call) admit() *fault {
	c.admitted = true
	if c.a.inFlight.Add(1) > int64(c.a.MaxInFlight) {
		return c.full()
	}
	return nil
}

// leave gives the place back: the node has done its work, and how long the client takes
// for the answer is nobody else's concern.
func (c *call) leave() {
	if c.admitted {
		c.a.inFlight.Add(-1)
		c.admitted = false
	}
}

func (c *call) full() *fault {
	c.a.metrics.shed.Inc()
	return refuse(codeOverloaded, "the node serves as many requests at a time as it may")
}

// queued sheds a request for a key whose shard has not kept up for a while: its
// queue would only grow, and everybody's time with it.
func (c *call) queued(req *core.Request) *fault {
	if c.a.b.Admit(req) {
		return nil
	}
	c.a.metrics.shed.Inc()
	return refuse(codeOverloaded, "requests wait too long for this shard")
}

// refuseBytes is the fault of a request that the budget of bodies has no room for.
func (c *call) refuseBytes() *fault {
	c.a.metrics.shed.Inc()
	return refuse(codeOverloaded, "the node holds as many bytes of request bodies as it may; nothing was written")
}

// owe charges n bytes of an answer that the node works on; a fault when there is no room
// for them. What the answer holds already stays charged.
func (c *call) owe(n int) *fault {
	if c.owed.TryGrow(n) {
		return nil
	}
	c.a.metrics.shed.Inc()
	return refuse(codeOverloaded, "the node holds as many bytes of answers as it may")
}

// holdAnswer begins the account of an answer, or of its next part. While the node works on
// it, it does not have to give way.
func (c *call) holdAnswer() {
	if c.owed != nil {
		c.owed.Close()
	}
	c.owed = c.a.Answers.Open(c.stopWriting)
	c.owed.Complete()
}

// deliver lets the client take a part of an answer, which holds n bytes of values. Meanwhile the
// request has no place, and the part may have to give way to others.
func (c *call) deliver(n int, write func()) {
	c.leave()
	c.mayWrite(2 * n) // base64, and some
	c.owed.Await()
	write()
	c.out += n
}

// resume begins the work on the next part. What the client has taken is not held any more.
func (c *call) resume() *fault {
	c.holdAnswer()
	return c.admit()
}

// Write gives the client p of an answer by net/http, step by step, which shows whether
// it reads.
func (c *call) Write(p []byte) (written int, err error) {
	for len(p) > 0 && err == nil {
		var n int
		n, err = c.w.Write(p[:min(len(p), answerPart)])
		if written += n; c.owed != nil {
			c.owed.Moved(n)
		}
		p = p[n:]
	}
	return written, err
}

const (
	// answerPart is how much of an answer net/http is given at a time.
	answerPart = 128 << 10
	// answerBuffer gathers small parts of one: net/http makes a chunk of every 2 KiB.
	answerBuffer = 32 << 10
)

// longAgo is a deadline that has passed.
var longAgo = time.Unix(1, 0)

// deadlines are what net/http's connections have beside http.ResponseWriter. Other
// writers (tests) have no such limits.
type deadlines interface {
	SetReadDeadline(time.Time) error
	SetWriteDeadline(time.Time) error
}

// stopReading ends the wait for the request's body.
func (c *call) stopReading() {
	if c.x != nil {
		c.x.GiveUp()
	} else if d, ok := c.w.(deadlines); ok {
		_ = d.SetReadDeadline(longAgo)
	}
}

// stopWriting ends the wait for the answer to be taken, and with it the connection.
func (c *call) stopWriting() {
	if c.x != nil {
		c.x.GiveUp()
	} else if d, ok := c.w.(deadlines); ok {
		_ = d.SetWriteDeadline(longAgo)
	}
}

// mayRead gives the client time for n bytes of its body, mayWrite for n bytes of the
// answer. The fast road keeps that time by itself.
func (c *call) mayRead(n int) {
	if d, ok := c.w.(deadlines); ok {
		_ = d.SetReadDeadline(time.Now().Add(min(readTimeout, h1.TimeFor(int64(n)))))
	}
}

// hasRead ends the time for the body: net/http would take the client for gone when it is
// over, though its request is being worked on.
func (c *call) hasRead() {
	if d, ok := c.w.(deadlines); ok {
		_ = d.SetReadDeadline(time.Time{})
	}
}

func (c *call) mayWrite(n int) {
	if d, ok := c.w.(deadlines); ok {
		_ = d.SetWriteDeadline(time.Now().Add(h1.TimeFor(int64(n))))
	}
}
