package web

import (
	"bytes"
	"encoding/hex"
	"net/http"
	"strconv"
	"strings"

	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
)

// Header names in canonical form. Indexing http.Header with them avoids the canonicalisation in Get and
// Set.
const (
	HeaderAccept          = "Accept"
	HeaderAllow           = "Allow"
	HeaderAuthenticate    = "Www-Authenticate"
	HeaderAuthorization   = "Authorization"
	HeaderLastEventID     = "Last-Event-Id"
	HeaderCacheControl    = "Cache-Control"
	HeaderContentDigest   = "Content-Digest"
	HeaderContentEncoding = "Content-Encoding"
	HeaderContentLength   = "Content-Length"
	HeaderContentRange    = "Content-Range"
	HeaderContentType     = "Content-Type"
	HeaderCSP             = "Content-Security-Policy"
	HeaderETag            = "Etag"
	HeaderIdempotencyKey  = "Idempotency-Key"
	HeaderIfMatch         = "If-Match"
	HeaderIfNoneMatch     = "If-None-Match"
	HeaderLocation        = "Location"
	HeaderRetryAfter      = "Retry-After"
	HeaderNosniff         = "X-Content-Type-Options"
	HeaderFrameOptions    = "X-Frame-Options"
	HeaderResourcePolicy  = "Cross-Origin-Resource-Policy"
	HeaderOrigin          = "Origin"
	HeaderFetchSite       = "Sec-Fetch-Site"

	HeaderConsistency = "Quorate-Consistency"
	HeaderContext     = "Quorate-Context"
	HeaderEpoch       = "Quorate-Epoch"
	HeaderPartition   = "Quorate-Partition"
	HeaderReadAfter   = "Quorate-Read-After"
	HeaderReceipt     = "Quorate-Receipt"
	HeaderRequestID   = "Quorate-Request-Id"
	HeaderRing        = "Quorate-Ring"
	HeaderRoute       = "Quorate-Route"
	HeaderServedBy    = "Quorate-Served-By"
	HeaderSiblings    = "Quorate-Siblings"
	HeaderHot         = "Quorate-Hot"
	HeaderStale       = "Quorate-Stale"
	HeaderTTL         = "Quorate-Ttl"
	HeaderTimeout     = "Quorate-Timeout"
)

// Media types.
const (
	TypeForm    = "application/x-www-form-urlencoded" // what curl -d sends
	TypeJSON    = "application/json"
	TypeProblem = "application/problem+json"
	TypeEvents  = "text/event-stream"
	TypeNDJSON  = "application/x-ndjson"
)

const (
	nosniff = "nosniff"
	sandbox = "sandbox; default-src 'none'"
)

// Values that never change, shared by all replies; net/http only reads them.
var (
	noStore         = []string{"no-store, " + noTransform}
	cacheRulesValue = []string{cacheRules}
	sameOriginValue = []string{sameOrigin}
	denyValue       = []string{deny}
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
	protectLines = HeaderCacheControl + ": " + cacheRules + "\r\n" +
		HeaderResourcePolicy + ": " + sameOrigin + "\r\n" +
		HeaderFrameOptions + ": " + deny + "\r\n"
)

// Protect sets those three headers for a response through net/http.
func Protect(h http.Header) {
	h[HeaderCacheControl] = cacheRulesValue
	h[HeaderResourcePolicy] = sameOriginValue
	h[HeaderFrameOptions] = denyValue
}

// maxHeaders is the most headers that a response has in its Headers.
const maxHeaders = 17

// Headers collects the headers of a response in one buffer. They cost no allocation on the fast path, and two under
// net/http: the text, and the slice into which the header map points.
type Headers struct {
	count   int
	names   [maxHeaders]string
	ends    [maxHeaders]int // of each value in buf
	buf     []byte
	scratch [512]byte
}

func (h *Headers) reset() {
	h.count = 0
	h.buf = h.scratch[:0]
}

// add adds a header. extended is h.buf with the header's value appended.
func (h *Headers) add(name string, extended []byte) {
	h.buf = extended
	h.names[h.count] = name
	h.ends[h.count] = len(extended)
	h.count++
}

// Text adds a header.
func (h *Headers) Text(name, value string) { h.add(name, append(h.buf, value...)) }

// Number adds a header whose value is a decimal number.
func (h *Headers) Number(name string, value uint64) {
	h.add(name, strconv.AppendUint(h.buf, value, 10))
}

// Length adds the Content-Length.
func (h *Headers) Length(bytes int) { h.Number(HeaderContentLength, uint64(bytes)) }

// Content adds the Content-Type, and forbids browsers to guess another.
func (h *Headers) Content(mediaType string) {
	h.Text(HeaderContentType, mediaType)
	h.NoSniff()
}

// NoSniff forbids browsers to guess the type of the content.
func (h *Headers) NoSniff() { h.Text(HeaderNosniff, nosniff) }

// Value adds the headers that describe a client's value. One that a browser might run as a page of this origin gets a
// sandbox.
func (h *Headers) Value(mediaType string, bytes int) {
	h.Length(bytes)
	h.Content(mediaType)
	if isActiveContent(mediaType) {
		h.Text(HeaderCSP, sandbox)
	}
}

func isActiveContent(mediaType string) bool {
	mediaType = strings.ToLower(mediaType)
	for _, word := range [...]string{"html", "xml", "svg", "xsl", "multipart"} {
		if strings.Contains(mediaType, word) {
			return true
		}
	}
	return false
}

// EventualETag adds the ETag of an object with the given hash.
func (h *Headers) EventualETag(hash uint64) { h.add(HeaderETag, protocol.AppendETag(h.buf, hash)) }

// StrongETag adds the ETag of a strong reply, if it has one.
func (h *Headers) StrongETag(rep *step.Reply) {
	if rep.Strong != nil && !rep.Strong.Version.IsZero() {
		h.VersionETag(rep.Strong.Version)
	}
}

// VersionETag adds the ETag of a strong version.
func (h *Headers) VersionETag(v strong.Version) { h.add(HeaderETag, render.AppendVersion(h.buf, v)) }

func (h *Headers) addRequestID(id version.RequestID) {
	h.add(HeaderRequestID, hex.AppendEncode(h.buf, id[:]))
}

// copyTo sets the headers in a header map.
func (h *Headers) copyTo(to http.Header) {
	text := string(h.buf)
	values := make([]string, h.count)
	start := 0
	for i := range values {
		values[i] = text[start:h.ends[i]]
		to[h.names[i]] = values[i : i+1 : i+1]
		start = h.ends[i]
	}
	h.buf = nil // the pool must not keep a buffer that a long token has enlarged
}

// appendLines appends the header lines. CR and LF in values become spaces, as in net/http.
func (h *Headers) appendLines(b []byte) []byte {
	if bytes.IndexByte(h.buf, '\n') >= 0 || bytes.IndexByte(h.buf, '\r') >= 0 {
		for i, c := range h.buf {
			if c == '\n' || c == '\r' {
				h.buf[i] = ' '
			}
		}
	}
	start := 0
	for i, name := range h.names[:h.count] {
		b = append(b, name...)
		b = append(b, ": "...)
		b = append(b, h.buf[start:h.ends[i]]...)
		b = append(b, "\r\n"...)
		start = h.ends[i]
	}
	h.buf = nil
	return b
}
