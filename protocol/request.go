package protocol

import (
	"hash/crc32"
	"time"
)

// The limits of API.md. Sizes are in bytes.
const (
	MaxBucketName   = 63
	MaxKey          = 1024
	MaxValue        = 4 << 20 // hard cap; the configured limit is 1 MiB by default
	MaxObject       = 8 << 20 // all siblings together
	MaxContentType  = 256
	MaxSiblings     = 64 // a write with a stale context that would leave more is refused (E15)
	MaxListLimit    = 1000
	DefaultDeadline = 2 * time.Second
	MaxDeadline     = 60 * time.Second
)

// TypeOctets is the content type of a value that was written without one.
const TypeOctets = "application/octet-stream"

// Request is what a client says about one key, whichever port it uses. Nothing in it is validated: each port only
// fills it in, and the node checks it by one set of rules.
//
// A zero field was not given. Where HTTP has another name for a field, that stands beside it.
type Request struct {
	Op     Op
	Bucket string
	Key    []byte

	Value       []byte // of a put; nil and empty are equivalent
	ContentType string // of a put
	Delta       int64  // of an increment
	// Stripes, in an increment, raises the number of keys over which the counter is spread. A delete is refused if
	// the counter has more (E14c).
	Stripes uint8
	// TTL is the time for which a written value lives; 0 selects the bucket's default. An increment applies it
	// only to a new counter.
	TTL time.Duration

	// Consistency is one, quorum, all or a number in an eventual bucket, and the name of a Level in a strong one.
	Consistency string
	R, W, PW    Count
	Sloppy      Tri
	Newest      bool // resolve=newest: of several siblings, a read returns the newest

	ContextToken   string // Quorate-Context: the versions that a write replaces
	AfterToken     string // Quorate-Read-After: the versions that a read must include
	IfMatch        string // * or a list of ETags
	IfNoneMatch    string // * or a list of ETags
	IdempotencyKey string // of a write; the same in all its attempts

	Timeout     time.Duration // counted from arrival; 0 selects the node's default
	OwnerOnly   bool          // Quorate-Route: owner; a node refuses what it would have to forward
	RingVersion uint64        // Quorate-Ring: the newest ring that the client has seen
}

// Op is the operation that a client requests.
type Op uint8

// The operations that a shard carries out.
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
	OpAtomic  // all steps of a batch, or none
	OpCheck   // a step that has only a condition
	OpWatch   // the next changes of a watch; it never leaves the node
	OpRestore // records of a backup, of any partitions; it never leaves the node

	// A node answers the remaining operations itself, or turns them into those above.
	OpHead   // an OpGet whose reply omits the value
	OpCount  // an OpGet of a counter, whose reply is a number
	OpRing   // a read of the ring
	OpRead   // any other read: of several keys, or of a document about the cluster
	OpBatch  // a write of several keys
	OpChange // an administrator's change of the cluster

	// OpEnd is one more than the last operation.
	OpEnd
)

var opNames = [OpEnd]string{
	OpGet:       "get",
	OpPut:       "put",
	OpDelete:    "delete",
	OpInspect:   "inspect",
	OpList:      "list",
	OpIncrement: "increment",
	OpScan:      "scan",
	OpExpire:    "expire",
	OpAtomic:    "atomic",
	OpCheck:     "check",
	OpWatch:     "watch",
	OpRestore:   "restore",
	OpHead:      "head",
	OpCount:     "count",
	OpRing:      "ring",
	OpRead:      "read",
	OpBatch:     "batch",
	OpChange:    "change",
}

func (op Op) String() string {
	if op == 0 || op >= OpEnd {
		return "unknown"
	}
	return opNames[op]
}

// Writes reports whether the operation changes something, and so has an Outcome. It is false for OpAtomic, of
// which only the steps can tell.
func (op Op) Writes() bool {
	switch op {
	case OpPut, OpDelete, OpIncrement, OpExpire, OpBatch, OpChange:
		return true
	}
	return false
}

// Level is the consistency level of a read in a strong bucket (PROTOCOLS.md, 3.4).
type Level uint8

// The levels. Frames carry their numbers.
const (
	LevelDefault Level = iota // same as LevelLeader
	LevelLeader               // by the primary, after confirming with a majority
	LevelQuorum               // by a majority, no primary involved
	LevelReplica              // by a replica, validated by the primary
	LevelStale                // by any replica, possibly out of date
	LevelLease                // by the primary alone if it holds a lease; otherwise served and reported as LevelLeader
)

var levelNames = [...]string{"leader", "leader", "quorum", "replica", "stale", "lease"}

// String returns the level's name as a Request's Consistency.
func (l Level) String() string { return levelNames[min(l, LevelLease)] }

// ParseLevel returns the level that has the given name; "" is LevelDefault. ok is false for any other text.
func ParseLevel(name string) (level Level, ok bool) {
	if name == "" {
		return LevelDefault, true
	}
	for level := LevelLeader; level <= LevelLease; level++ {
		if name == levelNames[level] {
			return level, true
		}
	}
	return LevelDefault, false
}

// Count is a number of replicas in a request. 0 selects the bucket's default.
type Count int32

const (
	// All asks for every owner. A client says so with Consistency.
	All Count = -1
	// MaxCount is far above any n, so a larger count may be lowered to it and is still refused.
	MaxCount = 127
)

// Tri is an optional boolean.
type Tri uint8

// The values of a Tri.
const (
	Unset Tri = iota
	No
	Yes
)

// ValidBucketName reports whether name is [a-z0-9][a-z0-9._-]{0,62}.
func ValidBucketName(name string) bool {
	if name == "" || len(name) > MaxBucketName || !lowerOrDigit(name[0]) {
		return false
	}
	for i := 1; i < len(name); i++ {
		c := name[i]
		if !lowerOrDigit(c) && c != '.' && c != '_' && c != '-' {
			return false
		}
	}
	return true
}

func lowerOrDigit(c byte) bool {
	lower := 'a' <= c && c <= 'z'
	digit := '0' <= c && c <= '9'
	return lower || digit
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Checksum returns the CRC-32C that accompanies a value from the node that receives it to every node that
// serves it.
func Checksum(b []byte) uint32 { return crc32.Checksum(b, castagnoli) }
