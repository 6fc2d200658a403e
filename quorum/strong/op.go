package strong

import (
	"math/bits"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
)

// OpKind is the type of a write.
type OpKind uint8

const (
	OpPut OpKind = iota + 1
	OpDelete
	OpIncrement
	// OpExpire writes the key's value again with another expiry. It fails like IfPresent.
	OpExpire
	OpAtomic // all of Op.Steps or none
	OpGet    // a step that reads its key
	OpCheck  // a step that has only a condition
)

// TypeInteger is the content type of a decimal number that an increment may turn into a counter. Redis clients
// set a counter with the same command as any other value.
const TypeInteger = "text/vnd.quorate.integer"

// MaxMatches bounds the versions in one Condition. Clients usually give one.
const MaxMatches = 16

// Condition is the precondition of a write; the zero value always holds. One of the versions must match,
// and all other fields must hold.
type Condition struct {
	IfMatch     Version   // the key has this version
	Or          []Version // or one of these; requires IfMatch; at most MaxMatches in all
	IfPresent   bool      // the key exists: If-Match: *
	IfNoneMatch bool      // the key does not exist: If-None-Match: *
}

// IsZero reports whether there is no condition.
func (c *Condition) IsZero() bool { return c.IfMatch.IsZero() && !c.IfPresent && !c.IfNoneMatch }

// Holds reports whether a key with value old may be written. nil and tombstones count as absent.
func (c *Condition) Holds(old *Value) bool {
	if !old.Live() {
		return c.IfMatch.IsZero() && !c.IfPresent
	}
	if c.IfNoneMatch {
		return false
	}
	return c.IfMatch.IsZero() || old.Version == c.IfMatch || slices.Contains(c.Or, old.Version)
}

// Op is a write at the primary.
type Op struct {
	Kind        OpKind
	Bucket      hashring.BucketID
	Key         []byte
	Data        []byte
	ContentType string
	Sum         uint32
	Delta       int64 // OpIncrement
	Stripes     uint8 // an increment raises the value's Stripes to it; other writes are refused if the value has more
	If          Condition
	IfNew       bool // a tombstone fails the condition too
	// TTL is how long the new value lives: a duration, Forever, KeepTTL, or 0 for DefaultTTL. An increment
	// keeps the expiry of a counter that exists. ExpiryMS, if set, is the expiry itself.
	TTL, DefaultTTL time.Duration
	ExpiryMS        int64

	Steps []Op // OpAtomic: puts, deletes, gets and checks of different keys, without bucket or id
	// Incarnation is the bucket's. The new version gets it if it is above the epoch's (S16).
	Incarnation uint64
	// ID makes the request idempotent. Without one, a request that may have been sequenced must not be
	// retried.
	ID       RequestID
	Deadline time.Duration // in Now.Mono
	Waiter   any           // returned in the Reply
}

// digest returns a hash that distinguishes different requests with the same id.
func (o *Op) digest() uint64 {
	const prime = 1099511628211 // FNV-1a, 64 bits
	h := uint64(14695981039346656037)
	word := func(v uint64) {
		for i := range 8 {
			h = (h ^ v>>(8*i)&0xff) * prime
		}
	}
	bytes := func(b []byte) {
		word(uint64(len(b)))
		for _, c := range b {
			h = (h ^ uint64(c)) * prime
		}
	}
	word(uint64(o.Kind))
	word(uint64(o.Bucket))
	bytes(o.Key)
	bytes(o.Data)
	bytes([]byte(o.ContentType))
	word(uint64(o.Delta))
	version := func(v Version) {
		word(v.Incarnation)
		word(v.Epoch)
		word(v.Index)
	}
	version(o.If.IfMatch)
	if o.If.IfNoneMatch {
		word(1)
	}
	if o.If.IfPresent {
		word(2)
	}
	for _, v := range o.If.Or {
		version(v)
	}
	if o.TTL != 0 && o.TTL != Forever { // neither names a duration
		word(uint64(o.TTL))
	}
	for i := range o.Steps {
		word(o.Steps[i].digest())
	}
	return h
}

// Level is the consistency level of a read.
type Level uint8

const (
	// Leader reads are served by the primary, after a confirmation round that began after they arrived.
	Leader Level = iota
	// Validated reads are served by any replica, at an index that the primary has confirmed.
	Validated
	// Stale reads return what this replica has applied.
	Stale
	// Lease reads are served by the primary: at once if it holds a lease, otherwise like Leader reads.
	Lease
)

// Read is a read of one key at this replica. See also QuorumRead.
type Read struct {
	Level    Level
	Bucket   hashring.BucketID
	Key      []byte
	Deadline time.Duration
	Waiter   any
}

// Outcome says whether a request took effect (3.5). The set of values is closed.
type Outcome uint8

const (
	// OK: it is done.
	OK Outcome = iota + 1
	// No: this copy of the request was not applied and never will be.
	No
	// Unknown: it may have been applied, or may be later.
	Unknown
)

func (o Outcome) String() string { return [...]string{"none", "ok", "no", "unknown"}[o&3] }

// Code is the reason for an Outcome.
type Code uint8

const (
	Done               Code = iota
	NotPrimary              // no: this store is not leading; Reply.Primary may be
	PreconditionFailed      // no: the condition did not hold; Reply.Value is what the key held
	NotCounter              // no: an increment of something that is not a counter
	CounterRange            // no: the counter would overflow 64 bits
	IDMismatch              // no: the request id was used for a different request
	IDStamp                 // no: the request id's stamp is in the future
	IDExpired               // unknown: the request id's stamp is older than the window
	Contention              // no: too many writes to this key are waiting
	Overloaded              // no: too many requests are waiting
	Timeout                 // the deadline passed: unknown once sequenced, no before
	PrimaryChanged          // the primary stepped down: unknown once sequenced, no before
	Corrupt                 // no: a local record is damaged
	Redirect                // no: this replica cannot show that it is current; ask the primary
	Striped                 // no: the key holds a striped counter
	StripesExpire           // no: a striped counter would have an expiry
	TooLarge                // no: the gets of a batch exceed MaxAtomicBytes, or its keys hold more than maxLoaded
	CodeCount
)

var codeNames = [CodeCount]string{"done", "not_primary", "precondition_failed", "not_counter", "counter_range", "id_mismatch", "id_stamp",
	"id_expired", "contention", "overloaded", "timeout", "primary_changed", "corrupt", "redirect", "striped", "stripes_expire", "too_large"}

func (c Code) String() string {
	if c < CodeCount {
		return codeNames[c]
	}
	return "unknown"
}

// Reply is the answer to an Op or a Read.
type Reply struct {
	Waiter  any
	Outcome Outcome
	Code    Code
	Epoch   uint64       // of this store's configuration
	Primary hashring.SID // with NotPrimary and Redirect: the primary of that configuration
	Version Version      // of the write or, in a refusal, of the key's value
	Count   int64        // OpIncrement: the new value. A refused OpAtomic: the step that caused it
	Value   *Value       // reads and refusals; nil: absent. May be a tombstone
	// Values has, for each step of a successful OpAtomic, the live value that it read, or nil. With Again, nil
	// also stands for a value that is no longer known.
	Values  []*Value
	Applied uint64 // reads: the log index at which Value was read
	Members int    // writes: stores in the sets
	Acks    int    // writes: members that had synced the entry
	AckedBy Subset // those of them that are known by name; a deposed primary knows only itself
	Again   bool   // an earlier copy of the request had already been executed
	Lease   bool   // the read was served under a lease
}

// Subset is some of a partition's members. Making one allocates nothing.
type Subset struct {
	members []hashring.SID // shared with the replica, which never modifies it
	chosen  uint32         // one bit for each, enough for two sets
}

// Len returns the number of stores.
func (s Subset) Len() int { return bits.OnesCount32(s.chosen) }

// AppendTo appends the stores to dst.
func (s Subset) AppendTo(dst []hashring.SID) []hashring.SID {
	for i, member := range s.members {
		if s.chosen&(1<<i) != 0 {
			dst = append(dst, member)
		}
	}
	return dst
}

// membersWhere returns the members for which a condition holds.
func (r *Replica) membersWhere(holds func(hashring.SID) bool) Subset {
	subset := Subset{members: r.members}
	for i, member := range r.members {
		if holds(member) {
			subset.chosen |= 1 << i
		}
	}
	return subset
}
