package api

import "github.com/quoratedb/quorate/protocol"

// Code identifies a row of the error table. The numbers are internal; clients see the names.
type Code uint8

const (
	OK Code = iota
	InvalidArgument
	UnknownParameter
	ContextInvalid
	DigestMismatch
	Unauthenticated
	PermissionDenied
	KeyNotFound
	BucketNotFound
	NotFound
	MethodNotAllowed
	UnsupportedMedia
	Siblings
	Conflict
	SiblingLimit
	IdempotencyInFlight
	IdempotencyExpired
	PreconditionFailed
	ValueTooLarge
	KeyTooLong
	NotOwner
	ConditionalNeedsStrong
	QuorumImpossible
	IdempotencyMismatch
	NotSupported
	RateLimited
	HotKeyThrottled
	Overloaded
	Draining
	Starting
	QuorumUnavailable
	PrimaryUnavailable
	StaleReplica
	ReadQuorumTimeout
	WriteQuorumTimeout
	ReplicaFailure
	PrimaryChanged
	InsufficientStorage
	Internal
	ClockSkew
	LimitReached
	AtomicNeedsTag
	CodeCount
)

// Row describes one error code.
type Row struct {
	Name    string
	Status  int              // HTTP status
	Outcome protocol.Outcome // for writes; OutcomeNone if only reads get this code
	// Retryable is set if the same request may succeed when sent again. If the outcome is unknown, the
	// retry must carry the same Idempotency-Key or context.
	Retryable bool
	Title     string
}

// Table is the error table: it maps each code to its status, outcome and retry advice.
var Table = [CodeCount]Row{
	OK: {"ok", 200, protocol.Applied, false, ""},

	InvalidArgument:  {"invalid_argument", 400, protocol.NotApplied, false, "The request is malformed"},
	UnknownParameter: {"unknown_parameter", 400, protocol.NotApplied, false, "The route has no such query parameter"},
	ContextInvalid:   {"context_invalid", 400, protocol.NotApplied, false, "The causal token is not valid for this key"},
	DigestMismatch:   {"digest_mismatch", 400, protocol.NotApplied, false, "The body does not match its digest"},

	Unauthenticated:  {"unauthenticated", 401, protocol.NotApplied, false, "Credentials are required"},
	PermissionDenied: {"permission_denied", 403, protocol.NotApplied, false, "The request is not allowed"},

	KeyNotFound:    {"key_not_found", 404, protocol.OutcomeNone, false, "The key has no value"},
	BucketNotFound: {"bucket_not_found", 404, protocol.NotApplied, false, "There is no such bucket"},
	NotFound:       {"not_found", 404, protocol.NotApplied, false, "There is no such route or name"},

	MethodNotAllowed: {"method_not_allowed", 405, protocol.NotApplied, false, "The route does not allow this method"},
	UnsupportedMedia: {"unsupported_media", 415, protocol.NotApplied, false, "The body's media type or encoding is not supported"},

	Siblings:            {"siblings", 409, protocol.OutcomeNone, false, "The key has several concurrent values"},
	Conflict:            {"conflict", 409, protocol.NotApplied, false, "The request conflicts with the current state"},
	LimitReached:        {"limit_reached", 409, protocol.NotApplied, false, "A cluster-wide limit has been reached"},
	SiblingLimit:        {"sibling_limit", 409, protocol.NotApplied, false, "The key has too many siblings"},
	IdempotencyInFlight: {"idempotency_in_flight", 409, protocol.NotApplied, false, "The first request with this key is still running"},
	IdempotencyExpired:  {"idempotency_expired", 409, protocol.Unknown, false, "The idempotency key is too old"},
	PreconditionFailed:  {"precondition_failed", 412, protocol.NotApplied, false, "The current version does not meet the precondition"},
	ValueTooLarge:       {"value_too_large", 413, protocol.NotApplied, false, "The body is too large"},
	KeyTooLong:          {"key_too_long", 414, protocol.NotApplied, false, "The key is too long"},
	NotOwner:            {"not_owner", 421, protocol.NotApplied, true, "This node does not own the key"},

	ConditionalNeedsStrong: {"conditional_needs_strong", 422, protocol.NotApplied, false, "Conditional requests need a strong bucket"},
	AtomicNeedsTag:         {"atomic_needs_tag", 422, protocol.NotApplied, false, "An atomic batch needs keys with one tag, in a bucket with tags"},
	QuorumImpossible:       {"quorum_impossible", 422, protocol.NotApplied, false, "The request needs more replicas than exist"},
	IdempotencyMismatch:    {"idempotency_mismatch", 422, protocol.NotApplied, false, "The idempotency key was used for another request"},
	NotSupported:           {"not_supported", 422, protocol.NotApplied, false, "The feature is not supported yet"},

	RateLimited:     {"rate_limited", 429, protocol.NotApplied, true, "Too many requests"},
	HotKeyThrottled: {"hot_key_throttled", 429, protocol.NotApplied, true, "The key is too hot"},

	Overloaded:         {"overloaded", 503, protocol.NotApplied, true, "The node is overloaded"},
	Draining:           {"draining", 503, protocol.NotApplied, true, "The node is shutting down"},
	Starting:           {"starting", 503, protocol.NotApplied, true, "The node is starting"},
	QuorumUnavailable:  {"quorum_unavailable", 503, protocol.NotApplied, true, "Too few replicas can be reached"},
	PrimaryUnavailable: {"primary_unavailable", 503, protocol.NotApplied, true, "The partition has no active primary"},
	StaleReplica:       {"stale_replica", 503, protocol.OutcomeNone, true, "No replica has caught up with the session"},

	ReadQuorumTimeout:   {"read_quorum_timeout", 504, protocol.OutcomeNone, true, "Too few replicas answered in time"},
	WriteQuorumTimeout:  {"write_quorum_timeout", 504, protocol.Unknown, true, "Too few replicas acknowledged in time"},
	ReplicaFailure:      {"replica_failure", 503, protocol.Unknown, true, "Replicas failed during the request"},
	PrimaryChanged:      {"primary_changed", 503, protocol.Unknown, true, "The primary changed during the request"},
	InsufficientStorage: {"insufficient_storage", 507, protocol.NotApplied, false, "Too few replicas have free space"},
	Internal:            {"internal", 500, protocol.Unknown, false, "The node failed to serve the request"},
	ClockSkew:           {"clock_skew", 503, protocol.NotApplied, true, "The key's newest timestamp is too far ahead of the members' clocks"},
}

// coreCodes maps the core's result codes, which travel between nodes, to rows of Table.
var coreCodes = [protocol.CodeCount]Code{
	protocol.OK:                  OK,
	protocol.KeyNotFound:         KeyNotFound,
	protocol.BucketNotFound:      BucketNotFound,
	protocol.InvalidArgument:     InvalidArgument,
	protocol.ContextInvalid:      ContextInvalid,
	protocol.SiblingLimit:        SiblingLimit,
	protocol.ValueTooLarge:       ValueTooLarge,
	protocol.NotOwner:            NotOwner,
	protocol.QuorumImpossible:    QuorumImpossible,
	protocol.NotSupported:        NotSupported,
	protocol.Overloaded:          Overloaded,
	protocol.Draining:            Draining,
	protocol.Starting:            Starting,
	protocol.QuorumUnavailable:   QuorumUnavailable,
	protocol.StaleReplica:        StaleReplica,
	protocol.ReadTimeout:         ReadQuorumTimeout,
	protocol.WriteTimeout:        WriteQuorumTimeout,
	protocol.ReplicaFailure:      ReplicaFailure,
	protocol.InsufficientStorage: InsufficientStorage,
	protocol.Internal:            Internal,
	protocol.ClockSkew:           ClockSkew,
	protocol.PreconditionFailed:  PreconditionFailed,
	protocol.Conflict:            Conflict,
	protocol.IdempotencyExpired:  IdempotencyExpired,
	protocol.IdempotencyMismatch: IdempotencyMismatch,
	protocol.Contention:          HotKeyThrottled,
	protocol.PrimaryUnavailable:  PrimaryUnavailable,
	protocol.AtomicNeedsTag:      AtomicNeedsTag,
	protocol.PrimaryChanged:      PrimaryChanged,
}

func (c Code) String() string {
	if c < CodeCount {
		return Table[c].Name
	}
	return Table[Internal].Name
}

// CodeOf returns the API code for a result code of the core.
func CodeOf(c protocol.Code) Code {
	if c < protocol.CodeCount {
		return coreCodes[c]
	}
	return Internal
}
