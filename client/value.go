package client

import (
	"time"

	"github.com/quoratedb/quorate/protocol"
)

// Context is an opaque token for the versions of a key that a client has seen. A write that carries it
// replaces exactly those versions. It can be stored and passed around as text, but is valid only for its
// own bucket and key.
type Context string

// Receipt counts the stores that took part in a request.
type Receipt struct {
	N         int // owners of the key
	Need      int // the requested W or R
	Acks      int // distinct stores that counted toward the quorum
	Owners    int // owners among Acks
	Fallbacks int // fallbacks among Acks
	Synced    int // writes: stores that had fsynced before they acknowledged
	// Zones is the number of zones in which those stores lie. It is 0 in a cluster without zones, and for strong reads.
	Zones int
	// Age is 0 unless a read was answered from the node's cache (see BucketConfig.Cache). The counts are then
	// those of a read that began at most this long ago.
	Age time.Duration
}

func (r Receipt) String() string {
	return protocol.Receipt{
		N:         r.N,
		Need:      r.Need,
		Acks:      r.Acks,
		Owners:    r.Owners,
		Fallbacks: r.Fallbacks,
		Synced:    r.Synced,
		Zones:     r.Zones,
		AgeMS:     int(r.Age.Milliseconds()),
	}.String()
}

func receiptOf(r protocol.Receipt) Receipt {
	return Receipt{
		N:         r.N,
		Need:      r.Need,
		Acks:      r.Acks,
		Owners:    r.Owners,
		Fallbacks: r.Fallbacks,
		Synced:    r.Synced,
		Zones:     r.Zones,
		Age:       msDuration(int64(r.AgeMS)),
	}
}

// parseReceipt parses the receipt of a result in a batch.
func parseReceipt(text string) Receipt { return receiptOf(protocol.ParseReceipt([]byte(text))) }

// Value is the result of a read.
type Value struct {
	Data        []byte // nil after Head
	ContentType string
	Size        int64 // value length in bytes; Head sets it too

	// Count is the number of values that Context covers. It is above 1 only with Newest, or after the Merge
	// of an Update. It is 0 only when Update or Swap pass a missing key.
	Count int

	Context Context // pass it to With; empty in a strong bucket
	ETag    ETag    // the version
	Receipt Receipt
	Node    string // the coordinating node

	// TTL is the time that a value in a strong bucket had left, or 0 if it does not expire. A read in an eventual
	// bucket does not report it: there it is always 0, even if the value expires.
	TTL time.Duration

	// Level names the level at which a strong bucket served the read, such as "leader". It is "" in an eventual bucket.
	Level string

	// Stale is set by Consistency(Stale). The value is then the committed state at log index Applied of
	// its partition.
	Stale   bool
	Applied uint64
}

// Sibling is one of several concurrent values.
type Sibling struct {
	Data        []byte
	ContentType string
	ETag        ETag
	// Stamp is the write's hybrid clock value: Unix milliseconds in the high bits and a counter in the low
	// bits. It orders siblings for display, not causally.
	Stamp uint64
}

// Time returns the time of the write by its coordinator's clock.
func (s *Sibling) Time() time.Time { return time.UnixMilli(int64(s.Stamp >> stampShift)) }

// stampShift is the number of counter bits in a stamp.
const stampShift = 16

// Result describes a successful write.
type Result struct {
	Context Context // covers only this write and the context it carried
	ETag    ETag    // the new value's ETag; in a strong bucket, also a fencing token
	Receipt Receipt
	Node    string // the coordinating node
	// Created reports that the key had no value before. It is set only with IfAbsent.
	Created bool
	// Attempts is the number of attempts. All of them used the same idempotency key.
	Attempts int
}
