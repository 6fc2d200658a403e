package web

import (
	"bytes"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"errors"
	"io"
	"strings"

	"github.com/quoratedb/quorate/node/gate/validate"
	"github.com/quoratedb/quorate/node/httpapi/h1"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

// SmallBody is how many bytes of a body are buffered without a charge. The rest is charged to the gate's memory as it
// arrives, so announcing a large length reserves nothing.
const SmallBody = h1.MaxLoopBody

// HasBody reports whether the request has a body that may be non-empty.
func (c *Call) HasBody() bool { return c.length != 0 }

// Body reads the whole body, of at most limit bytes, and then takes the call's in-flight slot. A Content-Length beyond
// the limit is refused without reading.
func (c *Call) Body(limit int) ([]byte, *render.Fault) {
	if c.length > int64(limit) {
		return nil, validate.ValueTooLarge(c.length, limit)
	}
	if c.length == 0 {
		return []byte{}, c.enter()
	}
	body, fault := c.readBody(limit)
	if fault != nil {
		return nil, fault
	}
	c.moved += len(body)
	return body, c.enter()
}

// Value is Body for the value of a PUT. It refuses a body that would read back as something else, and verifies its
// Content-Digest.
func (c *Call) Value(limit int) ([]byte, *render.Fault) {
	if c.isEncoded() {
		return nil, render.Refuse(protocol.UnsupportedMedia, "Content-Encoding is not stored with a value; send the body without it")
	}
	if c.HasHeader(HeaderContentRange) {
		return nil, invalid("a PUT replaces the whole value; Content-Range is not supported")
	}
	value, fault := c.Body(limit)
	if fault != nil {
		return nil, fault
	}
	c.served.In = len(value)
	return value, checkDigest(c.Header(HeaderContentDigest), value)
}

// readBody reads the announced length, or to the end of a chunked body.
func (c *Call) readBody(limit int) ([]byte, *render.Fault) {
	chunked := c.length < 0
	most := int(c.length)
	if chunked {
		most = limit + 1 // one more byte shows that the body is too large
	}
	c.link.allowReading(most)
	from := c.link.body()
	body := make([]byte, 0, min(most, SmallBody))
	var err error
	for len(body) < most && err == nil {
		if len(body) == cap(body) {
			body, err = c.growBody(body, most)
			if err != nil {
				return nil, c.bodyDoesNotFit()
			}
		}
		var n int
		n, err = from.Read(body[len(body):cap(body)])
		body = body[:len(body)+n]
		if c.bodyMemory != nil {
			c.bodyMemory.Moved(n)
		}
	}

	evicted := c.bodyMemory != nil && !c.bodyMemory.Complete()
	c.bodyRead = true
	switch {
	case evicted: // which may be why the read has failed
		return nil, c.bodyDoesNotFit()
	case len(body) == most:
	case chunked && errors.Is(err, io.EOF):
		body = bytes.Clone(body) // drops the spare capacity: the value may be long-lived
	default:
		return nil, unreadBody(chunked, err)
	}
	c.link.clearReadDeadline()
	if len(body) > limit {
		return nil, validate.ValueTooLarge(-1, limit)
	}
	return body, nil
}

// growBody returns a larger buffer with the same content, and charges the difference.
func (c *Call) growBody(body []byte, most int) ([]byte, error) {
	if c.bodyMemory == nil {
		c.bodyMemory = c.port.gate.Memory().Open(c.loseBody)
	}
	return c.bodyMemory.Extend(body, most)
}

// loseBody stops waiting for a client whose body has been evicted from the gate's memory.
func (c *Call) loseBody() {
	if c.bodyRead {
		c.link.stopWriting()
	} else {
		c.link.stopReading()
	}
}

func (c *Call) bodyDoesNotFit() *render.Fault {
	return c.port.Shed("the memory limit for request bodies has been reached; this attempt wrote nothing")
}

// unreadBody returns the fault for a failed read. Chunked bodies get the general message, because chunk readers differ
// in how they report the end of input inside a trailer.
func unreadBody(chunked bool, err error) *render.Fault {
	endedEarly := errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF)
	if endedEarly && !chunked {
		return invalid("the body is shorter than its Content-Length; this attempt wrote nothing")
	}
	return invalid("the body could not be read completely; this attempt wrote nothing")
}

// checkDigest verifies the lines of a Content-Digest header (RFC 9530), if there are any. They must have a sha-256 or
// sha-512 digest, and all such digests must match.
func checkDigest(lines []string, body []byte) *render.Fault {
	if len(lines) == 0 {
		return nil
	}
	verified := false
	for member := range strings.SplitSeq(strings.Join(lines, ","), ",") {
		algorithm, value, _ := strings.Cut(strings.TrimSpace(member), "=")
		got := digest(algorithm, body)
		if got == nil {
			continue
		}
		want, ok := parseDigest(value)
		if !ok {
			return invalid("Content-Digest is not of the form sha-256=:<base64>:")
		}
		if !bytes.Equal(got, want) {
			return render.Refuse(protocol.DigestMismatch,
				"the body's "+algorithm+" does not match Content-Digest; this attempt wrote nothing")
		}
		verified = true
	}
	if !verified {
		return invalid("Content-Digest has neither sha-256 nor sha-512")
	}
	return nil
}

// digest returns nil for an unknown algorithm.
func digest(algorithm string, body []byte) []byte {
	switch algorithm {
	case "sha-256":
		sum := sha256.Sum256(body)
		return sum[:]
	case "sha-512":
		sum := sha512.Sum512(body)
		return sum[:]
	}
	return nil
}

// parseDigest reads ":BASE64:", which parameters may follow.
func parseDigest(value string) ([]byte, bool) {
	text, opened := strings.CutPrefix(value, ":")
	text, rest, closed := strings.Cut(text, ":")
	onlyParameters := rest == "" || strings.HasPrefix(rest, ";")
	if !opened || !closed || !onlyParameters {
		return nil, false
	}
	sum, err := base64.StdEncoding.DecodeString(text)
	return sum, err == nil
}
