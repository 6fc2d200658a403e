package main

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/cmd/quorate/internal/conf"
)

// Exit codes are part of the public interface.
const (
	exitOK          = 0
	exitOther       = 1
	exitUsage       = 2
	exitNotFound    = 3
	exitConflict    = 4
	exitUnavailable = 5 // nothing was applied
	exitUnknown     = 6 // a write may or may not have happened
	exitAuth        = 7
)

const exitHelp = `Exit codes: 0 ok, 1 other error, 2 usage error or invalid request, 3 not found,
4 precondition failed or conflict, 5 unavailable (not applied by this run),
6 outcome unknown, 7 authentication failed.`

// usageError reports an invalid command line.
type usageError struct{ err error }

func (e *usageError) Error() string { return e.err.Error() }
func (e *usageError) Unwrap() error { return e.err }

func usagef(format string, args ...any) error { return &usageError{fmt.Errorf(format, args...)} }

// reported wraps an error that the command has already printed.
type reported struct{ err error }

func (e *reported) Error() string { return e.err.Error() }
func (e *reported) Unwrap() error { return e.err }

// coded attaches an exit code to an error.
type coded struct {
	code int
	err  error
}

func (e *coded) Error() string { return e.err.Error() }
func (e *coded) Unwrap() error { return e.err }

// exitCode maps an error to an exit code.
func exitCode(err error) int {
	var usage *usageError
	var config *conf.Error
	var own *coded
	var failed *client.Error
	switch {
	case err == nil:
		return exitOK
	case errors.As(err, &own):
		return own.code
	case errors.As(err, &usage), errors.As(err, &config):
		return exitUsage
	case errors.As(err, &failed):
		return exitOfCall(failed)
	}
	return exitOther
}

// exitOfCall returns the exit code of a failed call. An unknown outcome takes precedence over the cause.
func exitOfCall(e *client.Error) int {
	// A proxy that has no route to a node answers 404, which must not pass for an absent key.
	proxyFailed := e.NoDocument && (e.Retryable || e.Status == http.StatusNotFound)
	nodeIsAway := e.Is(client.ErrNoResponse) || proxyFailed
	switch {
	case e.Outcome == client.Unknown:
		return exitUnknown
	case nodeIsAway:
		return exitUnavailable
	case e.Status == 0: // something answered, but not in the API's terms
		return exitOther
	}
	switch e.Status {
	case http.StatusUnauthorized, http.StatusForbidden:
		return exitAuth
	case http.StatusNotFound:
		return exitNotFound
	case http.StatusConflict, http.StatusPreconditionFailed:
		return exitConflict
	case http.StatusTooManyRequests, http.StatusServiceUnavailable, http.StatusGatewayTimeout, http.StatusInsufficientStorage:
		return exitUnavailable
	}
	if e.Status < http.StatusInternalServerError {
		return exitUsage
	}
	return exitOther
}
