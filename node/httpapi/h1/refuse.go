package h1

import (
	"bytes"
	"net/http"
	"strconv"
	"strings"
)

// Write passes on what the other server answers, unless it refuses a request that its
// handler never saw: Config.Refusal says that in the words of the handler's answers.
func (l *lent) Write(p []byte) (int, error) {
	if l.handled || l.c.s.cfg.Refusal == nil {
		return l.write(p)
	}
	if l.refused {
		return len(p), nil // the rest of what was said in other words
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

// refuse answers a head that nobody is to serve, and ends the connection.
func (c *conn) refuse(v verdict) bool {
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
	return false
}
