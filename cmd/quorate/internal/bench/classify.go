package bench

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strings"

	"github.com/quoratedb/quorate/cmd/quorate/internal/rest"
	"github.com/quoratedb/quorate/internal/httpsent"
)

// verdict is what to do after one attempt.
type verdict uint8

const (
	final verdict = iota // success, siblings, or key not found
	retry                // send the same bytes, context and Idempotency-Key to another node
	fatal                // an error that a retry cannot fix
)

// classify decides how to handle a reply. It also returns the problem unless the verdict is final.
func classify(status int, header http.Header, body []byte, addr string, write bool) (verdict, *rest.Problem) {
	if status < 300 || rest.Siblings(status, header) {
		return final, nil
	}
	p := rest.DecodeProblem(status, header, body, addr)
	switch {
	case status == http.StatusNotFound && !write && p.Code == "key_not_found":
		return final, nil
	case p.Retryable, status >= http.StatusInternalServerError,
		status == http.StatusTooManyRequests, p.Code == "idempotency_in_flight":
		return retry, p
	}
	return fatal, p
}

// reasonOf maps a transport error to one of a fixed set of reasons for the report.
func reasonOf(err error) string {
	var timeout net.Error
	switch {
	case httpsent.NotSent(err):
		return "connect"
	case errors.Is(err, context.DeadlineExceeded), errors.As(err, &timeout) && timeout.Timeout():
		return "timeout"
	case strings.Contains(err.Error(), "reset"), strings.Contains(err.Error(), "broken pipe"):
		return "reset"
	case strings.Contains(err.Error(), "EOF"), strings.Contains(err.Error(), "closed"):
		return "closed"
	}
	return "other"
}
