package wire

import (
	"errors"
	"fmt"
	"time"

	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// Messages between a client and a node; docs/FRAMES.md has the byte layouts. Like everything in this
// package they are canonical: the decoder rejects unknown flags and flags set for empty fields.
//
// All text fields are stored together after the numbers, so the decoder can allocate one string and slice
// it. A typical PUT or GET costs one allocation, or none if the text repeats (TextCache).

// ClientMin and ClientMax are the client message versions this binary supports; the handshake picks one.
// Version 2 added strong buckets: increments, and Strong in replies.
const ClientMin, ClientMax uint16 = 1, 3

// Decoder limits, in bytes. The request limits exceed the API's, so that an oversized request gets the
// proper API error.
const (
	// MaxClientKey limits a key.
	MaxClientKey = 16 << 10
	// MaxClientText limits one text field. A context with version.MaxContextActors actors takes 25 KiB.
	MaxClientText = 32 << 10
	// MaxClientRequest limits an encoded request: the largest value plus all other fields at their limits.
	MaxClientRequest = protocol.MaxValue + 256<<10
	// MaxClientReply limits an encoded reply: the largest object plus overhead.
	MaxClientReply = MaxMessage
)

// ClientOp is the operation of a client request.
type ClientOp uint8

// The operations. ClientRing returns the same JSON as /v1/cluster/ring.
const (
	ClientGet ClientOp = iota + 1
	ClientHead
	ClientPut
	ClientDelete
	ClientRing
	ClientIncrement // since version 2
	ClientExpire    // since version 3
	clientOpEnd
)

var clientOpNames = [clientOpEnd]string{"", "get", "head", "put", "delete", "ring", "increment", "expire"}

func (o ClientOp) String() string {
	if o < clientOpEnd {
		return clientOpNames[o]
	}
	return "unknown"
}

// Write reports whether the operation is a write.
func (o ClientOp) Write() bool {
	return o == ClientPut || o == ClientDelete || o == ClientIncrement || o == ClientExpire
}

// ClientRequest is a request from a client. Apart from Op, Bucket and Key, a zero field means that it was
// not given. This package checks only the limits above; node/api validates the rest.
type ClientRequest struct {
	Op             ClientOp
	Bucket         string // at most 255 bytes
	Key            []byte
	Value          []byte // put only; nil and empty are equivalent
	ContentType    string
	Context        string // token
	ReadAfter      string // token
	Consistency    string
	R, W, PW       uint32 // at most 1<<31 - 1
	Sloppy         protocol.Tri
	TTL, Timeout   time.Duration // not negative
	OwnerOnly      bool
	Newest         bool
	IfMatch        string
	IfNoneMatch    string
	IdempotencyKey string
	RingVersion    uint64
	Delta          int64 // increment only
	Stripes        uint8 // increment only
}

// ClientReply is the reply to a ClientRequest. Code and the other error fields are set if Status is 400 or
// above.
type ClientReply struct {
	Status     uint16 // HTTP status
	Outcome    protocol.Outcome
	Retryable  bool
	Code       string // "" for a success
	Detail     string
	RetryAfter time.Duration // whole milliseconds
	// Quorum is set if Receipt and Failed describe an error.
	Quorum bool
	Failed []ClientFailure
	Owners []string // node names, for not_owner

	HasETag bool
	ETag    uint64 // the version; api.AppendETag formats it
	Context string // token
	// Token is an alternative to Context that lets the sender reuse a buffer. The decoder never sets it.
	Token []byte

	Receipt     ClientReceipt
	AgeMS       uint32 // of a read from the cache; must be zero before version 3
	RingVersion uint64
	HasPlace    bool // Epoch and Partition are given
	Epoch       uint64
	Partition   uint32
	ServedBy    string // node name
	RequestID   [16]byte

	Siblings    uint32 // number of live siblings; 0 unless there are several
	ContentType string
	Size        uint64          // value size in bytes; also set for HEAD
	Value       []byte          // status 200, except for HEAD
	Values      []ClientSibling // status 300, newest first

	// Strong holds the fields of strong buckets. It must be zero on a version 1 connection.
	Strong ClientStrong
}

// ClientStrong is the part of a reply that is specific to strong buckets. It is zero for other buckets.
type ClientStrong struct {
	Version strong.Version // the ETag; zero if there is none
	Level   protocol.Level // reads: the consistency level used
	Stale   bool           // if set, Applied is the log index that the stale read reflects
	Applied uint64
	Hot     bool          // leader reads: the client should spread them over the replicas; must be false before version 3
	TTL     time.Duration // reads: the time that the value has left, in whole milliseconds; must be zero before version 3
	Again   bool          // writes: an earlier copy of the request had already been applied
	Counted bool          // if set, Count is the counter's value
	Count   int64
}

// ClientReceipt is quorum.Receipt.
type ClientReceipt struct{ N, Need, Acks, Owners, Fallbacks, Synced uint32 }

// ClientFailure names a node that did not count towards the quorum, and the reason.
type ClientFailure struct{ Node, Reason string }

// ClientSibling is one of several concurrent values.
type ClientSibling struct {
	Actor, Counter uint64 // its dot, which is its ETag
	HLC            uint64
	ContentType    string
	Value          []byte
}

// TextCache remembers the text of the last decoded request, so that repeated text is not allocated again.
// The zero value is ready to use.
type TextCache struct{ last string }

func (c *TextCache) of(b []byte) string {
	if c == nil {
		return string(b)
	}
	if string(b) != c.last { // compares without an allocation
		c.last = string(b)
	}
	return c.last
}

// ErrTooLarge means that a request exceeds the decoder limits.
var ErrTooLarge = errors.New("the request is too large to be sent")

// Check returns ErrTooLarge if r cannot be encoded.
func (r *ClientRequest) Check() error {
	if len(r.Bucket) > maxClientBucket || len(r.Key) > MaxClientKey || len(r.Value) > MaxClientValue {
		return fmt.Errorf("%w: bucket of %d, key of %d, value of %d bytes", ErrTooLarge, len(r.Bucket), len(r.Key), len(r.Value))
	}
	if r.R > maxClientCount || r.W > maxClientCount || r.PW > maxClientCount || r.TTL < 0 || r.Timeout < 0 {
		return fmt.Errorf("%w: r, w, pw, ttl or timeout", ErrTooLarge)
	}
	for _, t := range r.texts() {
		if len(*t) > MaxClientText {
			return fmt.Errorf("%w: a text field of %d bytes", ErrTooLarge, len(*t))
		}
	}
	return nil
}

const (
	maxClientBucket = 255
	maxClientCount  = 1<<31 - 1
	// MaxClientValue is the decoder's limit for a value in bytes. It exceeds the API's limit, so that an
	// oversized value gets the proper API error.
	MaxClientValue = MaxClientRequest
	// maxClientNames limits each list of nodes in a reply.
	maxClientNames = MaxStores
	// maxClientName limits a node name or a reason, in bytes.
	maxClientName = 256
)
