package client

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http/httputil"
	"strconv"
	"time"

	"github.com/quoratedb/quorate/protocol"
)

const (
	// headMax bounds the response headers. A context with 1,024 actors takes 24 KiB.
	headMax = 64 << 10
	// bodyMax bounds a body: the largest object, 8 MiB, as base64 in JSON.
	bodyMax = 12 << 20
)

// errBadAnswer marks a response that a quorate node would not send.
var errBadAnswer = errors.New("not a valid quorate response")

func badAnswer(format string, args ...any) error {
	return fmt.Errorf("%w: %s", errBadAnswer, fmt.Sprintf(format, args...))
}

// answerHead holds the header state that only the parser needs.
type answerHead struct {
	length  int64 // -1 if absent
	chunked bool
	close   bool
	retryMS int64 // Retry-After
	left    int   // header bytes still allowed
}

// receive reads the response to q. begun reports whether any of it arrived, and keep whether the
// connection is reusable.
func (c *httpConn) receive(q *protocol.Request, p *response) (begun, keep bool, err error) {
	h := answerHead{length: -1, left: headMax}
	for {
		var minor byte
		p.Status, minor, err = c.readStatus(&h)
		if err != nil {
			return c.br.Buffered() > 0 || errors.Is(err, errBadAnswer), false, err
		}
		h.close = minor == '0'
		if err = c.readHeaders(&h, p); err != nil {
			return true, false, err
		}
		if p.Status >= 200 {
			break
		}
	}
	body, ended, err := c.readBody(&h, q, p.Status)
	if err != nil {
		return true, false, err
	}
	if err := p.finish(q, &h, body); err != nil {
		return true, false, err
	}
	return true, ended && !h.close, nil
}

// readLine returns the next line without its terminator. It is valid until the next read.
func (c *httpConn) readLine(h *answerHead) ([]byte, error) {
	line, err := c.br.ReadSlice('\n')
	if errors.Is(err, bufio.ErrBufferFull) {
		c.line = c.line[:0]
		for errors.Is(err, bufio.ErrBufferFull) && len(c.line) <= h.left {
			c.line = append(c.line, line...)
			line, err = c.br.ReadSlice('\n')
		}
		c.line = append(c.line, line...)
		line = c.line
	}
	h.left -= len(line)
	if h.left < 0 {
		return nil, badAnswer("headers exceed %d bytes", headMax)
	}
	if err != nil {
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		return nil, err
	}
	line = line[:len(line)-1]
	return bytes.TrimSuffix(line, []byte{'\r'}), nil
}

// readStatus reads "HTTP/1.1 204 No Content".
func (c *httpConn) readStatus(h *answerHead) (status uint16, minor byte, err error) {
	line, err := c.readLine(h)
	if err != nil {
		return 0, 0, err
	}
	if len(line) < 12 || string(line[:7]) != "HTTP/1." || line[8] != ' ' {
		return 0, 0, badAnswer("missing status line")
	}
	for _, d := range line[9:12] {
		if d < '0' || d > '9' {
			return 0, 0, badAnswer("status is not a number")
		}
		status = 10*status + uint16(d-'0')
	}
	if status < 100 {
		return 0, 0, badAnswer("unexpected status %d", status)
	}
	return status, line[7], nil
}

func (c *httpConn) readHeaders(h *answerHead, p *response) error {
	for {
		line, err := c.readLine(h)
		if err != nil {
			return err
		}
		if len(line) == 0 {
			return nil
		}
		at := bytes.IndexByte(line, ':')
		if at <= 0 {
			return badAnswer("header line without a colon")
		}
		if err := c.header(h, p, line[:at], bytes.Trim(line[at+1:], " \t")); err != nil {
			return err
		}
	}
}

// header parses one header. The switch is cheap because most names differ in length.
func (c *httpConn) header(h *answerHead, p *response, name, v []byte) error {
	switch {
	case is(name, "content-length"):
		n, ok := parseUint(v)
		tooLong := n > 1<<40 || n > bodyMax && p.Status != 200 // a HEAD may announce a value that no body holds
		contradicts := h.length >= 0 && h.length != int64(n)
		if !ok || tooLong || contradicts {
			return badAnswer("Content-Length is invalid or above %d bytes", bodyMax)
		}
		h.length = int64(n)
	case is(name, "content-type"):
		if c.contentType != string(v) {
			c.contentType = string(v)
		}
		p.ContentType = c.contentType
	case is(name, "etag"):
		p.etag = ETag(v)
	case is(name, "quorate-context"):
		p.Context = string(v)
	case is(name, "quorate-receipt"):
		p.Receipt = protocol.ParseReceipt(v)
	case is(name, "quorate-served-by"):
		if c.servedBy != string(v) {
			c.servedBy = string(v)
		}
		p.ServedBy = c.servedBy
	case is(name, "quorate-ring"):
		p.RingVersion, _ = parseUint(v)
	case is(name, "quorate-epoch"):
		p.Epoch, _ = parseUint(v)
	case is(name, "quorate-partition"):
		n, ok := parseUint(v)
		p.Partition, p.HasPlace = uint32(n), ok
	case is(name, "quorate-consistency"):
		p.Strong.Level, _ = protocol.ParseLevel(string(v))
	case is(name, "quorate-stale"):
		p.Strong.Stale = true
		_, n, _ := bytes.Cut(v, []byte("applied="))
		p.Strong.Applied, _ = parseUint(n)
	case is(name, "quorate-ttl"):
		p.Strong.TTL, _ = time.ParseDuration(string(v))
	case is(name, "quorate-hot"):
		p.Strong.Hot = true
	case is(name, "quorate-siblings"):
		n, _ := parseUint(v)
		p.Siblings = uint32(min(n, 1<<16))
	case is(name, "quorate-request-id"):
		if p.Status >= 400 {
			p.requestID = string(v)
		}
	case is(name, "transfer-encoding"):
		if !is(v, "chunked") {
			return badAnswer("unsupported transfer encoding")
		}
		h.chunked = true
	case is(name, "connection"):
		h.close = h.close || hasToken(v, "close")
	case is(name, "retry-after"):
		if n, ok := parseUint(v); ok {
			h.retryMS = int64(min(n, 3600)) * 1000
		}
	}
	return nil
}

// readBody reads the response body. ended reports whether the reader is now at the start of the next
// response.
func (c *httpConn) readBody(h *answerHead, q *protocol.Request, status uint16) (body []byte, ended bool, err error) {
	switch {
	case q.Op == protocol.OpHead || status == 204 || status == 304:
		return nil, true, nil
	case h.chunked:
		// Only proxies send chunks on this path. The connection is not reused, so the trailer can stay
		// unread.
		body, err = readAll(httputil.NewChunkedReader(c.br))
	case h.length < 0:
		body, err = readAll(c.br)
	case h.length > bodyMax:
		err = badAnswer("body of %d bytes exceeds %d", h.length, bodyMax)
	default:
		body = make([]byte, h.length)
		_, err = io.ReadFull(c.br, body)
		ended = true
	}
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return body, ended, err
}

func readAll(r io.Reader) ([]byte, error) {
	body, err := io.ReadAll(io.LimitReader(r, bodyMax+1))
	if err == nil && len(body) > bodyMax {
		err = badAnswer("body exceeds %d bytes", bodyMax)
	}
	return body, err
}

// finish sets the fields that depend on the status and body.
func (p *response) finish(q *protocol.Request, h *answerHead, body []byte) error {
	switch {
	case p.Status == 200 && q.Op == protocol.OpHead:
		p.Size = uint64(h.length) // Value.Size is -1 if a proxy has removed the length
	case p.Status == 200 && usesCounterRoute(q.Op):
		return p.parseCounter(body)
	case p.Status == 200 && !q.Op.Writes():
		p.Value, p.Size = body, uint64(len(body))
	case p.Status == 409 && p.Siblings > 1 && !q.Op.Writes():
		if q.Op == protocol.OpHead {
			return nil
		}
		return p.parseSiblings(body)
	case p.Status == 200 || p.Status == 201 || p.Status == 204 || p.Status == 304:
	case p.Status < 400:
		return badAnswer("unexpected status %d", p.Status)
	default:
		p.fault = parseProblem(int(p.Status), body)
		if p.fault.ETag == "" && p.Status == 412 {
			p.fault.ETag = p.etag
		}
		if q.Op == protocol.OpHead && p.Status == 404 && p.ServedBy != "" {
			p.fault.Code = protocol.BucketNotFound.String()
			if p.HasPlace {
				p.fault.Code = protocol.KeyNotFound.String() // the request reached a partition, so the bucket exists
			}
		}
		if p.fault.RetryAfter == 0 {
			p.fault.RetryAfter = msDuration(h.retryMS)
		}
	}
	return nil
}

// is reports whether the ASCII text b equals lower, ignoring case.
func is(b []byte, lower string) bool {
	if len(b) != len(lower) {
		return false
	}
	for i := range len(lower) {
		if b[i]|0x20 != lower[i] && b[i] != lower[i] {
			return false
		}
	}
	return true
}

func hasToken(list []byte, token string) bool {
	for item := range bytes.SplitSeq(list, []byte{','}) {
		if is(bytes.TrimSpace(item), token) {
			return true
		}
	}
	return false
}

func parseUint(b []byte) (n uint64, ok bool) {
	if len(b) == 0 || len(b) > 20 {
		return 0, false
	}
	if len(b) > 18 {
		n, err := strconv.ParseUint(string(b), 10, 64)
		return n, err == nil
	}
	for _, d := range b {
		if d < '0' || d > '9' {
			return 0, false
		}
		n = 10*n + uint64(d-'0')
	}
	return n, true
}
