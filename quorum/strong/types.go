package strong

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"reflect"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/distance"
)

// Now is the time of a step. Mono is monotonic within a process and drives deadlines and retries. WallMS
// is Unix milliseconds and only stamps log entries. Boot keeps running during a suspend and is read after
// all of the step's inputs have arrived; it is 0 if there is no such clock or leases are off. LatestMS is
// the late end of the cluster time (E8), from which a TTL counts.
type Now struct {
	Mono      time.Duration
	WallMS    int64
	Boot      time.Duration
	LatestMS  int64
	RoundTrip distance.RoundTrip // to the farthest peer; only resends and heartbeats follow it
}

// Position identifies a log entry. Logs are compared by their last position, never by length alone (3.2).
type Position struct {
	Epoch, Index uint64
}

// Compare orders positions by epoch, then index.
func (p Position) Compare(o Position) int {
	if c := cmp.Compare(p.Epoch, o.Epoch); c != 0 {
		return c
	}
	return cmp.Compare(p.Index, o.Index)
}

func (p Position) String() string { return fmt.Sprintf("%d.%d", p.Epoch, p.Index) }

// Version is a value's ETag. It is never reused (S16) and grows with every write to the key, so it
// also serves as a fencing token.
type Version struct {
	Incarnation, Epoch, Index uint64
}

// IsZero reports whether there is no version, as for a key that was never written.
func (v Version) IsZero() bool { return v == Version{} }

func (v Version) String() string { return fmt.Sprintf("%d.%d.%d", v.Incarnation, v.Epoch, v.Index) }

// RequestID is a parsed Idempotency-Key: the client's timestamp and a hash of the random part.
type RequestID struct {
	StampMS int64
	Nonce   [16]byte
}

// IsZero reports whether the request has no id.
func (r RequestID) IsZero() bool { return r == RequestID{} }

// In returns the id under which a bucket records the request. Buckets share a partition's completion records,
// and one Idempotency-Key may be used in several of them. Applied twice, In gives r again.
func (r RequestID) In(b hashring.BucketID) RequestID {
	if r.IsZero() {
		return r
	}
	const spread = 0x9e3779b97f4a7c15 // odd, so that different buckets give different ids
	tail := r.Nonce[8:]
	binary.BigEndian.PutUint64(tail, binary.BigEndian.Uint64(tail)^uint64(b)*spread)
	return r
}

// Value is what a key holds after an entry has been applied. Immutable.
type Value struct {
	Version     Version
	Tombstone   bool
	Counter     bool  // Data is a decimal number that increments may change
	Stripes     uint8 // of a counter: the number of other keys that belong to it (E14c)
	Data        []byte
	ContentType string
	Sum         uint32 // CRC-32C of Data, computed by the port and checked by every reader
	Omitted     uint32 // the size of the data that a scrub has not read; Data is then empty
	ExpiryMS    int64  // in Unix milliseconds of the log's time; 0: never
}

// Live reports whether v is neither nil nor a tombstone.
func (v *Value) Live() bool { return v != nil && !v.Tombstone }

// DataSize returns the size of the data in bytes, whether it has been read or not, or 0 for nil.
func (v *Value) DataSize() uint32 {
	if v == nil {
		return 0
	}
	return uint32(len(v.Data)) + v.Omitted
}

// Size returns the approximate encoded size in bytes, or 0 for nil.
func (v *Value) Size() int {
	if v == nil {
		return 0
	}
	return 48 + len(v.Data) + len(v.ContentType)
}

// Kind is the type of a log entry.
type Kind uint8

const (
	// Barrier opens an epoch. Entries from earlier epochs commit only along with it (S5).
	Barrier Kind = iota + 1
	// Effect sets one key to one value or, for an atomic batch, several. See Entry.Changes.
	Effect
	// Refusal changes no value. It records that a request with an id was refused, so that every copy of
	// the request is refused.
	Refusal
)

func (k Kind) String() string { return [...]string{"none", "barrier", "effect", "refusal"}[k&3] }

// Entry is an immutable log entry. It holds the primary's result, so followers only have to apply it. The
// codec adds a checksum.
type Entry struct {
	Epoch, Index uint64
	Kind         Kind
	TimeMS       int64 // the log's time, which never decreases
	Bucket       hashring.BucketID
	Key          []byte
	Value        *Value      // Effect: its Version is this entry's position
	Old          uint64      // Effect: SumOf the replaced value, so that applying needs no read
	OldExpiryMS  int64       // Effect: the ExpiryMS of that value, likewise
	OldSize      uint32      // Effect: the DataSize of that value, likewise
	More         []Change    // Effect of an atomic batch: its other keys, which get the same version
	Done         *Completion // set if the request has an id
}

// Change is what an effect does to one key. The fields are those of Entry.
type Change struct {
	Key         []byte
	Value       *Value
	Old         uint64
	OldExpiryMS int64
	OldSize     uint32
}

// changeOf returns the change that replaces a key's newest value, old, with v.
func changeOf(b hashring.BucketID, key []byte, old, v *Value) Change {
	return Change{key, v, SumOf(b, key, old), old.Expiry(), old.DataSize()}
}

// effectOf returns the entry that makes the changes.
func effectOf(b hashring.BucketID, c Change, more ...Change) *Entry {
	return &Entry{
		Kind:        Effect,
		Bucket:      b,
		Key:         c.Key,
		Value:       c.Value,
		Old:         c.Old,
		OldExpiryMS: c.OldExpiryMS,
		OldSize:     c.OldSize,
		More:        more,
	}
}

// effectOn returns the entry that replaces a key's newest value, old, with v.
func effectOn(b hashring.BucketID, key []byte, old, v *Value) *Entry {
	return effectOf(b, changeOf(b, key, old, v))
}

// Changes iterates over the keys that the entry sets, if any. They all differ.
func (e *Entry) Changes(yield func(Change) bool) {
	if e.Kind != Effect || !yield(Change{e.Key, e.Value, e.Old, e.OldExpiryMS, e.OldSize}) {
		return
	}
	for _, c := range e.More {
		if !yield(c) {
			return
		}
	}
}

// At returns the entry's position.
func (e *Entry) At() Position { return Position{e.Epoch, e.Index} }

// Size returns the approximate encoded size in bytes.
func (e *Entry) Size() int {
	n := 48 + len(e.Key)
	if e.Value != nil {
		n += 48 + len(e.Value.Data) + len(e.Value.ContentType)
	}
	for _, c := range e.More {
		n += len(c.Key) + c.Value.Size()
	}
	if e.Done != nil {
		n += 96
	}
	return n
}

func (e *Entry) String() string {
	switch {
	case e.Kind == Barrier:
		return fmt.Sprintf("%v barrier", e.At())
	case e.Kind == Refusal:
		return fmt.Sprintf("%v refusal %v", e.At(), e.Done.Code)
	}
	text := e.At().String()
	for c := range e.Changes {
		if c.Value.Tombstone {
			text += fmt.Sprintf(" delete %s", c.Key)
		} else {
			text += fmt.Sprintf(" %s=%s", c.Key, c.Value.Data)
		}
	}
	return text
}

// Completion records the outcome of a request with an id. It is written in the same batch as the value
// (S12) and kept for Options.Window (3.5).
type Completion struct {
	ID      RequestID
	Digest  uint64  // of the request, to detect a reused id
	Code    Code    // Done, or why it was refused
	Version Version // of the write or, in a refusal, of the key's value
	Count   int64   // see Reply.Count
}

// Config is a partition's primary and members according to the ring state (section 1).
type Config struct {
	Epoch       uint64
	Incarnation uint64 // the first number of this epoch's versions, unless Op.Incarnation is higher
	Recoveries  uint64 // forced recoveries (T5) so far
	Primary     hashring.SID
	Sets        [][]hashring.SID // [V], or joint [V, V']
	Activated   bool
	Learners    []hashring.SID // receive the log but do not count
	// Inherited means that the epoch was given to an earlier process of this store. This one must not lead it,
	// even if the earlier one never did: its directory may be a copy, whose original has (S16).
	Inherited bool
}

// Hard is a replica's durable state. It is written as one row, in the same batch as the data that it
// describes.
type Hard struct {
	Promised  uint64   // epochs below it are refused forever (S2)
	Base      Position // the log starts after it
	Commit    uint64   // a hint: at least this much is committed
	Applied   uint64   // the values of Generation reflect this index
	LogTimeMS int64    // of the newest applied entry
	// Generation identifies the current values and completion records. A snapshot is written as a new
	// generation and takes effect when this number changes.
	Generation uint64
	// Sum is the sum over the live values at Applied, updated by each effect (D5).
	Sum uint64
	// Buckets counts those values by bucket.
	Buckets Counts
	// Diverged means that the values are wrong, though the log is intact. The store neither serves reads
	// nor leads until it has pulled them again.
	Diverged bool
	// Lease is the longest lease that this store may have granted (S11).
	Lease time.Duration
	// Expires means that a value with an expiry has been stored. Other partitions are never swept.
	Expires bool
	// Install is the snapshot that is being received, or nil.
	Install *Install
}

// Keeps reports whether the rows of a generation are in use. A start drops all others.
func (h *Hard) Keeps(generation uint64) bool {
	return generation == h.Generation || h.Install != nil && generation == h.Install.Generation
}

// Equal reports whether both hold the same.
func (h *Hard) Equal(o *Hard) bool { return reflect.DeepEqual(h.clone(), o.clone()) }

// clone returns a copy that later steps do not change.
func (h Hard) clone() Hard {
	h.Buckets = h.Buckets.clone()
	return h
}

// Header is the part of an entry that always stays in memory.
type Header struct {
	Epoch     uint64
	Size      uint32
	Tombstone bool // it deletes a key
}

// HeaderOf returns an entry's header.
func HeaderOf(e *Entry) Header { return header(e) }

// Saved is a partition's state as read from disk at startup.
type Saved struct {
	Hard Hard
	Log  []Header // of the entries Base.Index+1, +2, ...
	// Suspect means that the store may have lost a promise or an acked entry (D2, D4). It attests nothing
	// and does not count.
	Suspect bool
}
