package httpapi

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"net/http"
	"strings"

	"github.com/quoratedb/quorate/node/httpapi/h1"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// problem is an error body: RFC 9457 plus this API's extension members.
type problem struct {
	Type         string           `json:"type"`
	Title        string           `json:"title"`
	Status       int              `json:"status"`
	Detail       string           `json:"detail"`
	Instance     string           `json:"instance"`
	Code         string           `json:"code"`
	Outcome      string           `json:"outcome,omitempty"`
	Retryable    bool             `json:"retryable"`
	RetryAfterMS int64            `json:"retry_after_ms,omitempty"`
	Quorum       *problemQuorum   `json:"quorum,omitempty"`
	RingVersion  uint64           `json:"ring_version,omitempty"`
	Epoch        uint64           `json:"epoch,omitempty"`
	Partition    *uint32          `json:"partition,omitempty"`
	Owners       []string         `json:"owners,omitempty"`
	ETag         string           `json:"etag,omitempty"`
	Operation    *int             `json:"operation,omitempty"` // of an atomic batch, counted from 0
	Context      string           `json:"context,omitempty"`   // the Quorate-Context header
	Siblings     []siblingJSON    `json:"siblings,omitempty"`  // newest first
	Checks       []protocol.Check `json:"checks,omitempty"`
}

type problemQuorum struct {
	N         int             `json:"n"`
	Need      int             `json:"need"`
	Acks      int             `json:"acks"`
	Owners    int             `json:"owners"`
	Fallbacks int             `json:"fallbacks"`
	Failed    []problemFailed `json:"failed"`
}

type problemFailed struct {
	Node   string `json:"node"`
	Reason string `json:"reason"`
}

// problem builds the body of a fault.
func (c *call) problem(f *render.Fault) *problem {
	if c.id.IsZero() { // refused before serve
		c.id = randomID()
	}
	row := f.Code.Info()
	p := &problem{
		Type:      "urn:quorate:error:" + row.Name,
		Title:     row.Title,
		Status:    row.Status,
		Detail:    f.Detail,
		Instance:  "urn:quorate:request:" + c.id.String(),
		Code:      row.Name,
		Outcome:   c.outcome(f).String(),
		Retryable: row.Retryable,
		ETag:      f.ETag,
		Siblings:  siblingList(f.Siblings),
	}
	if c.changed {
		p.Detail += "; the request was partly applied: check the current state and repeat the rest"
	}
	p.RetryAfterMS = f.RetryAfter().Milliseconds()
	ring := c.a.b.Ring()
	if ring != nil {
		p.RingVersion = ring.Version
	}
	rep := f.Reply
	if rep == nil {
		return p
	}
	if !rep.Context.IsZero() {
		p.Context = rep.Context.Token()
	}
	if rep.RingVersion != 0 {
		p.RingVersion, p.Epoch, p.Partition = rep.RingVersion, rep.Epoch, &rep.Partition
	}
	if f.HasQuorum() {
		q := rep.Receipt
		p.Quorum = &problemQuorum{N: q.N, Need: q.Need, Acks: q.Acks, Owners: q.Owners, Fallbacks: q.Fallbacks, Failed: []problemFailed{}}
		for _, x := range rep.Failed {
			p.Quorum.Failed = append(p.Quorum.Failed, problemFailed{c.a.self.NodeName(ring, x.Store), x.Reason.String()})
		}
	}
	for _, sid := range rep.Owners {
		p.Owners = append(p.Owners, c.a.self.NodeName(ring, sid))
	}
	return p
}

// outcome returns the fate of the request, which is unknown if it was partly applied.
func (c *call) outcome(f *render.Fault) protocol.Outcome {
	o := f.Outcome(c.write)
	if c.changed && o == protocol.NotApplied { // an earlier step was applied
		return protocol.Unknown
	}
	return o
}

// fail answers with a problem.
func (c *call) fail(f *render.Fault) {
	p := c.problem(f)
	if f.Code == protocol.PreconditionFailed {
		p.nameRewrittenETag(strings.Join(c.h.Values(hdrIfMatch), ","))
	}
	c.failWith(f, p)
}

// nameRewrittenETag replaces the detail of a failed precondition if a proxy is to blame. p may be nil.
func (p *problem) nameRewrittenETag(ifMatch string) {
	if p == nil || p.Status != http.StatusPreconditionFailed {
		return
	}
	p.Detail = cmp.Or(render.RewrittenETag(ifMatch), p.Detail)
}

// failWith is fail for callers that adjust f's problem document first.
func (c *call) failWith(f *render.Fault, p *problem) {
	c.code = f.Code
	body, err := json.Marshal(p)
	if err != nil { // cannot happen for strings and numbers
		body = []byte(`{"code":"internal"}`)
	}
	h := c.headers()
	h.text(hdrContentType, typeProblem)
	h.text(hdrNosniff, nosniff)
	h.number(hdrContentLength, uint64(len(body)))
	if p.RetryAfterMS >= 1000 { // the header is in whole seconds, and HTTP libraries sleep that long automatically
		h.number(hdrRetryAfter, uint64((p.RetryAfterMS+999)/1000))
	}
	if f.Code == protocol.Unauthenticated {
		h.text(hdrAuthenticate, "Bearer")
	}
	if f.ETag != "" {
		h.text(hdrETag, f.ETag)
	}
	if len(f.Siblings) > 0 {
		h.number(hdrSiblings, uint64(len(f.Siblings)))
	}
	if f.Reply != nil {
		c.replyHeaders(h, f.Reply)
	} else {
		c.localHeaders(h)
	}
	c.send(p.Status, h, body)
}

// send writes a complete response. It releases the in-flight slot first, and charges a large body to the
// response budget until it is written.
func (c *call) send(status int, h *headerList, body []byte) {
	c.leave()
	c.setWriteDeadline(len(body))
	var taken func(int)
	if len(body) > h1.MaxCopy && c.method != http.MethodHead {
		if c.answerAccount == nil {
			c.openAnswer()
		}
		if f := c.chargeAnswer(len(body)); f != nil {
			if c.write { // the write may have been applied, which overloaded would deny
				f = render.Refuse(protocol.Internal, "the response could not be sent: "+f.Detail)
			}
			c.fail(f)
			return
		}
		c.answerAccount.Await()
		taken = c.answerAccount.Moved
	}
	if c.x != nil {
		c.moved += len(body)
		head := append(c.x.Begin(status), protectLines...)
		c.x.End(h.render(head), body, taken)
		return
	}
	h.flush(c.w.Header())
	c.w.WriteHeader(status)
	_, _ = c.Write(body) // a disconnected client is not an error
}

// replyHeaders appends the headers that every core reply has.
func (c *call) replyHeaders(h *headerList, rep *step.Reply) {
	if !rep.Context.IsZero() {
		h.buf = rep.Context.AppendToken(h.buf)
		h.done(hdrContext)
	}
	if rep.Receipt.N != 0 {
		h.buf = rep.Receipt.Append(h.buf)
		h.done(hdrReceipt)
	}
	c.strongHeaders(h, rep)
	if rep.RingVersion == 0 {
		c.localHeaders(h)
		return
	}
	h.number(hdrRing, rep.RingVersion)
	h.number(hdrEpoch, rep.Epoch)
	h.number(hdrPartition, uint64(rep.Partition))
	h.text(hdrServedBy, c.a.self.NodeName(c.a.b.Ring(), rep.ServedBy))
	h.buf = hex.AppendEncode(h.buf, c.id[:])
	h.done(hdrRequestID)
}

// localHeaders appends the headers of a response that this node produced by itself.
func (c *call) localHeaders(h *headerList) {
	if ring := c.a.b.Ring(); ring != nil {
		h.number(hdrRing, ring.Version)
	}
	h.text(hdrServedBy, c.a.self.Node)
	h.buf = hex.AppendEncode(h.buf, c.id[:])
	h.done(hdrRequestID)
}

// json answers a control request.
func (c *call) json(status int, v any) {
	body, err := json.Marshal(v)
	if err != nil {
		c.a.Log.Error("reply cannot be encoded", "operation", opNames[c.op.name], "error", err)
		c.fail(render.Refuse(protocol.Internal, "the reply could not be encoded"))
		return
	}
	c.jsonText(status, append(body, '\n'))
}

// jsonText is like json for a body that is already encoded.
func (c *call) jsonText(status int, body []byte) {
	h := c.headers()
	h.text(hdrContentType, typeJSON)
	h.text(hdrNosniff, nosniff)
	h.number(hdrContentLength, uint64(len(body)))
	c.localHeaders(h)
	c.out = len(body)
	c.send(status, h, body)
}

// openJSON starts a streamed response.
func (c *call) openJSON(kind string) {
	h := c.headers()
	h.text(hdrContentType, kind)
	h.text(hdrNosniff, nosniff)
	c.localHeaders(h)
	h.flush(c.w.Header())
	c.w.WriteHeader(http.StatusOK)
}
