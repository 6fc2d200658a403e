package client

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quoratedb/quorate/protocol"
)

// Outcome says whether a write took effect. Unlike a protocol.Outcome, it covers all attempts of a call.
type Outcome uint8

// The possible outcomes.
const (
	// OutcomeNone is that of a read.
	OutcomeNone = Outcome(protocol.OutcomeNone)
	// NotApplied means that no attempt of this call had an effect. An earlier call with the same IdempotencyKey may have.
	NotApplied = Outcome(protocol.NotApplied)
	// Applied means that the write took effect.
	Applied = Outcome(protocol.Applied)
	// Unknown means that the write may have taken effect, or may do so later.
	Unknown = Outcome(protocol.Unknown)
)

func (o Outcome) String() string { return cmp.Or(protocol.Outcome(o).String(), "none") }

// Sentinel errors for errors.Is. Each matches one error code or a family of codes.
var (
	// ErrNotFound means that the key has no value. A write that carries the Context of the *Error does not
	// replace anything written since the read.
	ErrNotFound = errors.New("key not found")
	// ErrSiblings means that the key has several concurrent values. The error is a *SiblingsError.
	ErrSiblings = errors.New("key has siblings")
	// ErrBucketNotFound means that the bucket does not exist.
	ErrBucketNotFound = errors.New("bucket not found")
	// ErrNotModified means that the value still has the ETag passed to IfNoneMatch.
	ErrNotModified = errors.New("value not modified")
	// ErrInvalid means that the request can never succeed (400, 405, 413, 414, 415, 422).
	ErrInvalid = errors.New("invalid request")
	// ErrUnauthenticated means that the token or certificate is missing, unknown, revoked or expired (401).
	ErrUnauthenticated = errors.New("credentials missing or not valid")
	// ErrPermissionDenied means that no rule of the token allows the request (403).
	ErrPermissionDenied = errors.New("permission denied")
	// ErrPreconditionFailed means that IfMatch or IfAbsent did not hold (412). The *Error carries the
	// current ETag and also matches ErrConflict.
	ErrPreconditionFailed = errors.New("precondition failed")
	// ErrIdempotencyExpired means that the idempotency key is too old for the cluster to know whether the
	// write was applied. The write is not applied again.
	ErrIdempotencyExpired = errors.New("idempotency key expired")
	// ErrConflict means that the request conflicts with the current state (409, 412).
	ErrConflict = errors.New("request conflicts with the current state")
	// ErrUnavailable means that too few nodes can serve the request (429, 503) or none is reachable.
	ErrUnavailable = errors.New("too few nodes can serve the request")
	// ErrOverloaded means that the request was shed or rate limited. It implies ErrUnavailable.
	ErrOverloaded = errors.New("cluster overloaded")
	// ErrTimeout means that the call timed out in the client or in the cluster (504).
	ErrTimeout = errors.New("request timed out")
	// ErrOutcomeUnknown means that the write may have taken effect, or may do so later.
	ErrOutcomeUnknown = errors.New("write may or may not have been applied")
	// ErrStale means that no replica that responded has caught up with the session.
	ErrStale = errors.New("no replica has caught up with the session")
	// ErrIncomplete ends a listing in which some partition could not be read.
	ErrIncomplete = errors.New("listing incomplete")
	// ErrNoResponse means that nothing answered: no node was reachable, or the call ended first.
	ErrNoResponse = errors.New("no response")
	// ErrNoConnection means that the attempt that the *Error describes got no connection. It implies ErrNoResponse. Only
	// Outcome speaks of all attempts.
	ErrNoConnection = errors.New("no connection")
	// ErrTooLong means that a response was not read because of its size.
	ErrTooLong = errors.New("response too long")
	// ErrClosed means that Close was called.
	ErrClosed = errors.New("client closed")
)

// Error describes a failed call. Its message never contains a key or a value.
type Error struct {
	Op     string // "get", "put", "delete", ...
	Bucket string

	// Code is the API's error code, such as "quorum_unavailable", or one of the client's own:
	// "unreachable" (no node responded), "timeout" (the deadline passed without a response), "canceled",
	// "closed" or "bad_answer".
	Code   string
	Status int // HTTP status; 0 if no node responded
	// NoDocument means that the response had no problem document, as a proxy's page has none. Code is then only
	// inferred from Status.
	NoDocument bool
	// Outcome covers all attempts of this call. Once an attempt may have been applied it stays Unknown,
	// unless a strong bucket records that it rejected the write. A caller that repeats a call must do the
	// same: NotApplied says nothing about the earlier call.
	Outcome    Outcome
	Retryable  bool          // the same call may succeed later
	RetryAfter time.Duration // 0 if the cluster suggested no delay
	Detail     string        // human-readable explanation
	Quorum     *QuorumReport // nil if the request failed before the quorum stage

	Context   Context // with ErrNotFound in an eventual bucket: the context to write with
	ETag      ETag    // with ErrPreconditionFailed: the current ETag, or "" if the key has no value
	Absent    *Value  // with ErrNotFound from Get or Head: the rest of what the read says, such as its Receipt
	Operation int     // with ErrPreconditionFailed from Atomic: the position of the operation that failed
	Owners    []string
	Ring      uint64
	Epoch     uint64
	Partition uint32
	RequestID string
	Node      string // the responding node
	Endpoint  string // the base URL that was asked; "" if none was
	Attempts  int
	// IdempotencyKey identifies the write. Use it to retry if Outcome is Unknown.
	IdempotencyKey string

	Err error // the underlying cause, if the error did not come from a node

	describe func(*Error) string // Config.Describe
}

// QuorumReport shows how close a failed request came to its quorum. See Receipt for the counts.
type QuorumReport struct {
	N, Need, Acks, Owners, Fallbacks int
	Failed                           []Failure
}

// Failure names a node that did not count toward a quorum, and the reason.
type Failure struct{ Node, Reason string }

func (e *Error) Error() string {
	if e.describe != nil {
		return e.describe(e)
	}
	var b strings.Builder
	b.WriteString("quorate: ")
	b.WriteString(e.Op)
	if e.Bucket != "" {
		b.WriteString(" in ")
		b.WriteString(e.Bucket)
	}
	b.WriteString(": ")
	b.WriteString(e.Code)
	if e.Outcome == Unknown || e.Outcome == NotApplied {
		b.WriteString(" (")
		b.WriteString(e.Outcome.String())
		b.WriteString(")")
	}
	if e.Detail != "" {
		b.WriteString(": ")
		b.WriteString(e.Detail)
	}
	if e.Err != nil {
		b.WriteString(": ")
		b.WriteString(e.Err.Error())
	}
	if e.Attempts > 1 {
		b.WriteString(" [attempt ")
		b.WriteString(strconv.Itoa(e.Attempts))
		b.WriteString("]")
	}
	return b.String()
}

// Unwrap returns the underlying cause, such as context.DeadlineExceeded.
func (e *Error) Unwrap() error { return e.Err }

// Is reports whether e matches target, one of this package's sentinel errors.
func (e *Error) Is(target error) bool {
	switch target {
	case ErrNotFound:
		return e.Code == protocol.KeyNotFound.String()
	case ErrSiblings:
		return e.Code == protocol.Siblings.String()
	case ErrBucketNotFound:
		return e.Code == protocol.BucketNotFound.String()
	case ErrInvalid:
		return slices.Contains([]int{400, 405, 413, 414, 415, 422}, e.Status)
	case ErrUnauthenticated:
		return e.Status == 401
	case ErrPermissionDenied:
		return e.Status == 403
	case ErrPreconditionFailed:
		return e.Code == protocol.PreconditionFailed.String()
	case ErrIdempotencyExpired:
		return e.Code == protocol.IdempotencyExpired.String()
	case ErrConflict:
		return e.Status == 409 || e.Status == 412
	case ErrUnavailable:
		return e.Status == 429 || e.Status == 503 || e.Code == codeUnreachable
	case ErrOverloaded:
		return e.Status == 429 || e.Code == protocol.Overloaded.String()
	case ErrTimeout:
		return e.Status == 504 || e.Code == codeTimeout
	case ErrOutcomeUnknown:
		return e.Outcome == Unknown
	case ErrStale:
		return e.Code == protocol.StaleReplica.String()
	case ErrNoResponse:
		return e.Code == codeUnreachable || e.Code == codeTimeout || e.Code == codeCanceled || e.Code == codeClosed
	case ErrNoConnection:
		cause, known := errors.AsType[*netError](e.Err)
		return known && !cause.sent
	case ErrClosed:
		return e.Code == codeClosed
	}
	return false
}
