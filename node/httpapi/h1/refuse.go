package h1

import (
	"bytes"
	"net/http"
	"strconv"
	"strings"
)

// Write forwards net/http's response. If net/http refuses a request without calling the handler, Write
// sends Config.Refusal instead, so that all errors have the same format.
func (l *lent) Write(p []byte) (int, error) {
	if l.handled || l.c.s.cfg.Refusal == nil {
		return l.write(p)
	}
	if l.refused {
		return len(p), nil // drop the rest of the replaced response
	}
	status, reason, ok := refusalIn(p)
	if !ok {
		return l.write(p)
	}
	l.refused = true
	if _, err := l.write(l.c.s.cfg.Refusal(status, reason)); err != nil {
		return 0, err
	}
	return len(p), nil
}

// refusalIn reads the status line of a refusal.
func refusalIn(p []byte) (status int, reason string, ok bool) {
	line, _, _ := bytes.Cut(p, []byte("\r\n"))
	rest, ok := strings.CutPrefix(string(line), "HTTP/1.1 ")
	if !ok {
		return 0, "", false
	}
	code, reason, _ := strings.Cut(rest, " ")
	status, err := strconv.Atoi(code)
	return status, reason, err == nil && status >= http.StatusBadRequest
}

// refuse sends the error response for v. The connection must end afterwards.
func (c *conn) refuse(v verdict) {
	r := refusals[v]
	reason := http.StatusText(r.status) + r.reason
	if c.s.cfg.Refusal != nil {
		c.out = append(c.out, c.s.cfg.Refusal(r.status, reason)...)
	} else {
		text := strconv.Itoa(r.status) + " " + reason
		c.out = append(c.out, "HTTP/1.1 "+text+"\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n"+text...)
	}
	if c.flush() {
		c.linger()
	}
}
