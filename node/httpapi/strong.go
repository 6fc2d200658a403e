package httpapi

import (
	"net/http"
	"strconv"
	"strings"

	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// countParams are the parameters that apply only to eventual buckets.
var countParams = [...]param{paramR, paramW, paramPW, paramSloppy}

// parseStrong fills req and out with the parameters specific to strong buckets. The query overrides
// headers.
func parseStrong(h headers, q *query, req *step.Request, out *parsed) (f *render.Fault) {
	var a render.StrongParams
	if q.given != 0 {
		for _, p := range countParams {
			if q.given.has(p) {
				a.Counts = paramNames[p]
			}
		}
		if v, given := q.get(paramResolve); given && v != "newest" {
			return render.Refuse(protocol.InvalidArgument, `resolve must be "newest"`)
		}
		if v, _ := q.get(paramTTL); v == "keep" {
			req.TTL = step.KeepTTL
		} else if f = parseTTL(q, req); f != nil {
			return f
		}
	}
	if a.Consistency, f = parseLevel(h, q); f != nil {
		return f
	}
	match, f := tagList(h, hdrIfMatch)
	if f != nil {
		return f
	}
	none, f := tagList(h, hdrIfNoneMatch)
	if f != nil {
		return f
	}
	if !req.Op.Writes() {
		if len(h.Values(hdrReadAfter)) > 0 {
			a.Token = hdrReadAfter
		}
		out.match, out.noneMatch, out.consistency = match, none, a.Consistency
		return a.Fill(req)
	}
	if len(h.Values(hdrContext)) > 0 {
		a.Token = hdrContext
	}
	a.IfMatch, a.IfNoneMatch = match, none
	if key := h.Values(hdrIdempotencyKey); len(key) > 0 { // validated by requestID
		a.IdempotencyKey = key[0]
	}
	return a.Fill(req)
}

// parseLevel returns the consistency level from the query or the header.
func parseLevel(h headers, q *query) (string, *render.Fault) {
	v, given, f := one(h, hdrConsistency)
	if f != nil {
		return "", f
	}
	if word, inQuery := q.get(paramConsistency); inQuery {
		v, given = word, true
	}
	if given && v == "" {
		return "", render.Refuse(protocol.InvalidArgument, "consistency is empty")
	}
	return v, nil
}

// tagList joins the lines of an ETag list header. It rejects an empty header, which must not be mistaken
// for no condition.
func tagList(h headers, name string) (string, *render.Fault) {
	v := h.Values(name)
	if len(v) == 0 {
		return "", nil
	}
	list := v[0]
	if len(v) > 1 {
		list = strings.Join(v, ",")
	}
	if strings.Trim(list, ", \t") == "" {
		return "", render.Refuse(protocol.InvalidArgument, name+" is empty; it must be * or quoted ETags")
	}
	return list, nil
}

// presentStrong returns the client's view of a strong read.
func (c *call) presentStrong(rep *step.Reply) (render.StrongResult, *render.Fault) {
	v, f := render.PresentStrong(rep, c.p.match, c.p.noneMatch)
	if f != nil {
		c.logDamage(f, rep)
	}
	return v, f
}

// showStrong answers a GET or HEAD of a key in a strong bucket.
func (c *call) showStrong(rep *step.Reply) {
	v, f := c.presentStrong(rep)
	if f != nil {
		c.fail(f)
		return
	}
	h := c.headers()
	h.buf = render.AppendVersion(h.buf, v.Version)
	h.done(hdrETag)
	if v.Status == http.StatusNotModified {
		h.text(hdrNosniff, nosniff)
		c.replyHeaders(h, rep)
		c.send(v.Status, h, nil)
		return
	}
	c.out = len(v.Value.Data)
	h.number(hdrContentLength, uint64(len(v.Value.Data)))
	kind := render.StrongContentType(v.Value)
	h.text(hdrContentType, kind)
	if activeContent(kind) {
		h.text(hdrCSP, sandbox)
	}
	h.text(hdrNosniff, nosniff)
	c.replyHeaders(h, rep)
	c.send(v.Status, h, v.Value.Data)
}

// strongHeaders adds the consistency level at which a strong read was served, and the time that its value has left.
func (c *call) strongHeaders(h *headerList, rep *step.Reply) {
	s := rep.Strong
	if s == nil || c.write {
		return
	}
	h.text(hdrConsistency, s.Level.String())
	if s.TTL != 0 {
		h.buf = append(strconv.AppendInt(h.buf, s.TTL.Milliseconds(), 10), "ms"...)
		h.done(hdrTTL)
	}
	if s.Hot {
		h.text(hdrHot, "1")
	}
	if s.Level == protocol.LevelStale {
		h.buf = render.AppendStale(h.buf, s)
		h.done(hdrStale)
	}
}
