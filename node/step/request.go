package step

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
)

// Forever is the longest TTL. It disables expiry, whatever the bucket's default. Older builds take it
// literally, as a hundred years.
const Forever = strong.Forever

// KeepTTL, as the TTL of a put in a strong bucket, keeps the key's expiry. A new key gets the bucket's default.
const KeepTTL = strong.KeepTTL

// Request is one client request, parsed and checked once by its front end. The
// core does not change it.
type Request struct {
	Op     protocol.Op
	Bucket string
	Key    []byte // 1..MaxKey bytes
	// ID identifies the write across resends (E16). The front end generates one if the client gave none.
	ID version.RequestID
	// Idempotent is set if the ID of a put or delete in an eventual bucket comes from an Idempotency-Key. The
	// write is then remembered for RetryWindow (E16b).
	Idempotent  bool
	Value       []byte
	ContentType string
	Sum         uint32 // CRC-32C of Value

	HasContext bool
	Context    version.Context // Quorate-Context of a write; bucket and key hash are checked here
	ReadFirst  bool            // Context was read by this attempt of a delete, not sent by the client
	Earlier    *version.Object // what that read found, if it shows an earlier attempt of the delete; otherwise nil
	HasAfter   bool
	After      version.Context // Quorate-Read-After

	R, W, PW  protocol.Count
	Sloppy    protocol.Tri
	TTL       time.Duration // 0: the bucket's default. An increment applies it only to a new counter
	Timeout   time.Duration // deadline from arrival, 0: DeadlineAt the present distance
	OwnerOnly bool          // Quorate-Route: owner

	// Strong buckets and counters only.
	Level    protocol.Level
	If       strong.Condition // of a write
	StrongID strong.RequestID // of a write: its Idempotency-Key; zero: none, and it is never sent twice
	Delta    int64            // OpIncrement
	// Stripes, in an increment, raises the key's number of stripes. A delete is refused if the key has
	// more (E14c).
	Stripes uint8

	Steps []Request // OpAtomic

	// Hops counts forwards; a request is forwarded once and never bounces.
	Hops uint8

	List    ListRequest   // OpList
	Scan    *ScanRequest  // OpScan
	Watch   *WatchRequest // OpWatch
	Restore *Restore      // OpPut: instead of Value
	// Backup marks a read for a backup or a watch. It sees a counter's stripes as keys, and never leaves the node.
	Backup bool

	// Waiter is the front end's opaque handle. It is returned with the Reply and never leaves the node.
	Waiter any
	// Client is who sent the request, or nil if that is not known. It never leaves the node either.
	Client *Client
}

// ListRequest asks for one ordered page over all partitions.
type ListRequest struct {
	Prefix, Start []byte // Start is the inclusive lower bound
	End           []byte // exclusive upper bound; empty: none. Needs hashring.FeatureExpiry
	Reverse       bool   // the same keys in descending order. Needs hashring.FeatureExpiry
	After         []byte // the last key of the previous page; nil: none
	Limit         int    // 1..MaxListLimit
	Values        bool   // large values may end the page before Limit
}

// Ranged reports whether the request has an end or is in reverse.
func (l *ListRequest) Ranged() bool { return len(l.End) > 0 || l.Reverse }

// Reply answers one Request. For a read with OK or KeyNotFound, Object is the joined object, or nil if the
// key never existed or was purged.
type Reply struct {
	Code    protocol.Code
	Outcome protocol.Outcome
	Detail  string // one human-readable sentence; never contains keys or values

	Object *version.Object
	// Context goes to the client even if it covers nothing. The zero value means no context.
	Context version.Context
	// NothingWritten marks a DELETE without a context or an Idempotency-Key that found the key on no replica. In a
	// last-write-wins bucket such a DELETE writes too.
	NothingWritten bool
	// Shared marks a write that shared its messages with another write of its key (K1).
	Shared bool

	Receipt quorum.Receipt
	Failed  []quorum.Failure
	Owners  []hashring.SID // with NotOwner

	RingVersion uint64
	Epoch       uint64
	Partition   uint32
	ServedBy    hashring.SID // store that coordinated
	RetryAfter  time.Duration
	// AtMS is the early end of the reply's cluster time, in Unix milliseconds. Values that expired by then are hidden.
	// It does not leave the node.
	AtMS int64
	// LatestMS is the late end, from which a remaining ttl is counted.
	LatestMS int64

	Inspect []InspectRow
	List    *ListPage
	Slice   *Slice   // it does not leave the node
	Changes *Changes // nor does this

	Strong *StrongReply // strong buckets only; may be nil
}

// StrongReply holds the reply fields specific to strong buckets.
type StrongReply struct {
	// Version is the ETag: the version written, read, or found by a failed precondition. Zero: none.
	Version strong.Version
	Value   *strong.Value  // reads: nil if absent; may be a tombstone
	Count   int64          // OpIncrement: the new value. A refused OpAtomic: the step that caused it
	Level   protocol.Level // reads: the level actually used
	Applied uint64         // reads: the log index of the state that was read
	TTL     time.Duration  // reads: how long Value has left, in whole milliseconds and at least one; 0: it does not expire
	Hot     bool           // leader reads: the key is hot here, so the client should spread them (H2); it does not leave the node
	Again   bool           // writes: an earlier copy of the request had already been applied

	Values []*strong.Value // OpAtomic: see strong.Reply.Values
}

// InspectRow describes one store's copy of a key.
type InspectRow struct {
	Store    hashring.SID
	Fallback bool
	State    ReplicaState
	Hash     uint64 // version.Object.Hash
	Dots     []version.Dot
	Size     int
	HLC      version.HLC
	InSync   bool
	Version  strong.Version // strong buckets: instead of Dots and HLC
}

// ReplicaState is the state of a key at one replica.
type ReplicaState uint8

const (
	Present ReplicaState = iota
	TombstoneState
	Absent
	Unreachable
	Suspect  // the store is suspect or retired, or the record is quarantined
	Building // the store is incomplete, so its copy is not shown
	ReplicaStates
)

func (s ReplicaState) String() string {
	return [...]string{"present", "tombstone", "absent", "unreachable", "suspect", "building"}[s]
}

// ListPage is one page of a listing, in its order.
type ListPage struct {
	Rows []ListRow
	// Next is the last key of the page when there may be more, else nil.
	Next []byte
	// Complete is false when a partition could not be read: its keys are missing.
	Complete bool
}

// ListRow is one live key.
type ListRow struct {
	Key    []byte
	Object *version.Object // values only when they were asked for
	Strong *strong.Value   // of a strong bucket, instead of Object
}

// needsMajority reports whether the request ignores the bucket's r and w.
func (r *Request) NeedsMajority() bool { return r.Backup || r.Restore != nil }

// IsWrite reports whether the request may change a key, and so has an Outcome.
func (r *Request) IsWrite() bool {
	return r.Op.Writes() || r.Op == protocol.OpAtomic && r.stepsWrite()
}
