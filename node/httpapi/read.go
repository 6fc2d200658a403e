package httpapi

import (
	"strconv"
	"strings"

	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// showRead answers a GET or HEAD from the joined object.
func (c *call) showRead(rep *step.Reply) {
	if c.strong() {
		c.showStrong(rep)
		return
	}
	var scratch render.Scratch
	v, f := render.Present(rep, rep.AtMS, c.p.noneMatch, c.p.newest, &scratch)
	if f != nil {
		c.logDamage(f, rep)
		c.fail(f)
		return
	}
	if s := v.Value; s != nil {
		c.out = len(s.Value)
		c.send(v.Status, c.readHeaders(rep, &v, render.ContentTypeOf(s), len(s.Value)), s.Value)
		return
	}
	c.send(v.Status, c.readHeaders(rep, &v, "", -1), nil)
}

// logDamage logs f if it is a checksum failure.
func (c *call) logDamage(f *render.Fault, rep *step.Reply) {
	if f.Damaged {
		c.a.Log.Error("value failed its checksum while being served", "request", c.id, "partition", rep.Partition)
	}
}

// readHeaders builds the headers of a 200 or 304. An empty kind omits Content-Type, and a negative length
// omits Content-Length.
func (c *call) readHeaders(rep *step.Reply, v *render.View, kind string, length int) *headerList {
	h := c.headers()
	h.buf = protocol.AppendETag(h.buf, v.Hash)
	h.done(hdrETag)
	if length >= 0 {
		h.number(hdrContentLength, uint64(length))
	}
	if v.Siblings > 1 {
		h.number(hdrSiblings, uint64(v.Siblings))
	}
	if kind != "" {
		h.text(hdrContentType, kind)
		if activeContent(kind) {
			h.text(hdrCSP, sandbox)
		}
	}
	h.text(hdrNosniff, nosniff)
	c.replyHeaders(h, rep)
	return h
}

// activeContent reports whether a browser might run the value as a page of this origin.
func activeContent(kind string) bool {
	kind = strings.ToLower(kind)
	return strings.Contains(kind, "html") || strings.Contains(kind, "xml") || strings.Contains(kind, "svg") || strings.Contains(kind, "xsl") || strings.Contains(kind, "multipart")
}

// siblingJSON is one of several concurrent values.
type siblingJSON struct {
	ETag        string `json:"etag"`
	ContentType string `json:"content_type"`
	Value       []byte `json:"value"`                // base64
	HLC         string `json:"hlc"`                  // decimal; as a number it would not fit a double
	ExpiresMS   int64  `json:"expires_ms,omitempty"` // Unix milliseconds
}

func siblingList(seen []*version.Sibling) []siblingJSON {
	if len(seen) == 0 {
		return nil
	}
	out := make([]siblingJSON, len(seen))
	for i, s := range seen {
		out[i] = siblingJSON{render.SiblingETag(s.Dot), s.ContentType, s.Value, hlcText(s.HLC), s.ExpiryMS}
	}
	return out
}

func hlcText(h version.HLC) string { return strconv.FormatUint(uint64(h), 10) }
