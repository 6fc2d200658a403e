package strong

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
)

// Storage is one partition's view of the shard's batch and overlay. Reads see every staged Write, durable
// or not. A missing row is nil without an error; a damaged row is always an error (D4).
type Storage interface {
	// Stage adds w to the current step's batch.
	Stage(w Write)
	// Entry returns a log entry after Hard.Base.
	Entry(index uint64) (*Entry, error)
	Value(generation uint64, b hashring.BucketID, key []byte) (*Value, error)
	Completion(generation uint64, id RequestID) (*Completion, error)
	// Take reports whether the store has room for one more snapshot. If so, Release follows when that ends. An urgent
	// one, which writes wait for, must not have to wait for paced transfers.
	Take(d Direction, urgent bool) bool
	Release(d Direction)
}

// Direction says which end of a snapshot a store is.
type Direction uint8

const (
	Sending Direction = iota
	Receiving
)

// WriteKind says what a Write changes.
type WriteKind uint8

const (
	PutHard        WriteKind = iota + 1 // Hard
	PutEntry                            // Entry
	CutTail                             // drop log entries from Index on
	CutHead                             // drop log entries up to Index
	PutValue                            // Generation, Row: bucket, key, value
	DropValue                           // Generation, Row: bucket, key
	PutCompletion                       // Generation, Row: Done
	Expire                              // Generation: completion records stamped before StampMS may be dropped at any time
	DropGeneration                      // all values and completion records of Generation
)

// Write is one durable effect. All writes of a step go into one synced batch, in
// their order; batches are synced in order (D1).
type Write struct {
	Kind       WriteKind
	Hard       Hard
	Entry      *Entry
	Index      uint64
	Generation uint64
	Row        Row
	StampMS    int64
	// OldExpiryMS is the expiry of the value that PutValue or DropValue replaces, so that the storage can keep
	// PartExpiries without a read.
	OldExpiryMS int64
	// Lazy marks the result of applying an entry. The log can reproduce it, so it may become durable after
	// the step's batch: in order with other lazy writes, and no later than the next non-lazy write other
	// than PutEntry. Reads see it at once.
	Lazy bool
}

// Send is a message to another replica. It may be sent once batch Gate is durable, or at once if Gate is
// 0.
type Send struct {
	To   hashring.SID
	Gate uint64
	Msg  *Message
}

// Load asks for a slice of a generation's values or completion records, starting after the cursor After:
// at least one row, at most Rows, and about Bytes. The caller passes the result to Loaded. Everything
// staged before the Load, lazy or not, must be durable when the slice is read. The cursor of a value is its
// bucket, big-endian, and its key.
//
// A Load of PartLog asks for the entries after Index from the history, at most up to Upto. Its result goes to
// LoadedEntries.
type Load struct {
	Token       uint64
	Part        Part
	Generation  uint64
	After       []byte
	Index, Upto uint64
	Rows        int
	Bytes       int
	Scrub       bool // large values may come without their data; see Value.Omitted
}

// Charge is background work that has been done. The caller passes Token to Paid once its pacer has granted it.
type Charge struct {
	Token   uint64
	Bytes   int
	Read    int // rows read in order
	Written int // rows written
}

// ProposalKind says what a replica reports to the failover controller.
type ProposalKind uint8

const (
	// Activate: this store leads Epoch and its barrier is committed (T3 needs it).
	Activate ProposalKind = iota + 1
	// Silent: the primary of Epoch has not been heard for Options.Silence.
	Silent
	// AskOut: the primary of Epoch asks for a successor, preferably Prefer if set.
	AskOut
	// LearnerReady: Prefer has caught up twice in a row and may join by T2.
	LearnerReady
	// Stalled: this store's disk is stalled, so it should not lead for a while.
	Stalled
	// Spare: the primary of Epoch leads more than its share of partitions. Prefer leads fewer and has the
	// whole log.
	Spare
	// Hot: the primary of Epoch serves Rate requests a second for hot keys. Prefer, if set, keeps up with the
	// log.
	Hot
	// Lagging: this member is far behind the primary of Epoch, so it should not lead yet.
	Lagging
)

func (k ProposalKind) String() string {
	return [...]string{"none", "activate", "silent", "ask_out", "learner_ready", "stalled", "spare", "hot", "lagging", "unknown"}[min(k, 9)]
}

// Proposal is the replica's part of a Report. It is repeated until the configuration changes.
type Proposal struct {
	Kind      ProposalKind
	Epoch     uint64
	Prefer    hashring.SID
	Last      Position // end of this store's durable log
	LogIntact bool     // the store may lead: it has lost no data and its values match their sum
	Rate      float64  // Hot
}

// Out is the output of a step. The caller owns its slices until Recycle.
type Out struct {
	Staged    bool // the step staged a non-lazy write
	Sends     []Send
	Replies   []Reply // they reveal nothing that could be lost
	Loads     []Load
	Charges   []Charge
	Proposals []Proposal
	WantRing  uint64        // fetch the ring state: a peer uses this epoch, or knows of newer learners
	Wake      time.Duration // step again by then if nothing happens; 0: never
	Err       error         // the storage failed a read: the store is suspect
	// HistoryInFlight is the bytes of entries from the history that are not acked yet. The caller can bound their sum
	// over all partitions by delaying Loads.
	HistoryInFlight int
}
