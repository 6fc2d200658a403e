package httpapi

import (
	"encoding/json"
	"net/http"

	"github.com/quoratedb/quorate/node/gate/validate"
	"github.com/quoratedb/quorate/node/httpapi/internal/web"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

var incrementBody = web.BodyRules{MaxBytes: 4 << 10}

// increment adds to a counter. A missing counter starts at 0.
func increment(c *web.Call) *render.Fault {
	req, fault := parseIncrement(c)
	if fault != nil {
		return fault
	}
	rep := c.Do(req)
	if fault := render.FromReply(rep); fault != nil {
		return fault
	}
	if rep.Strong == nil && rep.Object == nil {
		return render.Refuse(protocol.Internal, "the increment returned no result")
	}
	return showCounter(c, rep)
}

func parseIncrement(c *web.Call) (*step.Request, *render.Fault) {
	req, fault := prepare(c, protocol.OpIncrement)
	if fault != nil {
		return nil, fault
	}
	var body protocol.Increment
	if fault := c.DecodeBy(incrementBody, &body); fault != nil {
		return nil, fault
	}
	if body.Delta == nil {
		return nil, invalid("delta is missing; it must be an integer and may be negative")
	}
	req.Delta = *body.Delta
	if body.Stripes != nil {
		req.Stripes, fault = validate.Stripes(*body.Stripes)
	}
	return req, fault
}

func readCounter(c *web.Call) *render.Fault {
	req, fault := prepare(c, protocol.OpCount)
	if fault != nil {
		return fault
	}
	rep := c.Do(req)
	status, fault := counterStatus(c, req, rep)
	if fault != nil {
		return fault
	}
	if status == http.StatusNotModified {
		return c.Reply(status, etagHeaders(c, rep), rep, nil)
	}
	return showCounter(c, rep)
}

// counterStatus returns 200 or 304 for a read that found a value.
func counterStatus(c *web.Call, req *step.Request, rep *step.Reply) (int, *render.Fault) {
	if c.Strong() {
		view, fault := render.PresentStrong(rep, req.IfMatch, req.IfNoneMatch)
		return view.Status, fault
	}
	view, fault := render.Present(rep, rep.AtMS, req.IfNoneMatch, true, new(render.Scratch))
	return view.Status, fault
}

func showCounter(c *web.Call, rep *step.Reply) *render.Fault {
	value, fault := render.CounterOf(rep)
	if fault != nil {
		return fault
	}
	body, _ := json.Marshal(protocol.Counter{Value: &value}) // a number always encodes
	body = append(body, '\n')
	h := etagHeaders(c, rep)
	h.Content(web.TypeJSON)
	h.Length(len(body))
	return c.Reply(http.StatusOK, h, rep, body)
}
