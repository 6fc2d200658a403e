package httpapi

import (
	"encoding/json"
	"net/http"

	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// maxCounterBody bounds the JSON of an increment.
const maxCounterBody = 4 << 10

// counterBody is the body of an increment.
type counterBody struct {
	Delta   *int64 `json:"delta"`
	Stripes *int64 `json:"stripes"`
}

// counterJSON is a counter as clients see it.
type counterJSON struct {
	Value int64 `json:"value"`
}

// increment adds to a counter. A missing counter starts at 0.
func (c *call) increment() {
	req, f := c.data(protocol.OpIncrement)
	var body counterBody
	if f == nil {
		f = c.decode(&body, maxCounterBody)
	}
	if f == nil && body.Delta == nil {
		f = render.Refuse(protocol.InvalidArgument, "delta is missing; it must be an integer and may be negative")
	}
	if f == nil && body.Stripes != nil {
		req.Stripes, f = render.Stripes(*body.Stripes)
	}
	if f != nil {
		c.fail(f)
		return
	}
	req.Delta = *body.Delta
	rep := c.do(c.ctx, req)
	if f = render.FromReply(rep); f == nil && rep.Strong == nil && rep.Object == nil {
		f = render.Refuse(protocol.Internal, "the increment returned no result")
	}
	if f != nil {
		c.fail(f)
		return
	}
	c.showCounter(rep)
}

// counter reads a counter.
func (c *call) counter() {
	req, f := c.data(protocol.OpGet)
	if f != nil {
		c.fail(f)
		return
	}
	rep := c.do(c.ctx, req)
	switch status, f := c.counterStatus(rep); {
	case f != nil:
		c.fail(f)
	case status == http.StatusNotModified:
		c.send(status, c.counterHeaders(rep), nil)
	default:
		c.showCounter(rep)
	}
}

// counterStatus returns 200 or 304 for a read that found a value.
func (c *call) counterStatus(rep *step.Reply) (int, *render.Fault) {
	if c.strong() {
		v, f := c.presentStrong(rep)
		return v.Status, f
	}
	v, f := render.Present(rep, rep.AtMS, c.p.noneMatch, true, new(render.Scratch))
	return v.Status, f
}

func (c *call) counterHeaders(rep *step.Reply) *headerList {
	h := c.headers()
	if c.strong() {
		h.version(rep)
	} else {
		h.buf = protocol.AppendETag(h.buf, rep.Object.Hash())
		h.done(hdrETag)
	}
	c.replyHeaders(h, rep)
	return h
}

func (c *call) showCounter(rep *step.Reply) {
	n, f := render.CounterOf(rep)
	if f != nil {
		c.fail(f)
		return
	}
	body, err := json.Marshal(counterJSON{n})
	if err != nil { // cannot happen for a number
		c.fail(render.Refuse(protocol.Internal, "the reply could not be encoded"))
		return
	}
	body = append(body, '\n')
	h := c.counterHeaders(rep)
	h.text(hdrContentType, typeJSON)
	h.text(hdrNosniff, nosniff)
	h.number(hdrContentLength, uint64(len(body)))
	c.out = len(body)
	c.send(http.StatusOK, h, body)
}
