package step

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
)

// In every reply below, a Reason other than quorum.ReasonNone means that the sender refused, and did nothing.

// Write asks an owner to merge Object into its record of a key. A WriteAck answers it, unless its ID is 0.
type Write struct {
	Header
	Bucket hashring.BucketID
	Key    []byte          // never empty
	Hash   uint64          // the key's placement hash, which also selects its leaf in the hash tree
	Object *version.Object // never nil
	// Timeout is the time left until the client's deadline. Only the coordinator of a last-write-wins bucket sets it, and
	// so marks a new value, which an owner refuses if its timestamp is too far ahead (E9). Repairs leave it 0.
	Timeout time.Duration
}

// Hint asks a fallback to keep Object until it can hand it to Target. A WriteAck answers it.
type Hint struct {
	Header
	Bucket hashring.BucketID
	Key    []byte          // never empty
	Hash   uint64          // as in a Write
	Object *version.Object // never nil
	Target hashring.SID    // the owner that the coordinator could not reach; never zero
}

// WriteAck says that a Write or Hint is durable at the sender.
type WriteAck struct {
	Header
	Reason quorum.Reason
	Target hashring.SID // that of the Hint; zero if it answers a Write
}

// Read asks for a store's copy of a key. A ReadReply answers it.
type Read struct {
	Header
	Bucket hashring.BucketID
	Key    []byte // never empty
	Hash   uint64 // as in a Write
	// Fallback asks for the key's hints instead of its record. An owner refuses that, and any other store the opposite.
	Fallback bool
	// KnownVersion is the Object.Hash of the asker's own copy, or 0. A store that has this version need not send it (E17).
	KnownVersion uint64
	Timeout      time.Duration
}

// ReadReply carries a store's copy of a key. It is sent only once that copy is durable.
type ReadReply struct {
	Header
	Reason   quorum.Reason
	Object   *version.Object // nil if the store has nothing, or with Same
	Fallback bool            // Object came from hints, so the sender does not count as an owner
	Same     bool            // the store has the Read's KnownVersion
}

// Forward hands a client's request to a store that can coordinate it. A Forwarded answers it.
type Forward struct {
	Header
	Request *Request // never nil; its Waiter stays behind
	// Repeat stands for an earlier Forward with this ID, which the receiver found late and has kept. Request then lacks
	// its values, and must not be carried out itself.
	Repeat  bool
	Timeout time.Duration // the time left until the client's deadline
	// Echo is the last reading of the receiver's clock that the sender has seen. By it the receiver declines a forward
	// that is so old that the sender may have tried another owner.
	Echo Echo
}

// Forwarded is the result of a Forward.
type Forwarded struct {
	Header
	Reason quorum.Reason
	Reply  *Reply // nil if the request was declined, with Reason
	Echo   Echo   // the sender's clock, for the next Forward to it
}

// Echo is a reading of a process's monotonic clock that a peer sends back to it. Boot identifies the
// process, since the clock's origin changes with each start.
type Echo struct {
	Boot uint64
	At   time.Duration
}

// Scan asks for one slice of a partition's live keys, for a listing. A ScanReply answers it. The keys are those within
// all the bounds; an empty bound is no bound.
type Scan struct {
	Header
	Bucket  hashring.BucketID
	Prefix  []byte
	Start   []byte // inclusive lower bound
	After   []byte // exclusive lower bound: where the previous slice ended
	End     []byte // exclusive upper bound
	Reverse bool   // the same keys, from the last to the first
	Limit   uint32 // the most rows to return
	Values  bool   // return the values too
	Timeout time.Duration
}

// ScanReply is one slice of a partition's keys, in the order that the Scan asked for.
type ScanReply struct {
	Header
	Reason quorum.Reason
	Rows   []Row
	More   bool   // keys beyond Last may follow, even if Rows is empty
	Last   []byte // the last key looked at, which may be a deleted one
	// Behind means that the sender may lack acknowledged writes (E18). Rows of an eventual bucket then include
	// tombstones, so that the asker can merge the replies of several such owners.
	Behind bool
	// Applied is the sender's applied index, by which the asker picks among members of a strong partition. It is
	// sent only with Behind.
	Applied uint64
}

// HintNotice tells a store that the sender holds hints of the partition for it. The store pulls them at its own pace.
type HintNotice struct {
	Header
}

// HintPull asks for the next page of the hints that are kept for the sender. A HintPage answers it.
type HintPull struct {
	Header
	Cursor []byte // the Row.Cursor of the last hint received; empty for the first page
	Limit  uint32 // the most rows to return
}

// HintPage carries hints, each with its generation and cursor.
type HintPage struct {
	Header
	Reason quorum.Reason
	Rows   []Row
	More   bool // another page may follow
}

// HintDone says that hints are durable at their target. The holder drops each one whose generation is still the
// same: a hint that was rewritten meanwhile has not been delivered (E3).
type HintDone struct {
	Header
	Rows []Row // without objects
}

// Mark tells an owner that it has missed writes in the partition for which no hint exists (E3).
type Mark struct {
	Header
	Gen uint64 // changes whenever the owner misses another write
}

// MarkMet says that the sender has compared the partition with the other owners since it received the Mark.
type MarkMet struct {
	Header
	Gen uint64 // that of the Mark; a newer mark stays
}

// Exchange is one message of a comparison between two replicas' hash trees.
type Exchange struct {
	Header
	N    uint8                // selects the tree: a partition has one for each n among its buckets
	Body *antientropy.Message // never nil
	// History is set in the reply to an open. The digests cover the sender's history up to it.
	History HistoryPosition
}

// RoundAsk is sent by the lead of a purge round, to ask a store for a report or a confirmation. A RoundAnswer answers it.
type RoundAsk struct {
	Header
	Round *RoundMessage // never nil; of its report or confirmation, only Ask is set
}

// RoundAnswer is a store's report or confirmation in a purge round. It is routed by partition, like the RoundAsk.
type RoundAnswer struct {
	Header
	Round *RoundMessage // never nil
}

// RoundMessage holds either a report or a confirmation of a purge round.
type RoundMessage struct {
	Report       *antientropy.Report
	Confirmation *antientropy.Confirmation
	Survey       bool // with Confirmation: fill in Seen
}

// StrongParcel carries messages between the replicas of one strong partition (PROTOCOLS.md, 3).
type StrongParcel struct {
	Header
	// Messages are in the order in which they were sent, and never empty. Each has an epoch of its own, and that of
	// the header does not apply.
	Messages []*strong.Message
}

// Beats carries the heartbeats of idle strong partitions, and the answers to them, between two stores.
type Beats struct {
	Header
	Messages []*strong.Message // never empty; each names its own partition
}

// IsFor reports whether there are heartbeats for the given shard. Sender and receiver may have different numbers of
// shards.
func (m *Beats) IsFor(shard, shards int) bool {
	return slices.ContainsFunc(m.Messages, func(s *strong.Message) bool { return int(s.Partition)%shards == shard })
}

// SliceRead asks for one slice of a partition, for a backup. A SliceReply answers it.
type SliceRead struct {
	Header
	Bucket hashring.BucketID
	Scan   *ScanRequest // never nil
	Values bool         // return the values, not only their fingerprints
}

// SliceReply is one slice of a partition, for a backup.
type SliceReply struct {
	Header
	Reason quorum.Reason
	Slice  *Slice // nil with Reason, or if the store's history does not reach back to the backup's position
}

// RestoreRows asks an owner, or the primary, to restore rows of one partition. A RestoreReply answers it.
type RestoreRows struct {
	Header
	Bucket  hashring.BucketID
	Batch   RestoreBatch // of at least one row, and at most MaxListLimit
	Timeout time.Duration
}

// RestoreReply says how far a RestoreRows has got.
type RestoreReply struct {
	Header
	Reason   quorum.Reason // nothing was written, and another owner may be asked
	Code     protocol.Code // if it is not OK, any of the rows may have been written
	Detail   string
	Restored int // the number of rows at the start that a quorum has
}

// WriteRows is a Write of several new records of one bucket. One WriteAck answers it, when all are synced.
type WriteRows struct {
	Header
	Bucket hashring.BucketID
	Rows   []Row // in key order, with Key and Object
}

// Poll asks a store what has changed in a partition, for a watch. A PollReply answers it. Pings and pongs, by which
// a store that serves polls confirms its contact with the other owners, are polls too.
type Poll struct {
	Header
	Purpose PollKind
	// Seq is echoed in the answer, so that the asker can ignore answers to earlier polls. In a ping or pong it is the
	// time at which the ping was sent.
	Seq      uint64
	Bucket   hashring.BucketID
	Prefix   []byte
	Position *Position     // how far the watch has followed the partition; never nil
	SinceMS  int64         // see WatchRequest.SinceMS
	MaxBytes uint32        // about how much the answer may hold
	Wait     time.Duration // how long the store may hold the poll while nothing changes
}

// PollReply carries the changes of a partition that follow a Poll's position.
type PollReply struct {
	Header
	Reason   quorum.Reason
	Seq      uint64 // that of the Poll
	Rows     []Row
	More     bool      // further changes are waiting
	Behind   bool      // the sender may lack acknowledged writes (E18)
	Position *Position // the position after Rows; nil if changes were missed, so that the watch must be reset
}
