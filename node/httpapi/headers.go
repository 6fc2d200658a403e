package httpapi

import (
	"bytes"
	"net/http"
	"strconv"

	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// Header names in canonical form. Indexing http.Header with them avoids the canonicalisation in Get and
// Set.
const (
	hdrAccept         = "Accept"
	hdrAllow          = "Allow"
	hdrAuthenticate   = "Www-Authenticate"
	hdrAuthorization  = "Authorization"
	hdrLastEventID    = "Last-Event-Id"
	hdrCacheControl   = "Cache-Control"
	hdrContentDigest  = "Content-Digest"
	hdrContentCoding  = "Content-Encoding"
	hdrContentLength  = "Content-Length"
	hdrContentRange   = "Content-Range"
	hdrContentType    = "Content-Type"
	hdrCSP            = "Content-Security-Policy"
	hdrETag           = "Etag"
	hdrIdempotencyKey = "Idempotency-Key"
	hdrIfMatch        = "If-Match"
	hdrIfNoneMatch    = "If-None-Match"
	hdrLocation       = "Location"
	hdrRetryAfter     = "Retry-After"
	hdrNosniff        = "X-Content-Type-Options"
	hdrFrameOptions   = "X-Frame-Options"
	hdrResourcePolicy = "Cross-Origin-Resource-Policy"
	hdrOrigin         = "Origin"
	hdrFetchSite      = "Sec-Fetch-Site"

	hdrConsistency = "Quorate-Consistency"
	hdrContext     = "Quorate-Context"
	hdrEpoch       = "Quorate-Epoch"
	hdrPartition   = "Quorate-Partition"
	hdrReadAfter   = "Quorate-Read-After"
	hdrReceipt     = "Quorate-Receipt"
	hdrRequestID   = "Quorate-Request-Id"
	hdrRing        = "Quorate-Ring"
	hdrRoute       = "Quorate-Route"
	hdrServedBy    = "Quorate-Served-By"
	hdrSiblings    = "Quorate-Siblings"
	hdrHot         = "Quorate-Hot"
	hdrStale       = "Quorate-Stale"
	hdrTTL         = "Quorate-Ttl"
	hdrTimeout     = "Quorate-Timeout"
)

const (
	typeJSON    = "application/json"
	typeProblem = "application/problem+json"
	typeEvents  = "text/event-stream"
	typeNDJSON  = "application/x-ndjson"
)

const (
	nosniff = "nosniff"
	sandbox = "sandbox; default-src 'none'"
)

// Values that never change, shared by all replies; net/http only reads them.
var (
	valNoStore    = []string{"no-store, " + noTransform}
	valCacheRules = []string{cacheRules}
	valSameOrigin = []string{sameOrigin}
	valDeny       = []string{deny}
)

// Every reply has three headers for those who stand between the node and its client.
const (
	// noTransform asks proxies not to compress. One that does changes the ETag, so that no compare-and-set
	// succeeds, and holds the events of a watch back.
	noTransform = "no-transform"
	// cacheRules also makes a cache ask the node each time. Without a rule it may choose how long to keep a
	// reply, and would answer a linearizable read with an old value.
	cacheRules = "no-cache, " + noTransform
	// sameOrigin keeps a browser from giving the reply to another origin's script, image or style sheet.
	sameOrigin = "same-origin"
	// deny does the same for frames and objects.
	deny = "DENY"

	// protectLines are these headers for the fast path.
	protectLines = hdrCacheControl + ": " + cacheRules + "\r\n" +
		hdrResourcePolicy + ": " + sameOrigin + "\r\n" +
		hdrFrameOptions + ": " + deny + "\r\n"
)

// protect sets the headers of protectLines.
func protect(h http.Header) {
	h[hdrCacheControl] = valCacheRules
	h[hdrResourcePolicy] = valSameOrigin
	h[hdrFrameOptions] = valDeny
}

// headerMax is the capacity of a headerList.
const headerMax = 17

// headerList collects header values in one buffer, so that a reply costs two
// allocations for all of them: the text and the slice the map points into.
type headerList struct {
	n       int
	keys    [headerMax]string
	ends    [headerMax]int
	buf     []byte
	scratch [512]byte
}

// headers resets and returns the call's header list.
func (c *call) headers() *headerList {
	c.hdr.n, c.hdr.buf = 0, c.hdr.scratch[:0]
	return &c.hdr
}

// done records the bytes just appended to buf as the value of key.
func (h *headerList) done(key string) {
	h.keys[h.n], h.ends[h.n] = key, len(h.buf)
	h.n++
}

func (h *headerList) text(key, value string) {
	h.buf = append(h.buf, value...)
	h.done(key)
}

func (h *headerList) number(key string, v uint64) {
	h.buf = strconv.AppendUint(h.buf, v, 10)
	h.done(key)
}

// version adds the ETag of a strong reply, if it has one.
func (h *headerList) version(rep *step.Reply) {
	if rep.Strong != nil && !rep.Strong.Version.IsZero() {
		h.buf = render.AppendVersion(h.buf, rep.Strong.Version)
		h.done(hdrETag)
	}
}

// flush copies the headers into dst.
func (h *headerList) flush(dst http.Header) {
	text, values, start := string(h.buf), make([]string, h.n), 0
	for i := range values {
		values[i] = text[start:h.ends[i]]
		dst[h.keys[i]] = values[i : i+1 : i+1]
		start = h.ends[i]
	}
	h.buf = nil // do not pool a buffer that a long token has enlarged
}

// render appends the header lines. CR and LF in values become spaces, as in net/http.
func (h *headerList) render(b []byte) []byte {
	if bytes.IndexByte(h.buf, '\n') >= 0 || bytes.IndexByte(h.buf, '\r') >= 0 {
		for i, c := range h.buf {
			if c == '\n' || c == '\r' {
				h.buf[i] = ' '
			}
		}
	}
	start := 0
	for i, key := range h.keys[:h.n] {
		b = append(append(b, key...), ": "...)
		b = append(append(b, h.buf[start:h.ends[i]]...), "\r\n"...)
		start = h.ends[i]
	}
	h.buf = nil
	return b
}

// headers are a request's header fields; name is in canonical form.
type headers interface{ Values(name string) []string }

// netHeaders adapts http.Header, skipping the canonicalisation in its Values method.
type netHeaders http.Header

func (h netHeaders) Values(name string) []string { return h[name] }

// one returns the single value of a header. A repeated header is ambiguous and is rejected.
func one(h headers, key string) (value string, given bool, f *render.Fault) {
	switch v := h.Values(key); len(v) {
	case 0:
		return "", false, nil
	case 1:
		return v[0], true, nil
	}
	return "", true, render.Refuse(protocol.InvalidArgument, "the header "+key+" appears more than once")
}
