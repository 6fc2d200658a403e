package client

import (
	"encoding/base64"
	"net"
	"strconv"

	"github.com/quoratedb/quorate/protocol"
)

func (c *httpConn) send(to *target, q *protocol.Request) error {
	c.out = appendRequest(c.out[:0], to, q)
	if c.bearer != "" { // before the empty line
		c.out = append(c.out[:len(c.out)-2], "Authorization: Bearer "...)
		c.out = append(append(c.out, c.bearer...), "\r\n\r\n"...)
	}
	if q.Op == protocol.OpIncrement {
		c.out = appendIncrement(c.out, q)
	}
	if q.Op == protocol.OpPut && len(q.Value) > inlineValue {
		both := net.Buffers{c.out, q.Value}
		_, err := both.WriteTo(c.Conn)
		return err
	}
	if q.Op == protocol.OpPut {
		c.out = append(c.out, q.Value...)
	}
	_, err := c.Write(c.out)
	return err
}

// appendRequest appends the request line and headers of q.
func appendRequest(b []byte, to *target, q *protocol.Request) []byte {
	switch q.Op {
	case protocol.OpHead:
		b = append(b, "HEAD "...)
	case protocol.OpPut:
		b = append(b, "PUT "...)
	case protocol.OpIncrement, protocol.OpExpire:
		b = append(b, "POST "...)
	case protocol.OpDelete:
		b = append(b, "DELETE "...)
	default:
		b = append(b, "GET "...)
	}
	b = appendTarget(b, q)
	b = append(b, " HTTP/1.1\r\nHost: "...)
	b = append(b, to.host...)
	b = append(b, "\r\nQuorate-Timeout: "...)
	b = strconv.AppendInt(b, max(1, q.Timeout.Milliseconds()), 10)
	b = append(b, "ms\r\n"...)
	b = header(b, "Quorate-Context", q.ContextToken)
	b = header(b, "Quorate-Read-After", q.AfterToken)
	b = header(b, "If-Match", q.IfMatch)
	b = header(b, "If-None-Match", q.IfNoneMatch)
	b = header(b, "Idempotency-Key", q.IdempotencyKey)
	if q.RingVersion != 0 {
		b = append(b, "Quorate-Ring: "...)
		b = append(strconv.AppendUint(b, q.RingVersion, 10), '\r', '\n')
	}
	if q.OwnerOnly {
		b = append(b, "Quorate-Route: owner\r\n"...)
	}
	if q.Op == protocol.OpPut {
		b = header(b, "Content-Type", q.ContentType)
		b = append(b, "Content-Length: "...)
		b = append(strconv.AppendInt(b, int64(len(q.Value)), 10), '\r', '\n')
	}
	if q.Op == protocol.OpExpire {
		b = append(b, "Content-Length: 0\r\n"...)
	}
	if q.Op == protocol.OpIncrement {
		b = header(b, "Content-Type", "application/json")
		b = append(b, "Content-Length: "...)
		var body [64]byte
		b = append(strconv.AppendInt(b, int64(len(appendIncrement(body[:0], q))), 10), '\r', '\n')
	}
	return append(b, '\r', '\n')
}

// header appends a header unless value is empty. call.check has validated the value.
func header(b []byte, name, value string) []byte {
	if value == "" {
		return b
	}
	b = append(b, name...)
	b = append(b, ": "...)
	b = append(b, value...)
	return append(b, '\r', '\n')
}

// appendTarget appends the path and query.
func appendTarget(b []byte, q *protocol.Request) []byte {
	switch {
	case usesCounterRoute(q.Op):
		b = append(b, "/v1/counter/"...)
	case q.Op == protocol.OpExpire:
		b = append(b, "/v1/expire/"...)
	default:
		b = append(b, "/v1/kv/"...)
	}
	b = appendEscaped(b, q.Bucket)
	if string(q.Key) == "." || string(q.Key) == ".." {
		// Proxies remove dot segments from a path even if they are escaped.
		b = append(b, "?key64="...)
		b = base64.RawURLEncoding.AppendEncode(b, q.Key)
		return appendQuery(b, '&', q)
	}
	b = append(b, '/')
	return appendQuery(appendEscaped(b, q.Key), '?', q)
}

// appendQuery appends the query parameters, starting with the separator sep.
func appendQuery(b []byte, sep byte, q *protocol.Request) []byte {
	number := func(name string, v protocol.Count) {
		if v != 0 {
			b = append(append(b, sep), name...)
			b = strconv.AppendInt(b, int64(v), 10)
			sep = '&'
		}
	}
	text := func(name, v string) {
		b = appendEscaped(append(append(b, sep), name...), v)
		sep = '&'
	}
	if q.Op.Writes() {
		number("w=", q.W)
		number("pw=", q.PW)
	} else {
		number("r=", q.R)
	}
	if q.Consistency != "" {
		text("consistency=", q.Consistency)
	}
	switch q.Sloppy {
	case protocol.Yes:
		text("sloppy=", "true")
	case protocol.No:
		text("sloppy=", "false")
	}
	if q.Newest {
		text("resolve=", "newest")
	}
	if q.TTL == keepTTL {
		text("ttl=", "keep")
	} else if q.TTL != 0 {
		b = append(append(b, sep), "ttl="...)
		b = append(strconv.AppendInt(b, int64(q.TTL), 10), "ns"...)
	}
	return b
}

const upperHex = "0123456789ABCDEF"

// appendEscaped percent-encodes all but RFC 3986's unreserved characters. It encodes slashes so that
// proxies see a single path segment.
func appendEscaped[T string | []byte](b []byte, s T) []byte {
	for i := range len(s) {
		c := s[i]
		if unreserved[c] {
			b = append(b, c)
		} else {
			b = append(b, '%', upperHex[c>>4], upperHex[c&15])
		}
	}
	return b
}

var unreserved = func() (t [256]bool) {
	for _, c := range "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~" {
		t[c] = true
	}
	return t
}()
