package step

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
)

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

	Receipt protocol.Receipt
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
	// Restored is the number of rows at the start of a RestoreBatch that are restored. It does not leave the node.
	Restored int

	Strong *StrongReply // strong buckets only; may be nil
}

// Answered reports whether a request has succeeded. A read that finds no value has.
func (r *Reply) Answered() bool { return r.Code == protocol.OK || r.Code == protocol.KeyNotFound }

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

// Remaining returns how long a live value certainly lasts: at least 1 ms, or 0 if expiryMS is 0, which means
// never. latestMS is the late end of the cluster time, because a lock's holder relies on the answer.
func Remaining(expiryMS, latestMS int64) time.Duration {
	if expiryMS == 0 {
		return 0
	}
	return time.Duration(min(max(expiryMS-latestMS, 1), Forever.Milliseconds())) * time.Millisecond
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

// A page with values ends early once it has both ListPageRows and ListPageBytes. With values
// at their hard cap it stays under 64 MiB.
const (
	ListPageRows  = 16
	ListPageBytes = 256 << 10
)

// ListPage is one page of a listing, in its order.
type ListPage struct {
	Rows []ListRow
	// Next is where the page ends when there may be more, else nil. It is the key of the last row, unless the page has
	// stopped among dead keys. Such a page may have no rows at all.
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

// Stripes returns the number of stripes of the row's counter, or 0 if it is no striped counter.
func (r ListRow) Stripes() uint8 {
	if r.Strong.Live() {
		return r.Strong.Stripes
	}
	if state := r.Object.Counter(); state.Exists() {
		return state.Stripes
	}
	return 0
}
