package step

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
)

// Kind is the type of a peer message. The numbers are part of the wire format: never reuse one.
type Kind uint8

const (
	MsgWrite       Kind = 1  // merge Object into the record
	MsgHint        Kind = 2  // keep Object for Target
	MsgWriteAck    Kind = 3  // answers MsgWrite and MsgHint: synced, or Reason
	MsgRead        Kind = 4  // send the record (or the hints, when Fallback)
	MsgReadReply   Kind = 5  // Object, nil when absent; or Reason
	MsgForward     Kind = 6  // Request for an owner to coordinate
	MsgForwarded   Kind = 7  // Reply to a forward; or Reason: declined without effect
	MsgScan        Kind = 8  // one slice of a partition's live keys
	MsgScanReply   Kind = 9  // Rows, More, Behind; or Reason
	MsgHintNotice  Kind = 10 // "I hold hints of this partition for you"
	MsgHintPull    Kind = 11 // send me the hints after Cursor
	MsgHintPage    Kind = 12 // Rows with Gen, More
	MsgHintDone    Kind = 13 // rows synced at the target: drop these generations
	MsgExchange    Kind = 14 // one message of an exchange between two replicas: Exchange, N
	MsgRoundAsk    Kind = 15 // a purge round's lead asks for a report or a confirmation: Round
	MsgRoundAnswer Kind = 16 // answers MsgRoundAsk: Round
	MsgMark        Kind = 17 // "you missed writes in this partition", generation Gen (E3)
	MsgMarkMet     Kind = 18 // the target has completed its exchanges: clear the mark of generation Gen
	MsgStrong      Kind = 19 // between replicas of a strong partition: Strong
	MsgBeats       Kind = 20 // heartbeats of strong partitions, and answers to them: Strong
	MsgSlice       Kind = 21 // one slice of a partition, for a backup: Scan, Values
	MsgSliceReply  Kind = 22 // Slice, nil if the strong log is gone; or Reason
	MsgPoll        Kind = 23 // the changes of a partition, for a watch: Poll, Position, Prefix, Gen, Limit, SinceMS
	MsgPollReply   Kind = 24 // Gen, Rows, More, Behind and Position, which is nil for a reset; or Reason
	KindCount      Kind = 25
)

var kindNames = [KindCount]string{"", "write", "hint", "write_ack", "read", "read_reply", "forward", "forwarded",
	"scan", "scan_reply", "hint_notice", "hint_pull", "hint_page", "hint_done", "exchange", "round_ask", "round_word",
	"mark", "mark_met", "strong", "beats",
	"slice", "slice_reply", "poll", "poll_reply"}

func (k Kind) String() string {
	if k < KindCount {
		return kindNames[k]
	}
	return "unknown"
}

// IsReply reports whether messages of this kind are routed by ID, to the shard that asked. All others are
// routed by partition.
func (k Kind) IsReply() bool {
	return k == MsgWriteAck || k == MsgReadReply || k == MsgForwarded || k == MsgScanReply || k == MsgHintPage ||
		k == MsgSliceReply || k == MsgPollReply
}

// Message is a message between shards of different nodes. One flat struct serves all kinds, so the body
// needs no allocation of its own. Each field's comment lists the kinds that use it, and the codec encodes
// it only for those.
type Message struct {
	Kind Kind
	From hashring.SID // not encoded: known from the connection's hello
	To   hashring.SID // not encoded: implied by the connection

	// In every message.
	RingVersion uint64 // of the sender
	Epoch       uint64 // of the partition, as the sender planned
	Partition   uint32
	ID          uint64 // chosen by the requester, with its shard in the top byte; echoed in the reply

	Bucket hashring.BucketID // write, hint, read, scan, pull rows
	Key    []byte            // write, hint, read; scan: inclusive start
	Hash   uint64            // murmur3 of bucket name and key: write, hint, read
	Object *version.Object   // write, hint, read reply
	Target hashring.SID      // hint: the owner it is meant for
	Reason quorum.Reason     // replies; ReasonNone: done
	// Fallback in a read asks for the key's hints. In a reply it means that Object came from hints.
	Fallback bool
	// Unless in a read is the Object.Hash of the asker's copy, or 0. A replica with that
	// version replies Same instead of an Object (E17).
	Unless uint64
	// Same in a forward marks a repeat: its request is the one that the owner has kept .
	Same bool
	// Timeout is the time left until the client's deadline: forward, write, read, scan. In a write it
	// marks a new value (E9): the coordinator of a last-write-wins bucket sets it, repairs do not.
	Timeout time.Duration

	Request *Request // forward
	Reply   *Reply   // forwarded
	// Echo is the owner's clock: its current reading in MsgForwarded, and the last reading that the
	// forwarder received in MsgForward.
	Echo Echo

	Prefix []byte // scan, poll
	Cursor []byte // scan, hint pull: exclusive start, empty: from the beginning; scan reply: last key looked at
	Limit  uint32 // scan, hint pull: maximum rows; poll: maximum bytes
	Values bool   // scan
	Rows   []Row  // scan reply, hint page, hint done (without objects)
	More   bool   // scan reply, hint page; hint notice: unused

	End     []byte // scan: exclusive upper bound; empty: none
	Reverse bool   // scan: from End downwards

	// Behind in a scan or poll reply means that the sender may lack acknowledged writes (E18). Rows of an eventual bucket
	// then include tombstones. For a strong bucket, Gen is the sender's applied index.
	Behind bool

	Scan  *ScanRequest // slice
	Slice *Slice       // slice reply

	Poll     PollKind  // poll
	Position *Position // poll and its reply
	SinceMS  int64     // poll: see WatchRequest.SinceMS

	Exchange *antientropy.Message // exchange
	N        uint8                // exchange: selects the tree by its buckets' n
	Round    *RoundMessage        // round ask and its answer
	Gen      uint64               // mark, mark met; poll and its reply: the poll's number
	// Strong holds messages for one partition's log, in order (PROTOCOLS.md, 3). In MsgBeats each names
	// its own partition. The header's Epoch does not apply to them.
	Strong []*strong.Message
}

// IsFor reports whether a MsgBeats holds heartbeats for the given shard. Sender and receiver may have
// different numbers of shards.
func (m *Message) IsFor(shard, shards int) bool {
	return slices.ContainsFunc(m.Strong, func(s *strong.Message) bool { return int(s.Partition)%shards == shard })
}

// RoundMessage is a request or answer in a purge round. Exactly one of Report and Confirmation is set. A
// request fills in only its Ask field.
type RoundMessage struct {
	Report       *antientropy.Report
	Confirmation *antientropy.Confirmation
	Survey       bool // with Confirmation: fill in Seen
}

// Row is one key of a slice.
type Row struct {
	Bucket hashring.BucketID
	Key    []byte
	Object *version.Object
	Target hashring.SID // hints
	Gen    uint64       // hints: changes with every rewrite of the hint; slices: the fingerprint
	Cursor []byte       // hints: where the next pull starts; opaque

	Version uint64 // leaf rows: the record's Object.Hash() when it was written
	Leaf    uint16 // leaf rows
	Damaged bool   // objects, hints: the record exists but is damaged (D4)

	Strong *strong.Value // rows of strong buckets: instead of Object
}

// Echo is a reading of a process's monotonic clock that a peer sends back to it. Boot identifies the
// process, since the clock's origin changes with each start.
type Echo struct {
	Boot uint64
	At   time.Duration
}

// Size returns the approximate size of the row's value.
func (r *Row) Size() int { return BytesOf(r.Object, r.Strong) }

// BytesOf returns the size of an object and of a strong value together. Either may be nil.
func BytesOf(o *version.Object, s *strong.Value) int {
	n := o.Size()
	if s != nil {
		n += len(s.Data)
	}
	return n
}

// ShardOf returns the shard that a reply with this id belongs to.
func ShardOf(id uint64) int { return int(id >> 56) }
