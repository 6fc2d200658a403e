package web

import (
	"io"
	"net/http"
	"time"

	"github.com/gorilla/mux"

	"github.com/quoratedb/quorate/node/httpapi/h1"
	"github.com/quoratedb/quorate/protocol"
)

// BodyTimeout limits reading a request's body. It fits the largest value at 100 KB/s.
const BodyTimeout = protocol.MaxDeadline

// longAgo is a deadline that has passed.
var longAgo = time.Unix(1, 0)

// link is a call's connection to its client. It holds all that differs between net/http and the fast path.
type link struct {
	w    http.ResponseWriter // nil on the fast path
	r    *http.Request       // nil on the fast path
	fast *h1.Exchange        // nil under net/http
}

// deadlines is implemented by net/http's ResponseWriter. The fast path has its own timeouts.
type deadlines interface {
	SetReadDeadline(time.Time) error
	SetWriteDeadline(time.Time) error
}

// query returns the raw query.
func (l *link) query() string {
	if l.fast != nil {
		return l.fast.Query()
	}
	return l.r.URL.RawQuery
}

// address returns the bucket and the key of the path, still escaped. named is false if the route has no bucket.
func (l *link) address() (bucket, key string, named bool) {
	if l.fast != nil {
		bucket, key, named, _ = splitKeyPath(l.fast.Path())
		return bucket, key, named
	}
	vars := mux.Vars(l.r)
	bucket, named = vars["bucket"]
	return bucket, vars["key"], named
}

func (l *link) body() io.Reader {
	if l.fast != nil {
		return l.fast
	}
	return l.r.Body
}

func (l *link) closeAfterResponse() {
	if l.fast != nil {
		l.fast.CloseAfter()
		return
	}
	l.w.Header()["Connection"] = []string{"close"}
}

// stopReading aborts the read of the request's body.
func (l *link) stopReading() {
	if l.fast != nil {
		l.fast.GiveUp()
	} else if d, ok := l.w.(deadlines); ok {
		_ = d.SetReadDeadline(longAgo)
	}
}

// stopWriting aborts the write of the response, which closes the connection.
func (l *link) stopWriting() {
	if l.fast != nil {
		l.fast.GiveUp()
	} else if d, ok := l.w.(deadlines); ok {
		_ = d.SetWriteDeadline(longAgo)
	}
}

// allowReading sets the deadline for reading n bytes of the body.
func (l *link) allowReading(n int) {
	if d, ok := l.w.(deadlines); ok {
		_ = d.SetReadDeadline(time.Now().Add(min(BodyTimeout, h1.TimeFor(int64(n)))))
	}
}

// clearReadDeadline must follow the last read. If the deadline expired while the request is being served, net/http
// would assume that the client has gone.
func (l *link) clearReadDeadline() {
	if d, ok := l.w.(deadlines); ok {
		_ = d.SetReadDeadline(time.Time{})
	}
}

// allowWriting sets the deadline for writing n bytes.
func (l *link) allowWriting(n int) {
	if d, ok := l.w.(deadlines); ok {
		_ = d.SetWriteDeadline(time.Now().Add(h1.TimeFor(int64(n))))
	}
}
