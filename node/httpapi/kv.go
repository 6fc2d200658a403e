package httpapi

import (
	"net/http"

	"github.com/gorilla/mux"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// data parses a single-key request. The core request is not pooled, because the core may keep it after
// replying.
func (c *call) data(kind protocol.Op) (*step.Request, *render.Fault) {
	req := &step.Request{Op: kind, Bucket: hashring.DefaultBucket, ID: c.id}
	bucket, key, named := c.address()
	if named {
		var f *render.Fault
		if req.Bucket, f = parseBucket(bucket); f != nil {
			return nil, f
		}
	}
	var f *render.Fault
	if req.Key, f = parseKey(key, &c.q); f != nil {
		return nil, f
	}
	if f = c.permit(req); f != nil {
		return nil, f
	}
	if f = parseCommon(c.h, req, &c.p); f != nil {
		return nil, f
	}
	c.catchUp(c.p.ring)
	b, ring, f := c.find(req.Bucket)
	if f == nil {
		f = c.parseForBucket(req, b, ring)
	}
	if f != nil {
		return nil, f
	}
	req.Bucket = b.Name // do not keep the request head alive
	return req, c.checkQueue(req)
}

// address returns the bucket and key from the path, still escaped. named is false on the default bucket's
// routes.
func (c *call) address() (bucket, key string, named bool) {
	if c.x != nil {
		bucket, key, named, _ = splitPath(c.x.Path())
		return bucket, key, named
	}
	vars := mux.Vars(c.r)
	bucket, named = vars["bucket"]
	return bucket, vars["key"], named
}

// get serves GET and HEAD; the server leaves the body of a HEAD out.
func (c *call) get() {
	req, f := c.data(protocol.OpGet)
	if f != nil {
		c.fail(f)
		return
	}
	rep := c.do(c.ctx, req)
	c.showRead(rep)
}

func (c *call) put() {
	req, f := c.data(protocol.OpPut)
	if f == nil {
		f = checkRepresentation(c.h)
	}
	if f == nil {
		req.ContentType, f = contentType(c.h)
	}
	if f == nil {
		req.Value, f = c.body(c.a.MaxValue)
	}
	if f == nil {
		f = checkDigest(c.h, req.Value)
	}
	if f != nil {
		c.fail(f)
		return
	}
	req.Sum = protocol.Checksum(req.Value)
	c.bindID(req)
	c.in = len(req.Value)
	c.showWrite(req, c.do(c.ctx, req))
}

func (c *call) del() {
	req, f := c.data(protocol.OpDelete)
	if f == nil && c.length != 0 {
		f = render.Refuse(protocol.InvalidArgument, "a DELETE must not have a body")
	}
	if f != nil {
		c.fail(f)
		return
	}
	c.bindID(req)
	c.showWrite(req, c.do(c.ctx, req))
}

// expire changes a key's time to live and keeps its value.
func (c *call) expire() {
	req, f := c.data(protocol.OpExpire)
	if f == nil && c.length != 0 {
		f = render.Refuse(protocol.InvalidArgument, "a change of ttl must not have a body")
	}
	if f != nil {
		c.fail(f)
		return
	}
	c.showWrite(req, c.do(c.ctx, req))
}

// bindID applies api.BindID if the request has an Idempotency-Key.
func (c *call) bindID(req *step.Request) {
	if key := c.h.Values(hdrIdempotencyKey); len(key) > 0 {
		render.BindID(req, key[0])
		c.id = req.ID
	}
}

func contentType(h headers) (string, *render.Fault) {
	v, given, f := one(h, hdrContentType)
	switch {
	case f != nil:
		return "", f
	case !given || v == "":
		return protocol.TypeOctets, nil
	}
	kind, f := render.ContentType(v)
	return keptType(kind), f
}

// showWrite answers a PUT, a DELETE or a change of ttl.
func (c *call) showWrite(req *step.Request, rep *step.Reply) {
	if f := render.FromReply(rep); f != nil {
		c.fail(f)
		return
	}
	status := http.StatusNoContent
	h := c.headers()
	switch {
	case !c.strong():
		h.buf = protocol.AppendETag(h.buf, rep.Object.Hash())
		h.done(hdrETag)
	case render.Created(req):
		status = http.StatusCreated
		h.number(hdrContentLength, 0)
		fallthrough
	default:
		h.version(rep)
	}
	c.replyHeaders(h, rep)
	c.send(status, h, nil)
}
