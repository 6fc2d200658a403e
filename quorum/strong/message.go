package strong

import (
	"fmt"
	"strings"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/bulk"
)

// MessageKind is the type of a message between two replicas of a partition.
type MessageKind uint8

// The comments list the fields that each kind uses. Every request also carries the sender's Epoch, which
// the reply echoes.
const (
	MsgSeal    MessageKind = 1 // primary: promise my epoch
	MsgSealAck MessageKind = 2 // LogIntact, Last, Commit
	MsgNak     MessageKind = 3 // Promised: above Epoch, so the requester's epoch is over
	MsgPull    MessageKind = 4 // new primary: send the entries after Prev.Index
	// Prev: as in my log; Entries; History; Last; Commit; LogIntact: I could lead; Gone: not even in my history
	MsgPullReply MessageKind = 5
	// Prev, Entries, History, Commit, Safe, Round, Asked; SumAt, Sum: my sum at an index; Differs: your values are wrong
	MsgAppend MessageKind = 6
	// Match, Applied, LogIntact, Round, WallMS, Differs, Scrubbing, Asked, Lease; SumAt, Sum: my offset. With Reject: the
	// request's Prev, Match: retry after it, Commit, no WallMS
	MsgAppendAck      MessageKind = 7
	MsgConfirm        MessageKind = 8  // Round
	MsgConfirmAck     MessageKind = 9  // Round, LogIntact
	MsgReadIndex      MessageKind = 10 // replica: ID
	MsgReadIndexReply MessageKind = 11 // ID, Match: the confirmed index; Reject: I am not the primary
	MsgPeek           MessageKind = 12 // quorum read: ID, Bucket, Key
	MsgPeekReply      MessageKind = 13 // ID, LogIntact, Promised, Last, Commit, Value: the key's newest, Open: not known to be committed
	MsgSnapAsk        MessageKind = 14 // my values are wrong: send a snapshot
	MsgSnapshot       MessageKind = 15 // primary: Copy; Prev: the base of my log; Urgent
	MsgSnapshotAck    MessageKind = 16 // Copy; Differs: it does not match its sum
	MsgRelease        MessageKind = 17 // primary: the lease of my epoch is over
	MessageKindCount  MessageKind = 18
)

var messageNames = [MessageKindCount]string{"", "seal", "seal_ack", "nak", "pull", "pull_reply", "append",
	"append_ack", "confirm", "confirm_ack",
	"read_index", "read_index_reply", "peek", "peek_reply", "snap_ask", "snapshot", "snapshot_ack", "release"}

func (k MessageKind) String() string {
	if k < MessageKindCount {
		return messageNames[k]
	}
	return "unknown"
}

// Part identifies a section of a snapshot.
type Part uint8

// The parts, in the order in which they are sent.
const (
	PartValues      Part = iota // values by bucket and key
	PartCompletions             // completion records
	PartLog                     // applied entries
	// PartExpiries is in no snapshot. It is the keys that have an expiry, ordered by it. Their values need
	// only ExpiryMS, and a cursor begins with that, big-endian.
	PartExpiries
)

// Row is one item of a snapshot: a key with its value, or a completion record.
type Row struct {
	Bucket hashring.BucketID
	Key    []byte
	Value  *Value
	Done   *Completion
}

// size returns the approximate encoded size in bytes.
func (r *Row) size() int {
	const versionAndLengths = 24
	if r.Done != nil {
		return 2 * versionAndLengths
	}
	return versionAndLengths + len(r.Key) + len(r.Value.Data) + len(r.Value.ContentType)
}

// Message is one flat struct for all kinds. The MessageKind constants list the fields of each.
type Message struct {
	Kind      MessageKind
	Epoch     uint64
	Prev      Position
	Last      Position
	Entries   []*Entry
	Commit    uint64
	Safe      uint64 // every member and learner has applied and synced this much
	Round     uint64 // confirmation round
	Match     uint64
	Applied   uint64 // durably
	Promised  uint64
	ID        uint64
	Bucket    hashring.BucketID
	Key       []byte
	Value     *Value
	Copy      *bulk.Message[Slice]
	WallMS    int64 // the sender's clock; 0: not given
	SumAt     uint64
	Sum       uint64
	Asked     time.Duration // the primary's Now.Boot if it asks for a lease; echoed in the grant
	Lease     time.Duration // the sender promises no later epoch for this long after receiving the Append
	Differs   bool          // the follower's values differ from the primary's
	LogIntact bool          // the sender has lost no data, so it counts
	Reject    bool
	Open      bool
	Scrubbing bool // the sender is scrubbing to find out why its sum differs
	History   bool // Prev has no epoch: the entries fit a log that is committed up to Prev.Index
	Gone      bool
	Urgent    bool // writes wait for this snapshot
	// Idle marks an idle heartbeat or its ack. No request waits for it, so the driver may batch it with
	// those of other partitions, and then sets Partition.
	Idle      bool
	Partition uint32
}

// Size returns the approximate encoded size in bytes.
func (m *Message) Size() int {
	n := 64 + len(m.Key) + m.Value.Size() + sizeOf(m.Entries)
	if c := m.Copy; c != nil {
		n += 64 + len(c.At) + len(c.Batch.Next) + c.Batch.Rows.Size()
	}
	return n
}

func (m *Message) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%v e%d", m.Kind, m.Epoch)
	field := func(show bool, name string, v any) {
		if show {
			fmt.Fprintf(&b, " %s %v", name, v)
		}
	}
	k := m.Kind
	alwaysHasPrev := k == MsgAppend || k == MsgPull || k == MsgPullReply
	rejects := k == MsgAppendAck && m.Reject
	field(alwaysHasPrev || rejects, "prev", m.Prev)
	field(k == MsgSealAck || k == MsgPullReply || k == MsgPeekReply, "last", m.Last)
	for i, e := range m.Entries {
		if i == 3 && len(m.Entries) > 4 {
			fmt.Fprintf(&b, " ... %d more", len(m.Entries)-i)
			break
		}
		fmt.Fprintf(&b, " [%v]", e)
	}
	field(k == MsgAppend || k == MsgPeekReply, "commit", m.Commit)
	field(m.Safe > 0, "safe", m.Safe)
	field(k == MsgAppendAck || k == MsgReadIndexReply || m.Match > 0, "match", m.Match)
	field(m.Round > 0, "round", m.Round)
	field(m.Promised > 0, "promised", m.Promised)
	field(m.Lease > 0, "lease", m.Lease)
	field(k == MsgPeek, "key", string(m.Key))
	if k == MsgPeekReply {
		field(true, "value", drawValue(m.Value))
	}
	if c := m.Copy; c != nil {
		fmt.Fprintf(&b, " %v", c)
		field(len(c.Batch.Rows.Rows) > 0, "rows", len(c.Batch.Rows.Rows))
		field(len(c.Batch.Rows.Entries) > 0, "entries", len(c.Batch.Rows.Entries))
	}
	for _, f := range []struct {
		set  bool
		name string
	}{
		{m.Reject, "reject"},
		{m.Open, "open"},
		{m.History, "history"},
		{m.Gone, "gone"},
		{m.Differs, "differs"},
		{m.Kind == MsgSealAck && !m.LogIntact, "not full"},
	} {
		if f.set {
			b.WriteString(" " + f.name)
		}
	}
	return b.String()
}

func drawValue(v *Value) string {
	switch {
	case v == nil:
		return "absent"
	case v.Tombstone:
		return fmt.Sprintf("deleted@%v", v.Version)
	}
	return fmt.Sprintf("%s@%v", v.Data, v.Version)
}
