package httpapi

import (
	"fmt"
	"github.com/quoratedb/quorate/protocol"
	"net/http"
	"strings"
	"testing"
)

// However a body is framed, it is taken whole or not at all: a value is never stored
// shorter than it was sent.
func TestNoBodyIsTakenForLess(t *testing.T) {
	if transport != viaLoop {
		return // net/http alone takes a coded body in HTTP/1.0 for none; nodes never serve that way
	}
	const sent, chunks = "hello", "2\r\nhe\r\n3;x=y\r\nllo\r\n0\r\n\r\n"
	framings := []struct {
		text  string
		taken bool // in HTTP/1.1
	}{
		{"Content-Length: 5\r\n\r\n" + sent, true},
		{"Content-Length: 5\r\nContent-Length: 5\r\n\r\n" + sent, true},
		{"Transfer-Encoding: chunked\r\n\r\n" + chunks, true},
		{"Transfer-Encoding: CHUNKED\r\n\r\n" + chunks, true},
		{"Transfer-Encoding: chunked\r\nTrailer: X\r\n\r\n" + strings.TrimSuffix(chunks, "\r\n") + "X: y\r\n\r\n", true},
		{"Expect: 100-continue\r\nContent-Length: 5\r\n\r\n" + sent, true},
		{"Expect: 100-continue\r\nTransfer-Encoding: chunked\r\n\r\n" + chunks, true},
		{"Content-Length: +5\r\n\r\n" + sent, false},
		{"Content-Length: 5, 5\r\n\r\n" + sent, false},
		{"Content-Length: 0\r\nContent-Length: 5\r\n\r\n" + sent, false},
		{"Content-Length: 5\r\nContent-Length: 4\r\n\r\n" + sent, false},
		{"Content-Length: 0x5\r\n\r\n" + sent, false},
		{"Content-Length:\r\n\r\n" + sent, false},
		{"Content-Length: 6\r\n\r\n" + sent, false},
		{"Content-Length : 5\r\n\r\n" + sent, false},
		{"Content-Length:\r\n 5\r\n\r\n" + sent, false},
		{"Content-Length: 5\nX: y\r\n\r\n" + sent, false},
		{"X: y\r\n Content-Length: 5\r\n\r\n" + sent, false},
		{"X: y\r\n\ttransfer-encoding: chunked\r\n\r\n" + chunks, false},
		{"Expect: everything\r\nContent-Length: 5\r\n\r\n" + sent, false},
		{"Transfer-Encoding: identity\r\n\r\n" + sent, false},
		{"Transfer-Encoding: gzip\r\n\r\n" + sent, false},
		{"Transfer-Encoding: gzip, chunked\r\n\r\n" + chunks, false},
		{"Transfer-Encoding: chunked, chunked\r\n\r\n" + chunks, false},
		{"Transfer-Encoding: chunked\r\nTransfer-Encoding: identity\r\n\r\n" + chunks, false},
		{"Transfer-Encoding:\r\n chunked\r\n\r\n" + chunks, false},
		{"Transfer-Encoding: chunked\r\n\r\n" + strings.ReplaceAll(chunks, "\r\n", "\n"), false},
		{"Transfer-Encoding: chunked\r\n\r\n" + strings.TrimSuffix(chunks, "0\r\n\r\n"), false},
		{"Transfer-Encoding: chunked\r\nContent-Length: 0\r\n\r\n" + chunks, false},
	}
	for _, route := range []struct{ line, fields string }{
		{"PUT /keys/a", ""},
		{"PUT http://n/keys/a", ""},
		{"PUT /v1/kv/default?key64=YQ", ""},     // net/http's
		{"PUT /keys/a", "Origin: http://n\r\n"}, // as well
	} {
		for _, f := range framings {
			for _, version := range []string{"HTTP/1.1", "HTTP/1.0", "HTTP/1.2"} {
				r := newRig(t)
				in := fmt.Sprintf("%s %s\r\nHost: n\r\n%s%s", route.line, version, route.fields, f.text)
				answers := talk(t, r.serve(t), []byte(in))
				var stored []string
				for _, req := range r.b.requests() {
					if req.Op == protocol.OpPut {
						stored = append(stored, string(req.Value))
					}
				}
				taken := f.taken && !(version == "HTTP/1.0" && strings.Contains(f.text, "Transfer-Encoding"))
				last := answers[len(answers)-1]
				switch {
				case taken && (len(stored) != 1 || stored[0] != sent):
					t.Errorf("%q: stored %q, answered %d", in, stored, last.StatusCode)
				case !taken && (len(stored) != 0 || last.StatusCode < http.StatusBadRequest):
					t.Errorf("%q: stored %q, answered %d", in, stored, last.StatusCode)
				}
			}
		}
	}
}
