package antientropy

import (
	"fmt"
	"strings"
)

// Kind is the type of an exchange message. Requests are even, and each reply is the next odd number.
type Kind uint8

// The leading replica sends the requests. The comments list the fields that each kind uses.
const (
	MsgOpen         Kind = 0  // Digests: the root
	MsgOpenReply    Kind = 1  // Digests: the root and, if it differs, its children; or Reason
	MsgDigests      Kind = 2  // Level, Nodes
	MsgDigestsReply Kind = 3  // Digests, in the order of Nodes
	MsgCompare      Kind = 4  // Nodes: leaves; After, Upto; Rows: mine in that range, or Theirs: send yours
	MsgCompareReply Kind = 5  // Rows: my versions (0: absent) of the differing keys, or of all if Theirs; Upto
	MsgLook         Kind = 6  // Rows: your Version at the first look, my clock as Object; Moving: indexes of rows that I changed
	MsgLookReply    Kind = 7  // Rows with objects; Want, Moving: indexes into the request; Limit: rows processed
	MsgFetch        Kind = 8  // Nodes: leaves that I lack; Digests: yours at the first look; After
	MsgFetchReply   Kind = 9  // Rows with objects; Upto; Moving: indexes into Nodes of skipped leaves
	MsgPush         Kind = 10 // Rows with objects
	MsgPushReply    Kind = 11 // the rows are merged and synced
	MsgEnd          Kind = 12 // the exchange is over; has no reply, may be lost
	MsgWorking      Kind = 13 // answers a repeated request that still waits for the pacer or the disk
	MsgStay         Kind = 14 // the leading end waits for its pacer or disk; has no reply
	KindCount       Kind = 15
)

var kindNames = [KindCount]string{"open", "open_reply", "digests", "digests_reply", "compare", "compare_reply",
	"look", "look_reply", "fetch", "fetch_reply", "push", "push_reply", "end", "working", "stay"}

func (k Kind) String() string {
	if k < KindCount {
		return kindNames[k]
	}
	return "unknown"
}

// IsReply reports whether the message goes to the leading end.
func (k Kind) IsReply() bool { return k%2 == 1 }

// Message is one flat struct for all kinds. The Kind constants list the fields of each.
type Message struct {
	Kind       Kind
	Exchange   uint64 // chosen by the leading end, echoed
	Step       uint32 // numbers the requests from 1; echoed, to detect late replies
	Epoch      uint64
	Generation uint64 // purge generation
	Thorough   bool   // see Config.Thorough
	Reason     Reason // replies; ReasonNone: done

	Level   uint8
	Nodes   []uint16
	Digests []Digest
	After   Pos
	Upto    Pos
	Theirs  bool
	Rows    []Row
	Want    []uint16
	Moving  []uint16
	Limit   uint16
}

// Size returns the approximate encoded size: 40 bytes of headers, 10 per digest (1 if empty), 1 per node
// since most are adjacent, and the fields that are set in each row.
func (m *Message) Size() uint64 {
	const encodingSaves = 24 // bytes of a sibling: its dot and a common content type are named by their positions
	n := 40 + len(m.Nodes) + len(m.Digests) + len(m.After.Key) + len(m.Upto.Key) + 2*len(m.Want) + 2*len(m.Moving)
	for i := range m.Digests {
		if m.Digests[i].Keys != 0 {
			n += 9
		}
	}
	for i := range m.Rows {
		r := &m.Rows[i]
		n += 2 + len(r.Key) // bucket and length usually take a byte each
		if r.Version != 0 {
			n += 8
		}
		if r.Object != nil && m.Kind == MsgLook {
			n += clockSize(r.Object)
		} else if r.Object != nil {
			n += r.Object.Size() - encodingSaves*len(r.Object.Siblings)
		}
	}
	return uint64(n)
}

func (m *Message) String() string {
	var b strings.Builder
	b.WriteString(m.Kind.String())
	if m.Reason != ReasonNone {
		fmt.Fprintf(&b, ": %v", m.Reason)
	}
	part := func(n int, what string) {
		if n > 0 {
			fmt.Fprintf(&b, ", %d %s", n, what)
		}
	}
	part(len(m.Nodes), "nodes")
	part(len(m.Digests), "digests")
	part(len(m.Rows), "rows")
	part(len(m.Want), "wanted")
	part(len(m.Moving), "moving")
	return b.String()
}

// Reason says why an exchange ended early. The set is closed, so it can be a metric label.
type Reason uint8

const (
	ReasonNone       Reason = iota
	ReasonEpoch             // the ends are in different epochs of the partition
	ReasonGeneration        // or purge generations (E6)
	ReasonRebuilding        // a tree is missing, or has been replaced
	ReasonNotFull           // the peer is not a full owner
	ReasonBusy              // the peer is already in an exchange of this partition
	ReasonYielded           // both ends started one; the lower sid continues
	ReasonTimeout           // no answer, after some re-sends
	ReasonRead              // rows could not be read
	ReasonMerge             // objects could not be merged: no space, or overload
	ReasonGarbled           // the peer sent an invalid message
	ReasonStopped           // the core ended it
	ReasonCount             // the number of reasons
)

var reasonNames = [ReasonCount]string{"none", "epoch", "generation", "rebuilding", "not_full", "busy", "yielded",
	"timeout", "read", "merge", "garbled", "stopped"}

func (r Reason) String() string {
	if r < ReasonCount {
		return reasonNames[r]
	}
	return "unknown"
}

// LoadKind says what an exchange wants read.
type LoadKind uint8

const (
	LoadLeafRows LoadKind = iota + 1 // leaf rows of Leaves in (After, Upto], in order
	LoadObjects                      // the newest objects of Keys, including staged ones, in order; nil if absent
)

// Load is a potentially slow read. It returns at most MaxRows rows and about MaxBytes, but always at least
// one row if any exist. Leaf rows have bucket, key, hash and version, and only those of this tree's n are
// returned.
type Load struct {
	Kind     LoadKind
	Leaves   []uint16
	After    Pos
	Upto     Pos
	Keys     []Row // bucket, key and hash
	MaxRows  int
	MaxBytes int
}

// Loaded is the result of a Load. Last is the position of the last leaf row read, whatever its n.
type Loaded struct {
	Rows []Row
	Last Pos
	More bool
	Err  error
}

// Do is the action that a step asks for. At most one of Load, Apply and Send is set.
type Do struct {
	Load *Load
	// Apply holds rows to pass through Strip (E6) and merge. Call Applied when they are durable.
	Apply []Row
	Send  *Message
	// Wake is when to call Wake if nothing else happens; 0: never.
	Wake Duration
	Done *Result // the exchange is over; Send, if set, tells the other end
}
