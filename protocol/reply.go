package protocol

import (
	"bytes"
	"strconv"
	"time"
)

// Reply is what a client learns about one Request, whichever port it uses. A field that does not apply is zero.
type Reply struct {
	// Status is the HTTP status. Frames report siblings as 300 without a code, where HTTP says 409.
	Status    uint16
	Outcome   Outcome
	RequestID [16]byte

	// These are set if Status is 400 or above.
	Code       string // the name of a Code; a client must pass on a name that it does not know
	Detail     string // one sentence; it never contains a key or a value
	Retryable  bool
	RetryAfter time.Duration // in whole milliseconds
	Quorum     bool          // Receipt and Failed tell how close the request came to its quorum
	Failed     []Failure
	Owners     []string // node names, with NotOwner

	// These describe what a read has found.
	Value       []byte // with status 200, except for OpHead
	ContentType string
	Size        uint64    // of the value in bytes, also for OpHead
	Siblings    uint32    // the number of live siblings; 0 unless there are several
	Values      []Sibling // the siblings, newest first, unless the request asked for the newest

	// These name the key's version in an eventual bucket.
	HasETag bool
	ETag    uint64 // AppendETag formats it
	Context string // a causal token
	// ContextBuffer, if not nil, is sent instead of Context, so that a node needs no allocation. A decoded
	// reply never has it.
	ContextBuffer []byte

	Strong StrongReply

	// These tell who served the request.
	Receipt     Receipt
	ServedBy    string // the coordinating node
	RingVersion uint64
	HasPlace    bool // Epoch and Partition are given
	Epoch       uint64
	Partition   uint32
}

// StrongReply is the part of a Reply that only strong buckets and counters have.
type StrongReply struct {
	Version Version // the ETag; zero if there is none
	Again   bool    // of a write: an earlier copy of the request had already been applied
	Counted bool    // Count is the value of a counter
	Count   int64

	// These describe a read.
	Level   Level // the one that was used
	Stale   bool  // Applied is the log index that the read reflects
	Applied uint64
	Hot     bool          // the client should spread its leader reads of the key over the replicas
	TTL     time.Duration // the time that the value has left, in whole milliseconds; 0 if it does not expire
}

// Receipt counts the stores that took part in a request.
type Receipt struct {
	N         int // full owners the key has
	Need      int // W or R that was asked for
	Acks      int // distinct stores that counted
	Owners    int // of which owners
	Fallbacks int // of which fallbacks holding a hint
	Synced    int // writes: stores that had fsynced before they acked
	// Zones is the number of zones in which those stores lie. It is 0 in a cluster without zones, and for strong reads.
	Zones int
	// AgeMS is 0 unless a read was answered from the cache. It is then the milliseconds, rounded up, since the
	// read that filled the cache began; the counts are that read's. It is never sent to a peer.
	AgeMS int
}

// counts returns the fields in the order of receiptNames.
func (r *Receipt) counts() [7]*int {
	return [7]*int{&r.N, &r.Need, &r.Acks, &r.Owners, &r.Fallbacks, &r.Synced, &r.Zones}
}

var receiptNames = [...]string{"n", "need", "acks", "owners", "fallbacks", "synced", "zones"}

// Append appends the receipt as its HTTP header has it: "n=3, need=2, acks=2, owners=2, fallbacks=0, synced=2".
// "zones" and "age_ms" follow unless they are 0.
func (r Receipt) Append(b []byte) []byte {
	for i, count := range r.counts() {
		if count == &r.Zones && r.Zones == 0 {
			continue
		}
		if i > 0 {
			b = append(b, ", "...)
		}
		b = append(b, receiptNames[i]...)
		b = append(b, '=')
		b = strconv.AppendInt(b, int64(*count), 10)
	}
	if r.AgeMS != 0 {
		b = append(b, ", age_ms="...)
		b = strconv.AppendInt(b, int64(r.AgeMS), 10)
	}
	return b
}

func (r Receipt) String() string { return string(r.Append(nil)) }

// ParseReceipt parses what Append writes. It ignores fields that are unknown or above 65,536, and leaves missing ones 0.
func ParseReceipt(text []byte) (r Receipt) {
	for field := range bytes.SplitSeq(text, []byte{','}) {
		name, digits, _ := bytes.Cut(bytes.TrimSpace(field), []byte{'='})
		n, err := strconv.ParseUint(string(digits), 10, 32)
		if err != nil || n > 1<<16 {
			continue
		}
		for i, count := range r.counts() {
			if string(name) == receiptNames[i] {
				*count = int(n)
			}
		}
		if string(name) == "age_ms" {
			r.AgeMS = int(n)
		}
	}
	return r
}

// Failure names a node that did not count towards the quorum, and the reason.
type Failure struct{ Node, Reason string }

// Sibling is one of several concurrent values.
type Sibling struct {
	Actor, Counter uint64 // its dot; SiblingETag formats it
	HLC            uint64 // its timestamp
	ContentType    string
	Value          []byte
}
