package strong

import (
	"fmt"
	"strings"
	"time"

	"github.com/quoratedb/quorate/hashring"
)

// MessageKind is the type of a message between two replicas of a partition.
type MessageKind uint8

// The comments list the fields that each kind uses. Every request also carries the sender's Epoch, which
// the reply echoes.
const (
	MsgSeal      MessageKind = 1 // primary: promise my epoch
	MsgSealAck   MessageKind = 2 // LogIntact, Last, Commit
	MsgNak       MessageKind = 3 // Promised: above Epoch, so the requester's epoch is over
	MsgPull      MessageKind = 4 // new primary: send the entries after Prev.Index
	MsgPullReply MessageKind = 5 // Prev: as in my log; Entries; Last; Gone: already cut
	// Prev, Entries, Commit, Safe, Round, Asked; SumAt, Sum: my sum at an index; Differs: your values are wrong
	MsgAppend MessageKind = 6
	// Match, Applied, LogIntact, Round, WallMS, Differs, Asked, Lease; SumAt, Sum: my offset. With Reject: the request's
	// Prev, Match: retry after it, no WallMS
	MsgAppendAck      MessageKind = 7
	MsgConfirm        MessageKind = 8  // Round
	MsgConfirmAck     MessageKind = 9  // Round, LogIntact
	MsgReadIndex      MessageKind = 10 // replica: ID
	MsgReadIndexReply MessageKind = 11 // ID, Match: the confirmed index; Reject: I am not the primary
	MsgPeek           MessageKind = 12 // quorum read: ID, Bucket, Key
	MsgPeekReply      MessageKind = 13 // ID, LogIntact, Promised, Last, Commit, Value: the key's newest, Open: not known to be committed
	MsgSnapOffer      MessageKind = 14 // Prev: the base of my log, which yours does not reach; Round, Commit
	// Part, Prev: start of the snapshot (zero: start one), After, Match: for PartLog, send the entries after it
	MsgSnapAsk MessageKind = 15
	// Part, Prev, After, Match echoed; Rows or Entries; Next, More; Commit: my applied index; LogTimeMS; Gone: start over
	MsgSnapReply     MessageKind = 16
	MsgRelease       MessageKind = 17 // primary: the lease of my epoch is over
	MessageKindCount MessageKind = 18
)

var messageNames = [MessageKindCount]string{"", "seal", "seal_ack", "nak", "pull", "pull_reply", "append",
	"append_ack", "confirm", "confirm_ack",
	"read_index", "read_index_reply", "peek", "peek_reply", "snap_offer", "snap_ask", "snap_reply", "release"}

func (k MessageKind) String() string {
	if k < MessageKindCount {
		return messageNames[k]
	}
	return "unknown"
}

// Part identifies a section of a snapshot.
type Part uint8

// The parts, in the order in which they are pulled.
const (
	PartValues      Part = iota // values by bucket and key
	PartCompletions             // completion records
	PartLog                     // entries applied while the first two were read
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
	Part      Part
	After     []byte // the storage's opaque cursor
	Next      []byte
	Rows      []Row
	LogTimeMS int64
	WallMS    int64 // the sender's clock; 0: not given
	SumAt     uint64
	Sum       uint64
	Asked     time.Duration // the primary's Now.Boot if it asks for a lease; echoed in the grant
	Lease     time.Duration // the sender promises no later epoch for this long after receiving the Append
	Differs   bool          // the follower's values differ from the primary's
	LogIntact bool          // the sender has lost no data, so it counts
	Reject    bool
	Open      bool
	More      bool
	Gone      bool
	// Idle marks an idle heartbeat or its ack. No request waits for it, so the driver may batch it with
	// those of other partitions, and then sets Partition.
	Idle      bool
	Partition uint32
}

// Size returns the approximate encoded size in bytes.
func (m *Message) Size() int {
	n := 64 + len(m.Key) + len(m.After) + len(m.Next) + m.Value.Size()
	for _, e := range m.Entries {
		n += e.Size()
	}
	for i := range m.Rows {
		r := &m.Rows[i]
		n += 64 + len(r.Key) + r.Value.Size()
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
	field(alwaysHasPrev || rejects || m.Prev != Position{}, "prev", m.Prev)
	field(k == MsgSealAck || k == MsgPullReply || k == MsgPeekReply, "last", m.Last)
	for i, e := range m.Entries {
		if i == 3 && len(m.Entries) > 4 {
			fmt.Fprintf(&b, " ... %d more", len(m.Entries)-i)
			break
		}
		fmt.Fprintf(&b, " [%v]", e)
	}
	field(k == MsgAppend || k == MsgPeekReply || k == MsgSnapReply || k == MsgSnapOffer, "commit", m.Commit)
	field(m.Safe > 0, "safe", m.Safe)
	field(k == MsgAppendAck || k == MsgReadIndexReply || m.Match > 0, "match", m.Match)
	field(m.Round > 0, "round", m.Round)
	field(m.Promised > 0, "promised", m.Promised)
	field(m.Lease > 0, "lease", m.Lease)
	field(k == MsgPeek, "key", string(m.Key))
	if k == MsgPeekReply {
		field(true, "value", drawValue(m.Value))
	}
	field(len(m.Rows) > 0, "rows", len(m.Rows))
	for _, f := range []struct {
		set  bool
		name string
	}{
		{m.Reject, "reject"},
		{m.Open, "open"},
		{m.More, "more"},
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
