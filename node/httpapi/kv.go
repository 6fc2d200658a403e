package httpapi

import (
	"net/http"
	"strings"

	"github.com/quoratedb/quorate/node/gate/validate"
	"github.com/quoratedb/quorate/node/httpapi/internal/web"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// get serves GET and HEAD.
func get(c *web.Call) *render.Fault {
	req, fault := prepare(c, protocol.OpGet)
	if fault != nil {
		return fault
	}
	rep := c.Do(req)
	if c.Strong() {
		return showStrongRead(c, req, rep)
	}
	return showEventualRead(c, req, rep)
}

func showEventualRead(c *web.Call, req *step.Request, rep *step.Reply) *render.Fault {
	var scratch render.Scratch
	view, fault := render.Present(rep, rep.AtMS, req.IfNoneMatch, req.Newest, &scratch)
	if fault != nil {
		return fault
	}
	h := c.Headers()
	h.EventualETag(view.Hash)
	if view.Siblings > 1 {
		h.Number(web.HeaderSiblings, uint64(view.Siblings))
	}
	if view.Status == http.StatusNotModified {
		h.NoSniff()
		return c.Reply(view.Status, h, rep, nil)
	}
	h.Value(render.ContentTypeOf(view.Value), len(view.Value.Value))
	return c.Reply(view.Status, h, rep, view.Value.Value)
}

func showStrongRead(c *web.Call, req *step.Request, rep *step.Reply) *render.Fault {
	view, fault := render.PresentStrong(rep, req.IfMatch, req.IfNoneMatch)
	if fault != nil {
		return fault
	}
	h := c.Headers()
	h.VersionETag(view.Version)
	if view.Status == http.StatusNotModified {
		h.NoSniff()
		return c.Reply(view.Status, h, rep, nil)
	}
	h.Value(render.StrongContentType(view.Value), len(view.Value.Data))
	return c.Reply(view.Status, h, rep, view.Value.Data)
}

func (s *Server) put(c *web.Call) *render.Fault {
	req, fault := s.parsePut(c)
	if fault != nil {
		return fault
	}
	return showWrite(c, req, c.Do(req))
}

// parsePut reads the body last, so that a request which is refused anyway need not be uploaded.
func (s *Server) parsePut(c *web.Call) (*step.Request, *render.Fault) {
	req, fault := prepare(c, protocol.OpPut)
	if fault != nil {
		return nil, fault
	}
	contentType, _, fault := c.SingleHeader(web.HeaderContentType)
	if fault != nil {
		return nil, fault
	}
	if len(contentType) > protocol.MaxContentType {
		return nil, validate.ContentType(contentType)
	}
	req.ContentType = detach(contentType)
	req.Value, fault = c.Value(s.gate.MaxValue())
	if fault != nil {
		return nil, fault
	}
	if fault := s.gate.CheckValue(req); fault != nil {
		return nil, fault
	}
	c.SetID(req.ID) // with an idempotency key, it now covers the value
	return req, nil
}

// commonTypes are content types that values share, instead of each having a copy.
var commonTypes = [...]string{protocol.TypeOctets, web.TypeJSON, "text/plain", "text/plain; charset=utf-8", web.TypeForm}

// detach returns a content type that can be stored with a value without keeping the request's head alive.
func detach(contentType string) string {
	for _, common := range commonTypes {
		if contentType == common {
			return common
		}
	}
	return strings.Clone(contentType)
}

func remove(c *web.Call) *render.Fault { return writeWithoutBody(c, protocol.OpDelete, "a DELETE") }

// expire changes a key's time to live and keeps its value.
func expire(c *web.Call) *render.Fault {
	return writeWithoutBody(c, protocol.OpExpire, "a change of ttl")
}

// writeWithoutBody serves a write that has no value. what names it in an error.
func writeWithoutBody(c *web.Call, op protocol.Op, what string) *render.Fault {
	req, fault := prepare(c, op)
	if fault != nil {
		return fault
	}
	if c.HasBody() {
		return invalid(what + " must not have a body")
	}
	return showWrite(c, req, c.Do(req))
}

func showWrite(c *web.Call, req *step.Request, rep *step.Reply) *render.Fault {
	if fault := render.FromReply(rep); fault != nil {
		return fault
	}
	h := etagHeaders(c, rep)
	status := writeStatus(req)
	if status == http.StatusCreated {
		h.Length(0)
	}
	return c.Reply(status, h, rep, nil)
}

// writeStatus returns the status of a write that has succeeded.
func writeStatus(req *step.Request) int {
	if render.Created(req) {
		return http.StatusCreated
	}
	return http.StatusNoContent
}

// etagHeaders begins the headers of a response with the ETag of a successful reply.
func etagHeaders(c *web.Call, rep *step.Reply) *web.Headers {
	h := c.Headers()
	if c.Strong() {
		h.StrongETag(rep)
	} else {
		h.EventualETag(rep.Object.Hash())
	}
	return h
}

// inspect shows each owner's and hint holder's copy of a key. It does not repair.
func (s *Server) inspect(c *web.Call) *render.Fault {
	req, fault := prepare(c, protocol.OpGet) // it has the rules of a read
	if fault != nil {
		return fault
	}
	conditional := req.IfMatch != "" || req.IfNoneMatch != ""
	if conditional || req.Consistency != "" || req.HasAfter {
		return invalid("inspect queries every replica and does not accept conditions or a consistency level")
	}
	req.Op = protocol.OpInspect
	req.OwnerOnly = false // any node can query the replicas
	rep := c.Do(req)
	if fault := render.FromReply(rep); fault != nil {
		return fault
	}
	return c.JSON(http.StatusOK, s.opts.Self.Inspection(s.gate.Ring(), req.Key, rep))
}
