package web

import (
	"encoding/json"
	"net/http"
	"strconv"
	"strings"

	"github.com/quoratedb/quorate/node/httpapi/h1"
	"github.com/quoratedb/quorate/node/loop"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// The methods that respond return a fault if they could not. A handler returns it as its own.

// Headers resets and returns the list for the response's headers.
func (c *Call) Headers() *Headers {
	c.headers.reset()
	return &c.headers
}

// SetHeader sets a header for whichever response follows. It works only under net/http.
func (c *Call) SetHeader(name, value string) { c.link.w.Header()[name] = []string{value} }

// NoStore forbids caches to keep the response. It works only under net/http.
func (c *Call) NoStore() { c.link.w.Header()[HeaderCacheControl] = noStore }

// Reply responds with what a shard has replied. It adds the reply's own headers to h.
func (c *Call) Reply(status int, h *Headers, rep *step.Reply, body []byte) *render.Fault {
	c.addReplyHeaders(h, rep)
	c.served.Out = len(body)
	return c.send(status, h, body)
}

// JSON responds with a document.
func (c *Call) JSON(status int, document any) *render.Fault {
	body, err := json.Marshal(document)
	if err != nil {
		c.port.log.Error("reply cannot be encoded", "operation", labels[c.op.Label].Name, "error", err)
		return render.Refuse(protocol.Internal, "the reply could not be encoded")
	}
	return c.EncodedJSON(status, append(body, '\n'))
}

// EncodedJSON is like JSON for a document that is already encoded.
func (c *Call) EncodedJSON(status int, body []byte) *render.Fault {
	h := c.Headers()
	h.Content(TypeJSON)
	h.Length(len(body))
	c.addLocalHeaders(h)
	return c.send(status, h, body)
}

// NoContent responds with 204.
func (c *Call) NoContent() *render.Fault { return c.Status(http.StatusNoContent) }

// Status responds without a body.
func (c *Call) Status(status int) *render.Fault {
	h := c.Headers()
	c.addLocalHeaders(h)
	return c.send(status, h, nil)
}

// Native returns the call as net/http has it, for a handler from elsewhere that responds by itself. It frees the
// in-flight slot, because that handler may wait for the client.
func (c *Call) Native() (http.ResponseWriter, *http.Request) {
	c.Visit.Leave()
	return c.link.w, c.link.r
}

// SetLocalHeaders sets the headers that name this node and the request, for a response through Native.
func (c *Call) SetLocalHeaders() {
	h := c.Headers()
	c.addLocalHeaders(h)
	h.copyTo(c.link.w.Header())
}

// Problem returns the document of a fault, and logs the fault if it shows damage. Once the call has an ID, it may be
// called concurrently.
func (c *Call) Problem(fault *render.Fault) *protocol.Problem {
	if fault.Damaged && fault.Reply != nil {
		c.port.log.Error("value failed its checksum while being served", "request", c.ID(), "partition", fault.Reply.Partition)
	}
	problem := c.port.self.Problem(fault, c.port.gate.Ring(), c.ID(), c.write)
	if c.partlyApplied {
		problem.Detail += "; the request was partly applied: check the current state and repeat the rest"
		if fault.Outcome(c.write) == protocol.NotApplied {
			problem.Outcome = protocol.Unknown.String()
		}
	}
	return problem
}

// BlameProxy replaces the detail of a failed precondition if ifMatch shows that a proxy has rewritten the ETag.
func BlameProxy(problem *protocol.Problem, ifMatch string) {
	if problem.Status != http.StatusPreconditionFailed {
		return
	}
	if why := render.RewrittenETag(ifMatch); why != "" {
		problem.Detail = why
	}
}

// fail responds with a fault's problem document.
func (c *Call) fail(fault *render.Fault) {
	problem := c.Problem(fault)
	BlameProxy(problem, strings.Join(c.Header(HeaderIfMatch), ","))
	// A problem with siblings may not fit the memory. The one that says so is small, and needs none.
	if tooLarge := c.FailWith(fault, problem); tooLarge != nil {
		c.fail(tooLarge)
	}
}

// FailWith responds with the Problem of a fault, which the handler has adjusted.
func (c *Call) FailWith(fault *render.Fault, problem *protocol.Problem) *render.Fault {
	c.served.Code = fault.Code
	body, _ := json.Marshal(problem) // strings and numbers always encode
	h := c.Headers()
	h.Content(TypeProblem)
	h.Length(len(body))
	if problem.RetryAfterMS >= 1000 { // the header is in whole seconds, and HTTP libraries sleep that long by themselves
		h.Number(HeaderRetryAfter, uint64((problem.RetryAfterMS+999)/1000))
	}
	if fault.Code == protocol.Unauthenticated {
		h.Text(HeaderAuthenticate, "Bearer")
	}
	if fault.ETag != "" {
		h.Text(HeaderETag, fault.ETag)
	}
	if len(fault.Siblings) > 0 {
		h.Number(HeaderSiblings, uint64(len(fault.Siblings)))
	}
	if fault.Reply != nil {
		c.addReplyHeaders(h, fault.Reply)
	} else {
		c.addLocalHeaders(h)
	}
	return c.send(problem.Status, h, body)
}

// send writes a complete response. It frees the in-flight slot first, and charges a large body to the gate's memory
// until it is written.
func (c *Call) send(status int, h *Headers, body []byte) *render.Fault {
	c.Visit.Leave()
	c.link.allowWriting(len(body))
	var onProgress func(int)
	if len(body) > h1.MaxCopy && !c.IsHead() {
		if fault := c.holdResponse(len(body)); fault != nil {
			return fault
		}
		onProgress = c.Answer.moved
	}
	if x := c.link.fast; x != nil {
		c.moved += len(body)
		head := append(x.Begin(status), protectLines...)
		x.End(h.appendLines(head), body, onProgress)
		return nil
	}
	h.copyTo(c.link.w.Header())
	c.link.w.WriteHeader(status)
	_, _ = c.Answer.Write(body) // if the client is gone, nobody is left to tell
	return nil
}

// holdResponse charges a complete response of n bytes, which may then be evicted.
func (c *Call) holdResponse(n int) *render.Fault {
	loop.StepAside(c.ctx) // it may wait for memory
	if c.Answer.memory == nil {
		c.Answer.Open()
	}
	fault := c.Answer.Charge(n)
	switch {
	case fault == nil:
		c.Answer.awaitClient()
	case c.write: // it may have been applied, which overloaded would deny
		return render.Refuse(protocol.Internal, "the response could not be sent: "+fault.Detail)
	}
	return fault
}

// addReplyHeaders adds the headers that every reply of a shard has.
func (c *Call) addReplyHeaders(h *Headers, rep *step.Reply) {
	if !rep.Context.IsZero() {
		h.add(HeaderContext, rep.Context.AppendToken(h.buf))
	}
	if rep.Receipt.N != 0 {
		h.add(HeaderReceipt, rep.Receipt.Append(h.buf))
	}
	if rep.Strong != nil && !c.write {
		h.addStrongRead(rep.Strong)
	}
	if rep.RingVersion == 0 {
		c.addLocalHeaders(h)
		return
	}
	h.Number(HeaderRing, rep.RingVersion)
	h.Number(HeaderEpoch, rep.Epoch)
	h.Number(HeaderPartition, uint64(rep.Partition))
	h.Text(HeaderServedBy, c.port.self.NodeName(c.port.gate.Ring(), rep.ServedBy))
	h.addRequestID(c.ID())
}

// addLocalHeaders adds the headers of a response that this node has produced by itself.
func (c *Call) addLocalHeaders(h *Headers) {
	if ring := c.port.gate.Ring(); ring != nil {
		h.Number(HeaderRing, ring.Version)
	}
	h.Text(HeaderServedBy, c.port.self.Node)
	h.addRequestID(c.ID())
}

// addStrongRead adds the consistency level at which a strong read was served, and the time that its value has left.
func (h *Headers) addStrongRead(read *step.StrongReply) {
	h.Text(HeaderConsistency, read.Level.String())
	if read.TTL != 0 {
		number := strconv.AppendInt(h.buf, read.TTL.Milliseconds(), 10)
		h.add(HeaderTTL, append(number, "ms"...))
	}
	if read.Hot {
		h.Text(HeaderHot, "1")
	}
	if read.Level == protocol.LevelStale {
		h.add(HeaderStale, render.AppendStale(h.buf, read))
	}
}
