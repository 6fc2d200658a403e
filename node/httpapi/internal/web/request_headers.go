package web

import (
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/quoratedb/quorate/node/gate/validate"
	"github.com/quoratedb/quorate/node/render"
)

// header is a request's header fields. name is in canonical form.
type header interface {
	Values(name string) []string
}

// netHeader adapts http.Header, skipping the canonicalisation in its Values method.
type netHeader http.Header

func (h netHeader) Values(name string) []string { return h[name] }

// Header returns the lines of a request header. name is one of this package's constants.
func (c *Call) Header(name string) []string { return c.header.Values(name) }

// HasHeader reports whether the request has a header, even an empty one.
func (c *Call) HasHeader(name string) bool { return len(c.header.Values(name)) > 0 }

// SingleHeader returns the value of a header that may appear only once. A repeated one is ambiguous, and is refused.
func (c *Call) SingleHeader(name string) (value string, given bool, fault *render.Fault) {
	lines := c.header.Values(name)
	switch len(lines) {
	case 0:
		return "", false, nil
	case 1:
		return lines[0], true, nil
	}
	return "", true, invalid("the header " + name + " appears more than once")
}

// IdempotencyKey returns the valid Idempotency-Key of a write, or "" if the request has none or is a read.
func (c *Call) IdempotencyKey() (string, *render.Fault) {
	if !c.write {
		return "", nil
	}
	key, given, fault := c.SingleHeader(HeaderIdempotencyKey)
	if fault != nil || !given {
		return "", fault
	}
	return key, validate.IdempotencyKey(key)
}

// Timeout returns the valid Quorate-Timeout, or 0 if the request has none.
func (c *Call) Timeout() (time.Duration, *render.Fault) {
	text, given, fault := c.SingleHeader(HeaderTimeout)
	if fault != nil || !given {
		return 0, fault
	}
	timeout, _ := time.ParseDuration(text) // it is 0 after an error, which is out of range
	return timeout, validate.Timeout(timeout)
}

// RingVersion returns the newest ring version that the client has seen, or 0 if it does not say.
func (c *Call) RingVersion() (uint64, *render.Fault) {
	text, given, fault := c.SingleHeader(HeaderRing)
	if fault != nil || !given {
		return 0, fault
	}
	version, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return 0, invalid(HeaderRing + " must be a ring version number")
	}
	return version, nil
}

// Accepts reports whether the Accept header explicitly lists a media type.
func (c *Call) Accepts(mediaType string) bool {
	for _, line := range c.Header(HeaderAccept) {
		for item := range strings.SplitSeq(line, ",") {
			name, _, _ := strings.Cut(item, ";")
			if strings.EqualFold(strings.TrimSpace(name), mediaType) {
				return true
			}
		}
	}
	return false
}

// isEncoded reports whether the body has a Content-Encoding, such as gzip.
func (c *Call) isEncoded() bool {
	lines := c.Header(HeaderContentEncoding)
	return len(lines) > 1 || len(lines) == 1 && lines[0] != "identity"
}
