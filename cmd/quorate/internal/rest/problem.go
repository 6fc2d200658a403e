// Package rest is the HTTP client used by the command line. It tries nodes in order, never follows
// redirects, and reports the outcome of failed writes.
package rest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
)

// Write outcomes, as named in error replies.
const (
	NotApplied = "not_applied"
	Applied    = "applied"
	Unknown    = "unknown"
)

// Problem is an error reply (application/problem+json, RFC 9457).
type Problem struct {
	Status       int     `json:"status"`
	Title        string  `json:"title,omitempty"`
	Detail       string  `json:"detail,omitempty"`
	Code         string  `json:"code"`
	Outcome      string  `json:"outcome,omitempty"`
	Retryable    bool    `json:"retryable"`
	RetryAfterMS int64   `json:"retry_after_ms,omitempty"`
	ETag         string  `json:"etag,omitempty"` // the current version, for precondition_failed
	Quorum       *Quorum `json:"quorum,omitempty"`
	Node         string  `json:"-"` // from Quorate-Served-By, or else the address that was called

	Header http.Header `json:"-"`
}

// Quorum describes how close a request came to a quorum. The numbers count stores.
type Quorum struct {
	N         int `json:"n"`
	Need      int `json:"need"`
	Acks      int `json:"acks"`
	Owners    int `json:"owners"`
	Fallbacks int `json:"fallbacks"`
	Failed    []struct {
		Node   string `json:"node"`
		Reason string `json:"reason"`
	} `json:"failed,omitempty"`
}

func (p *Problem) Error() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s (%d) from %s", p.Code, p.Status, p.Node)
	if text := p.Detail; text != "" {
		fmt.Fprintf(&b, ": %s", text)
	} else if p.Title != "" {
		fmt.Fprintf(&b, ": %s", p.Title)
	}
	if p.Outcome != "" {
		fmt.Fprintf(&b, " [outcome %s]", p.Outcome)
	}
	if p.ETag != "" {
		fmt.Fprintf(&b, " [the key holds %s]", p.ETag)
	}
	if q := p.Quorum; q != nil {
		fmt.Fprintf(&b, " [n=%d, need=%d, acks=%d, owners=%d, fallbacks=%d]", q.N, q.Need, q.Acks, q.Owners, q.Fallbacks)
		for _, f := range q.Failed {
			fmt.Fprintf(&b, " [%s: %s]", f.Node, f.Reason)
		}
	}
	return b.String()
}

// DecodeProblem parses an error reply. If the body is not a problem document, because it is truncated or
// comes from a proxy, the code is "http_" plus the status. The outcome is then unknown for statuses of 500
// and above. Such a 404 says nothing about a key or a bucket: proxies send it while they have no route to the
// node, so it is retryable.
func DecodeProblem(status int, header http.Header, body []byte, addr string) *Problem {
	p := &Problem{}
	if err := json.Unmarshal(body, p); err != nil || p.Code == "" {
		*p = Problem{Code: "http_" + fmt.Sprint(status), Title: http.StatusText(status)}
		if status >= http.StatusInternalServerError {
			p.Outcome, p.Retryable = Unknown, true
		}
		if status == http.StatusNotFound {
			p.Detail = "the answer is not a node's; check the address, and the routes of a proxy in front of it"
			p.Retryable = true
		}
	}
	p.Status, p.Node, p.Header = status, addr, header
	if by := header.Get("Quorate-Served-By"); by != "" {
		p.Node = by
	}
	return p
}
