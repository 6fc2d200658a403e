package httpapi

import (
	"encoding/json"
	"net/http"

	"github.com/quoratedb/quorate/node/api"
	"github.com/quoratedb/quorate/node/core"
)

// maxCounterBody bounds the JSON of an increment.
const maxCounterBody = 4 << 10

// counterBody is the body of an increment.
type counterBody struct {
	Delta *int64 `json:"delta"`
}

// counterJSON is a counter as clients see it.
type counterJSON struct {
	Value int64 `json:"value"`
}

// increment adds to a counter in a strong bucket. A missing counter starts at 0.
func (c *call) increment() {
	req, f := c.data(core.OpIncrement)
	var body counterBody
	if f == nil {
		f = c.decode(&body, maxCounterBody)
	}
	if f == nil && body.Delta == nil {
		f = api.Refuse(api.InvalidArgument, "delta is missing; it must be an integer and may be negative")
	}
	if f != nil {
		c.fail(f)
		return
	}
	req.Delta = *body.Delta
	rep := c.do(c.ctx, req)
	if f = api.FromReply(rep); f == nil && rep.Strong == nil {
		f = api.Refuse(api.Internal, "the increment returned no result")
	}
	if f != nil {
		c.fail(f)
		return
	}
	c.showCounter(rep, rep.Strong.Count)
}

// counter reads a counter.
func (c *call) counter() {
	req, f := c.data(core.OpGet)
	if f == nil && !c.strong() {
		f = api.NoCounters()
	}
	if f != nil {
		c.fail(f)
		return
	}
	rep := c.do(c.ctx, req)
	v, f := c.presentStrong(rep)
	if f == nil && v.Status == http.StatusNotModified {
		h := c.headers()
		h.version(rep)
		c.replyHeaders(h, rep)
		c.send(v.Status, h, nil)
		return
	}
	var n int64
	if f == nil {
		var ok bool
		if n, ok = api.Counter(v.Value); !ok {
			f = api.NotCounter(rep)
		}
	}
	if f != nil {
		c.fail(f)
		return
	}
	c.showCounter(rep, n)
}

func (c *call) showCounter(rep *core.Reply, n int64) {
	body, err := json.Marshal(counterJSON{n})
	if err != nil { // cannot happen for a number
		c.fail(api.Refuse(api.Internal, "the reply could not be encoded"))
		return
	}
	body = append(body, '\n')
	h := c.headers()
	h.version(rep)
	h.text(hdrContentType, typeJSON)
	h.text(hdrNosniff, nosniff)
	h.number(hdrContentLength, uint64(len(body)))
	c.out = len(body)
	c.replyHeaders(h, rep)
	c.send(http.StatusOK, h, body)
}
