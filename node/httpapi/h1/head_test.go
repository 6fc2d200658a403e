package h1

import (
	"bufio"
	"bytes"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/node/gate"
)

var testNames = newNames([]string{"X-One", "X-Two", "Content-Type"})

// parseText is what a connection does with a head; text is the head in its plain form.
func parseText(in string) (h head, text []byte, v verdict) {
	size, _ := endOfHead([]byte(in), 0)
	text = []byte(in[:size])
	v = h.parse(text, testNames)
	if v == malformed {
		text, v = h.parseLoose(text, testNames)
	}
	return h, text, v
}

func TestParseHead(t *testing.T) {
	const host = "Host: n\r\n"
	for _, c := range []struct {
		in   string
		want verdict
	}{
		{"GET / HTTP/1.1\r\n" + host + "\r\n", plain},
		{"GET / HTTP/1.1\n" + "Host: n\n\n", plain},
		{"GET / HTTP/1.0\r\n" + host + "\r\n", plain},
		{"GET / HTTP/1.0\r\n\r\n", plain},
		{"GET / HTTP/1.1\r\n" + host + "Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: AA\r\n\r\n", plain},
		{"GET /?%g0 HTTP/1.1\r\n" + host + "\r\n", plain},
		{"PUT / HTTP/1.1\r\n" + host + "Transfer-Encoding: Chunked\r\n\r\n", plain},

		{"BREW /pot?x HTTP/1.1\r\n" + host + "\r\n", unusual},
		{"GET / HTTP/1.1\r\n\r\n", unusual},                                                       // no host
		{"GET / HTTP/1.2\r\n" + host + "\r\n", unusual},                                           // version
		{"GET / HTTP/1.1\r\n" + host + host + "\r\n", unusual},                                    // two hosts
		{"GET / HTTP/1.1\r\n" + host + "X-One: 1\r\nx-one: 1\r\n\r\n", unusual},                   // twice
		{"GET / HTTP/1.1\r\n" + host + "Content-Length: 1\r\nContent-Length: 1\r\n\r\n", unusual}, // twice, and the same
		{"GET / HTTP/1.1\r\n" + host + "Expect: soon\r\n\r\n", unusual},
		{"GET /%g0 HTTP/1.1\r\n" + host + "\r\n", unusual},
		{"GET /%0 HTTP/1.1\r\n" + host + "\r\n", unusual},
		{"GET http://n/ HTTP/1.1\r\n" + host + "\r\n", unusual},
		{"GET * HTTP/1.1\r\n" + host + "\r\n", unusual},
		{"GARBAGE\r\n\r\n", unusual},

		{"GET / HTTP/1.1\r\n" + host + "X : a\r\n\r\n", malformed},   // space before the colon
		{"GET / HTTP/1.1\r\n" + host + "X: a\rb\r\n\r\n", malformed}, // bare CR
		{"GET / HTTP/1.1\r\n" + host + "X: \x00\r\n\r\n", malformed}, // control character
		{"GET / HTTP/1.1\r\n" + host + "X\r\n\r\n", malformed},

		{"PUT / HTTP/1.1\r\n" + host + "Content-Length: 1\r\nContent-Length: 2\r\n\r\n", badLength},
		{"PUT / HTTP/1.1\r\n" + host + "Content-Length: 0x1\r\n\r\n", badLength},
		{"PUT / HTTP/1.1\r\n" + host + "Content-Length: +1\r\n\r\n", badLength},
		{"PUT / HTTP/1.1\r\n" + host + "Content-Length: 1, 1\r\n\r\n", badLength},
		{"PUT / HTTP/1.1\r\n" + host + "Content-Length:\r\n\r\n", badLength},
		{"PUT / HTTP/1.1\r\n" + host + "Content-Length: 99999999999999999999\r\n\r\n", badLength},
		{"PUT / HTTP/1.1\r\n" + host + "Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked\r\n\r\n", unknownCoding},
		{"PUT / HTTP/1.1\r\n" + host + "Transfer-Encoding: gzip, chunked\r\n\r\n", unknownCoding},
		{"PUT / HTTP/1.1\r\n" + host + "Transfer-Encoding: identity\r\n\r\n", unknownCoding},
		{"PUT / HTTP/1.1\r\n" + host + "Transfer-Encoding:\r\n\r\n", unknownCoding},
		{"PUT / HTTP/1.0\r\n" + host + "Transfer-Encoding: chunked\r\n\r\n", oldCoding},
		{"PUT / HTTP/1.0\r\n" + host + "\r\n", noLength},
		{"GET / HTTP/1.1\r\n" + host + "Transfer-Encoding: chunked\r\nContent-Length: 1\r\n\r\n", lengthAndCoding},
		{"GET / HTTP/1.1\r\n" + host + "Content-Length: 1\r\nTransfer-Encoding: identity\r\n\r\n", lengthAndCoding},

		// Line endings that a proxy may interpret differently.
		{"GET / HTTP/1.1\r\n" + host + "X: a\r\n b\r\n\r\n", plain},
		{"GET / HTTP/1.1\r\n" + host + "X: a\nY: b\r\n\r\n", plain},
		{"PUT / HTTP/1.1\r\n" + host + "X: a\nContent-Length: 3\r\n\r\n", unevenLines},
		{"PUT / HTTP/1.1\nContent-Length: 3\r\n" + host + "\r\n", unevenLines},
		{"PUT / HTTP/1.1\r\n" + host + "X: a\r\n b\r\nContent-Length: 3\r\n\r\n", unevenLines},
		{"PUT / HTTP/1.1\r\n" + host + "Content-Length: 1\r\n 0\r\n\r\n", badLength},
		{"PUT / HTTP/1.1\r\n" + host + "Transfer-Encoding:\r\n chunked\r\n\r\n", unevenLines},
		{"PUT / HTTP/1.1\nHost: n\nContent-Length: 3\n\n", plain},
	} {
		if _, _, v := parseText(c.in); v != c.want {
			t.Errorf("%q: verdict %d, want %d", c.in, v, c.want)
		}
	}
}

// A length and a coding together are refused whatever else the head is.
func TestLengthAndCodingInAllForms(t *testing.T) {
	for _, line := range []string{"GET / HTTP/1.1", "PUT /fast HTTP/1.1", "OPTIONS * HTTP/1.1",
		"PUT http://n/fast HTTP/1.1", "PUT /fast HTTP/1.0", "PUT /%zz HTTP/1.1", "CONNECT n:1 HTTP/1.1",
		"PRI * HTTP/2.0", "put /fast HTTP/1.1", "PUT /fast HTTP/1.2"} {
		for _, extra := range []string{"", "Host: m\n", "Connection: keep-alive\n", "Expect: 100-continue\n",
			"Expect: soon\n", "X: a\n b\n", "Content-Length: 3\n", "Transfer-Encoding: gzip\n"} {
			for _, end := range []string{"\r\n", "\n"} {
				in := strings.ReplaceAll(line+"\nHost: n\n"+extra+"Content-Length: 3\nTransfer-Encoding: chunked\n\n", "\n", end)
				if _, _, v := parseText(in); v <= unusual || refusals[v].status != http.StatusBadRequest {
					t.Errorf("%q: got verdict %d, want a refusal with 400", in, v)
				}
			}
		}
	}
}

func TestChunkLength(t *testing.T) {
	for in, want := range map[string]int64{
		"0":            0,
		"a":            10,
		"FF":           255,
		"0010;x=\"y\"": 16,
		"":             -1,
		" 1":           -1,
		"1 ":           -1,
		"+1":           -1,
		"0x1":          -1,
		"123456789":    -1,
		";":            -1,
	} {
		n, ok := chunkLength([]byte(in))
		if !ok {
			n = -1
		}
		if n != want {
			t.Errorf("%q: %d, want %d", in, n, want)
		}
	}
}

// net/http agrees on where every lent request ends, and reads every plain head the same way.
func FuzzHead(f *testing.F) {
	f.Add([]byte("PUT /a%20b?c=d HTTP/1.1\r\nHost: n\r\nx-one:  1 \r\nContent-Length: 5\r\nConnection: close\r\n\r\nhello"))
	f.Add([]byte("GET / HTTP/1.1\r\nHost: [::1]:80\r\nExpect: 100-continue\r\nTransfer-Encoding: chunked\r\n\r\n"))
	f.Add([]byte("GET / HTTP/1.1\r\nHost: n\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n"))
	f.Add([]byte("PUT / HTTP/1.0\r\nContent-Length: 1\r\nConnection: a, Keep-Alive\r\n\r\nx"))
	f.Add([]byte("POST http://n/ HTTP/1.1\nHost: n\nX-Two: 1\n 2\nContent-Length: 1\n\nx"))
	f.Fuzz(func(t *testing.T, in []byte) {
		if size, _ := endOfHead(in, 0); size == 0 || !isToken[in[0]] {
			return
		}
		h, text, v := parseText(string(in))
		if v > unusual {
			return
		}
		req, err := http.ReadRequest(bufio.NewReader(bytes.NewReader(in)))
		if err != nil {
			if v == plain {
				t.Fatalf("%q: net/http does not take it: %v", in, err)
			}
			return
		}
		if req.ProtoMajor != 1 {
			return // the server refuses it
		}
		length := h.length
		if h.chunked {
			length = -1
		}
		if req.ContentLength != length || req.Close && !h.close {
			t.Errorf("%q: length %d, close %v; %+v", in, req.ContentLength, req.Close, h)
		}
		if v == unusual {
			return
		}
		path, query := string(text[h.path.from:h.path.to]), string(text[h.query.from:h.query.to])
		if req.RequestURI != path && req.RequestURI != path+"?"+query || req.URL.RawQuery != query {
			t.Errorf("%q: path %q, query %q", in, path, query)
		}
		if req.Method != methodNames[h.method] || req.Host != string(text[h.host.from:h.host.to]) {
			t.Errorf("%q: method %d, host %v", in, h.method, h.host)
		}
		if (req.Header.Get("Expect") != "") != h.expects || req.ProtoAtLeast(1, 1) == h.old {
			t.Errorf("%q: unexpected head %+v", in, h)
		}
		for i, name := range testNames.wanted {
			got := req.Header[name]
			if given := h.seen&(1<<i) != 0; given != (len(got) == 1) ||
				given &&
					strings.Join(strings.Fields(got[0]),
						" ") != strings.Join(strings.Fields(string(text[h.known[i].from:h.known[i].to])), " ") {
				t.Errorf("%q: the parser and net/http disagree on %s; net/http has %q", in, name, got)
			}
		}
	})
}

// net/http decodes every body that this decoder accepts to the same bytes.
func FuzzChunked(f *testing.F) {
	f.Add([]byte("5\r\nhello\r\n0\r\n\r\n"))
	f.Add([]byte("003;a=b\r\nabc\r\n1\r\nd\r\n0\r\nT: v\r\n\r\nGET"))
	f.Fuzz(func(t *testing.T, in []byte) {
		const start = "PUT / HTTP/1.1\r\nHost: n\r\nTransfer-Encoding: chunked\r\n\r\n"
		c := &conn{s: &server{gate: gate.New(gate.Config{}), names: newNames(nil)}, buf: bytes.Clone(in), w: len(in)}
		c.s.now.Store(newMoment(0, time.Now()))
		c.nc = eof{}
		c.x.c = c
		c.x.head.parse([]byte(start), c.s.names)
		c.x.begin([]byte(start))
		got, err := io.ReadAll(&c.x)
		if err != nil {
			return
		}
		req, err := http.ReadRequest(bufio.NewReader(io.MultiReader(strings.NewReader(start), bytes.NewReader(in))))
		if err != nil {
			t.Fatal(err)
		}
		if want, err := io.ReadAll(req.Body); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%q: %q, by net/http %q, %v", in, got, want, err)
		}
	})
}
