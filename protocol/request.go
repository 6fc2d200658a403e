package protocol

import (
	"time"
)

// Limits from API.md, shared by the front ends, the codec and the core.
const (
	MaxKey          = 1024
	MaxValue        = 4 << 20 // hard cap; the configured limit is 1 MiB by default
	MaxObject       = 8 << 20 // all siblings together
	MaxContentType  = 256
	MaxSiblings     = 64 // a write with a stale context that would leave more is refused (E15)
	MaxListLimit    = 1000
	DefaultDeadline = 2 * time.Second
	MaxDeadline     = 60 * time.Second
)

// Op is the operation that a client requests.
type Op uint8

const (
	OpGet Op = iota + 1
	OpPut
	OpDelete
	OpInspect
	OpList
	OpIncrement // of a counter
	OpScan      // one slice of a partition, for a backup
	// OpExpire gives a key of a strong bucket the request's TTL, and a new version. The reply is KeyNotFound
	// if the key has no value and the request no condition.
	OpExpire
	OpAtomic // all of Request.Steps or none; see Request.Atomic
	OpCheck  // a step that has only a condition
	OpWatch  // the next changes of a watch; it never leaves the node
)

// Writes reports whether the operation changes a key. For an OpAtomic, see Request.IsWrite.
func (op Op) Writes() bool {
	return op == OpPut || op == OpDelete || op == OpIncrement || op == OpExpire
}

// Level is the consistency level of a read in a strong bucket (PROTOCOLS.md, 3.4).
type Level uint8

const (
	LevelDefault Level = iota // same as LevelLeader
	LevelLeader               // by the primary, after confirming with a majority
	LevelQuorum               // by a majority, no primary involved
	LevelReplica              // by a replica, validated by the primary
	LevelStale                // by any replica, possibly out of date
	LevelLease                // by the primary alone if it holds a lease; otherwise served and reported as LevelLeader
)

// Count is a number of replicas in a request. 0 selects the bucket's default.
type Count int8

// All asks for every owner.
const All Count = -1

// Tri is an optional boolean.
type Tri uint8

const (
	Unset Tri = iota
	No
	Yes
)

// Outcome is the fate of a write.
type Outcome uint8

const (
	OutcomeNone Outcome = iota // not a write
	NotApplied                 // this attempt had no effect and will have none; an earlier one may have
	Applied
	Unknown
)

func (o Outcome) String() string {
	return [...]string{"", "not_applied", "applied", "unknown"}[o]
}

// Code is the result of a request. API.md's error table lists the names and HTTP statuses.
type Code uint8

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
	ReadTimeout
	WriteTimeout
	ReplicaFailure
	InsufficientStorage
	Internal
	ClockSkew // a write into a last-write-wins bucket would be stamped too far ahead (E9)

	// Strong buckets and counters only.
	PreconditionFailed  // Reply.Strong has what the key held
	Conflict            // the key holds another kind of value, or a 64-bit overflow
	IdempotencyExpired  // outcome unknown
	IdempotencyMismatch // the id was used for another request
	Contention          // too many writes of this key are waiting
	PrimaryUnavailable  // not applied
	PrimaryChanged      // outcome unknown
	AtomicNeedsTag      // the bucket has no tags, or the keys of a batch do not share one
	CodeCount
)

var codeNames = [CodeCount]string{"ok", "key_not_found", "bucket_not_found", "invalid_argument", "context_invalid",
	"sibling_limit", "value_too_large", "not_owner", "quorum_impossible", "not_supported", "overloaded", "draining",
	"starting", "quorum_unavailable", "stale_replica", "read_quorum_timeout", "write_quorum_timeout", "replica_failure",
	"insufficient_storage", "internal", "clock_skew",
	"precondition_failed", "conflict", "idempotency_expired", "idempotency_mismatch", "hot_key_throttled", "primary_unavailable", "primary_changed",
	"atomic_needs_tag"}

func (c Code) String() string {
	if c < CodeCount {
		return codeNames[c]
	}
	return "internal"
}
