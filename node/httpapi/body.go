package httpapi

import (
	"bytes"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"errors"
	"io"
	"strings"

	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

// smallBody is how much of a body is buffered uncharged. The rest is charged to the request budget as it
// arrives, so announcing a large length reserves no memory.
const smallBody = 4 << 10

// body reads the whole request body, up to limit bytes. A truncated or oversized body is a fault; an
// oversized Content-Length is refused without reading. The request is admitted only afterwards, so a slow
// upload holds no in-flight slot.
func (c *call) body(limit int) ([]byte, *render.Fault) {
	n := c.length
	if n > int64(limit) {
		return nil, render.TooLarge(n, limit)
	}
	b := []byte{}
	if n != 0 {
		var f *render.Fault
		if b, f = c.readBody(n, limit); f != nil {
			return nil, f
		}
	}
	c.moved += len(b)
	return b, c.admit()
}

// readBody reads n bytes, or until EOF if n is negative.
func (c *call) readBody(n int64, limit int) ([]byte, *render.Fault) {
	most := int(n)
	if n < 0 {
		most = limit + 1 // one extra byte detects an oversized body
	}
	c.setReadDeadline(most)
	b := make([]byte, 0, min(most, smallBody))
	for len(b) < most {
		if len(b) == cap(b) {
			var err error
			if b, err = c.growBody(b, most); err != nil {
				return nil, c.refuseBytes()
			}
		}
		got, err := c.src.Read(b[len(b):cap(b)])
		b = b[:len(b)+got]
		if c.held != nil {
			c.held.Moved(got)
		}
		switch {
		case err == nil || len(b) == most:
		case n < 0 && errors.Is(err, io.EOF):
			b = bytes.Clone(b) // drop spare capacity: the value may be long-lived
			most = len(b)
		case c.held != nil && !c.held.Complete():
			return nil, c.refuseBytes() // the account was evicted, which aborted the read
		default:
			return nil, bodyReadFault(n, err)
		}
	}
	if c.held != nil && !c.held.Complete() {
		return nil, c.refuseBytes()
	}
	c.clearReadDeadline()
	if len(b) > limit {
		return nil, render.TooLarge(-1, limit)
	}
	return b, nil
}

// growBody grows the body buffer b and charges the request budget.
func (c *call) growBody(b []byte, most int) ([]byte, error) {
	if c.held == nil {
		c.held = c.a.Requests.Open(c.stopReading)
	}
	return c.held.Extend(b, most)
}

// bodyReadFault returns the fault for a failed body read. Chunked bodies get the generic message, because chunk
// readers differ in how they report EOF inside a trailer.
func bodyReadFault(n int64, err error) *render.Fault {
	if n >= 0 && (errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF)) {
		return render.Refuse(protocol.InvalidArgument, "the body is shorter than its Content-Length; this attempt wrote nothing")
	}
	return render.Refuse(protocol.InvalidArgument, "the body could not be read completely; this attempt wrote nothing")
}

// checkDigest verifies the Content-Digest header (RFC 9530), if present. It must contain a sha-256 or
// sha-512 digest, and all such digests must match.
func checkDigest(h headers, body []byte) *render.Fault {
	lines := h.Values(hdrContentDigest)
	if len(lines) == 0 {
		return nil
	}
	known := false
	for member := range strings.SplitSeq(strings.Join(lines, ","), ",") {
		name, value, _ := strings.Cut(strings.TrimSpace(member), "=")
		var sum []byte
		switch name {
		case "sha-256":
			s := sha256.Sum256(body)
			sum = s[:]
		case "sha-512":
			s := sha512.Sum512(body)
			sum = s[:]
		default:
			continue
		}
		known = true
		want, ok := digestBytes(value)
		if !ok {
			return render.Refuse(protocol.InvalidArgument, "Content-Digest is not of the form sha-256=:<base64>:")
		}
		if !bytes.Equal(want, sum) {
			return render.Refuse(protocol.DigestMismatch, "the body's "+name+" does not match Content-Digest; this attempt wrote nothing")
		}
	}
	if !known {
		return render.Refuse(protocol.InvalidArgument, "Content-Digest has neither sha-256 nor sha-512")
	}
	return nil
}

func digestBytes(value string) ([]byte, bool) {
	text, ok := strings.CutPrefix(value, ":")
	text, end, ok2 := strings.Cut(text, ":")
	if !ok || !ok2 || end != "" && !strings.HasPrefix(end, ";") {
		return nil, false
	}
	b, err := base64.StdEncoding.DecodeString(text)
	return b, err == nil
}

// checkRepresentation refuses a body that would read back as something else.
func checkRepresentation(h headers) *render.Fault {
	if v := h.Values(hdrContentCoding); len(v) > 0 && !(len(v) == 1 && v[0] == "identity") {
		return render.Refuse(protocol.UnsupportedMedia, "Content-Encoding is not stored with a value; send the body without it")
	}
	if len(h.Values(hdrContentRange)) > 0 {
		return render.Refuse(protocol.InvalidArgument, "a PUT replaces the whole value; Content-Range is not supported")
	}
	return nil
}
