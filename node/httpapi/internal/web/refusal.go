package web

import (
	"bytes"
	"io"
	"net/http"
	"strings"
)

// Refusal returns the complete response to a request that is refused before routing, such as one with a malformed
// escape, an invalid header or an oversized head. It is a problem document with net/http's status, and it closes the
// connection.
func (p *Port) Refusal(status int, reason string) []byte {
	w := refusalWriter{header: http.Header{}}
	Protect(w.header)
	c := p.newCall(&w, &http.Request{Method: http.MethodGet}, unrouted)
	fault := invalid(whyRefused(status, reason))
	problem := c.Problem(fault)
	problem.Status = status
	_ = c.FailWith(fault, problem) // it is too small to fail
	c.finish()

	response := http.Response{
		StatusCode:    w.status,
		ProtoMajor:    1,
		ProtoMinor:    1,
		Header:        w.header,
		Close:         true,
		ContentLength: int64(w.body.Len()),
		Body:          io.NopCloser(&w.body),
	}
	var out bytes.Buffer
	_ = response.Write(&out) // writing to memory cannot fail
	return out.Bytes()
}

// whyRefused returns the reason from net/http's status line, or supplies one where net/http gives none.
func whyRefused(status int, reason string) string {
	if _, why, ok := strings.Cut(reason, ": "); ok {
		return why
	}
	switch status {
	case http.StatusBadRequest:
		return "the request is malformed; in the path, % must be followed by two hexadecimal digits"
	case http.StatusNotImplemented:
		return "a Transfer-Encoding other than chunked is not supported"
	case http.StatusExpectationFailed:
		return "an Expect other than 100-continue is not supported"
	}
	return strings.ToLower(reason)
}

// refusalWriter buffers a response that has no http.Request.
type refusalWriter struct {
	header http.Header
	status int
	body   bytes.Buffer
}

func (w *refusalWriter) Header() http.Header         { return w.header }
func (w *refusalWriter) WriteHeader(status int)      { w.status = status }
func (w *refusalWriter) Write(p []byte) (int, error) { return w.body.Write(p) }
