package protocol

import "slices"

// Code is the result of a request: OK, or a row of the error table. Clients see its name. Its number travels only
// between nodes.
type Code uint8

// The codes that a shard can give.
const (
	OK Code = iota
	KeyNotFound
	BucketNotFound
	InvalidArgument
	ContextInvalid
	SiblingLimit
	ValueTooLarge
	NotOwner
	QuorumImpossible
	NotSupported
	Overloaded
	Draining
	Starting
	QuorumUnavailable
	StaleReplica
	ReadQuorumTimeout
	WriteQuorumTimeout
	ReplicaFailure
	InsufficientStorage
	Internal
	ClockSkew // a write into a last-write-wins bucket would be stamped too far ahead (E9)
	PreconditionFailed
	Conflict // the key holds another kind of value, or a counter would exceed 64 bits
	IdempotencyExpired
	IdempotencyMismatch
	HotKeyThrottled // too many writes of this key are waiting
	PrimaryUnavailable
	PrimaryChanged
	AtomicNeedsTag

	// The remaining codes arise before a request reaches a shard, or after its reply has left it.
	UnknownParameter
	DigestMismatch
	Unauthenticated
	PermissionDenied
	NotFound
	MethodNotAllowed
	UnsupportedMedia
	Siblings
	IdempotencyInFlight
	KeyTooLong
	ConditionalNeedsStrong
	RateLimited
	LimitReached

	// CodeCount is the number of codes.
	CodeCount
)

// FromShard reports whether a shard can give the code.
func (c Code) FromShard() bool { return c < UnknownParameter }

// CodeInfo is one row of the error table.
type CodeInfo struct {
	Name   string
	Status int // HTTP status
	// Outcome is the fate of a write that gets the code, unless its reply says otherwise. It is OutcomeNone if
	// only reads get the code.
	Outcome Outcome
	// Retryable is set if the same request may succeed when it is sent again. If the outcome is unknown, the
	// retry must carry the same Idempotency-Key or context.
	Retryable bool
	Title     string
}

// Info returns the code's row of the error table. A number that is no code counts as Internal.
func (c Code) Info() CodeInfo {
	if c >= CodeCount {
		c = Internal
	}
	return errorTable[c]
}

func (c Code) String() string { return c.Info().Name }

// The values of CodeInfo.Retryable, for the table below.
const (
	retry = true
	final = false
)

var errorTable = [CodeCount]CodeInfo{
	OK:                     {"ok", 200, Applied, final, ""},
	InvalidArgument:        {"invalid_argument", 400, NotApplied, final, "The request is malformed"},
	UnknownParameter:       {"unknown_parameter", 400, NotApplied, final, "The route has no such query parameter"},
	ContextInvalid:         {"context_invalid", 400, NotApplied, final, "The causal token is not valid for this key"},
	DigestMismatch:         {"digest_mismatch", 400, NotApplied, final, "The body does not match its digest"},
	Unauthenticated:        {"unauthenticated", 401, NotApplied, final, "Credentials are required"},
	PermissionDenied:       {"permission_denied", 403, NotApplied, final, "The request is not allowed"},
	KeyNotFound:            {"key_not_found", 404, OutcomeNone, final, "The key has no value"},
	BucketNotFound:         {"bucket_not_found", 404, NotApplied, final, "There is no such bucket"},
	NotFound:               {"not_found", 404, NotApplied, final, "There is no such route or name"},
	MethodNotAllowed:       {"method_not_allowed", 405, NotApplied, final, "The route does not allow this method"},
	Siblings:               {"siblings", 409, OutcomeNone, final, "The key has several concurrent values"},
	Conflict:               {"conflict", 409, NotApplied, final, "The request conflicts with the current state"},
	LimitReached:           {"limit_reached", 409, NotApplied, final, "A cluster-wide limit has been reached"},
	SiblingLimit:           {"sibling_limit", 409, NotApplied, final, "The key has too many siblings"},
	IdempotencyInFlight:    {"idempotency_in_flight", 409, NotApplied, final, "The first request with this key is still running"},
	IdempotencyExpired:     {"idempotency_expired", 409, Unknown, final, "The idempotency key is too old"},
	PreconditionFailed:     {"precondition_failed", 412, NotApplied, final, "The current version does not meet the precondition"},
	ValueTooLarge:          {"value_too_large", 413, NotApplied, final, "The body is too large"},
	KeyTooLong:             {"key_too_long", 414, NotApplied, final, "The key is too long"},
	UnsupportedMedia:       {"unsupported_media", 415, NotApplied, final, "The body's media type or encoding is not supported"},
	NotOwner:               {"not_owner", 421, NotApplied, retry, "This node does not own the key"},
	ConditionalNeedsStrong: {"conditional_needs_strong", 422, NotApplied, final, "Conditional requests need a strong bucket"},
	AtomicNeedsTag:         {"atomic_needs_tag", 422, NotApplied, final, "An atomic batch needs keys with one tag, in a bucket with tags"},
	QuorumImpossible:       {"quorum_impossible", 422, NotApplied, final, "The request needs more replicas than exist"},
	IdempotencyMismatch:    {"idempotency_mismatch", 422, NotApplied, final, "The idempotency key was used for another request"},
	NotSupported:           {"not_supported", 422, NotApplied, final, "The feature is not supported yet"},
	RateLimited:            {"rate_limited", 429, NotApplied, retry, "Too many requests"},
	HotKeyThrottled:        {"hot_key_throttled", 429, NotApplied, retry, "The key is too hot"},
	Internal:               {"internal", 500, Unknown, final, "The node failed to serve the request"},
	Overloaded:             {"overloaded", 503, NotApplied, retry, "The node is overloaded"},
	Draining:               {"draining", 503, NotApplied, retry, "The node is shutting down"},
	Starting:               {"starting", 503, NotApplied, retry, "The node is starting"},
	QuorumUnavailable:      {"quorum_unavailable", 503, NotApplied, retry, "Too few replicas can be reached"},
	PrimaryUnavailable:     {"primary_unavailable", 503, NotApplied, retry, "The partition has no active primary"},
	StaleReplica:           {"stale_replica", 503, OutcomeNone, retry, "No replica has caught up with the session"},
	ReplicaFailure:         {"replica_failure", 503, Unknown, retry, "Replicas failed during the request"},
	PrimaryChanged:         {"primary_changed", 503, Unknown, retry, "The primary changed during the request"},
	ClockSkew:              {"clock_skew", 503, NotApplied, retry, "The key's newest timestamp is too far ahead of the members' clocks"},
	ReadQuorumTimeout:      {"read_quorum_timeout", 504, OutcomeNone, retry, "Too few replicas answered in time"},
	WriteQuorumTimeout:     {"write_quorum_timeout", 504, Unknown, retry, "Too few replicas acknowledged in time"},
	InsufficientStorage:    {"insufficient_storage", 507, NotApplied, final, "Too few replicas have free space"},
}

// Outcome is the fate of one attempt of a write.
type Outcome uint8

// The outcomes. Frames carry their numbers.
const (
	OutcomeNone Outcome = iota // not a write
	NotApplied                 // this attempt had no effect and will have none; an earlier one may have
	Applied
	Unknown // the write may have taken effect, or may do so later
)

var outcomeNames = [...]string{"", "not_applied", "applied", "unknown"}

func (o Outcome) String() string { return outcomeNames[o] }

// ParseOutcome returns the outcome that has the given name, or OutcomeNone if none has.
func ParseOutcome(name string) Outcome {
	return Outcome(max(0, slices.Index(outcomeNames[:], name)))
}
