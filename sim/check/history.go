// Package check verifies client histories against a store's guarantees. It is pure (no clock, goroutines
// or disk) and independent of quorate's internals, so it works for simulated runs, real processes and
// other stores.
//
// A history is a slice of Op in any order. Every checker first tests its assumptions (Validate) and
// reports only BrokenHistory if they do not hold. A write that failed without a definite refusal stays
// open: it may take effect at any time after its call, or never. Failed reads are ignored.
//
// No checker rejects a legal history. Each documents which illegal histories it can miss.
package check

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// Time is virtual or real time since the start of the run.
type Time = time.Duration

// Forever is the end time of an operation whose outcome is unknown.
const Forever = Time(math.MaxInt64)

// Kind is the type of an operation.
type Kind uint8

const (
	// Read returns all values of a key.
	Read Kind = iota
	// Write stores a value.
	Write
	// Delete removes a key's values.
	Delete
	// CAS stores a value, or deletes if Value is empty, provided that the key holds exactly Context: one
	// value or none.
	CAS
	// Add changes a counter by Op.Delta; Op.Count is the counter after it.
	Add
	// Total reads a counter: Op.Count.
	Total
)

// Outcome is how an operation ended for its client.
type Outcome uint8

const (
	// OK is a successful read or an acknowledged write.
	OK Outcome = iota
	// NotApplied is a write that was definitely refused, for any reason.
	NotApplied
	// Unknown is a write that may take effect at any time after its call.
	Unknown
	// Failed is a read without a result. Checkers ignore it.
	Failed
	// Mismatch is a CAS whose comparison failed. Unlike NotApplied, it reveals something about the key.
	Mismatch
)

// Level is the guarantee that an operation asked for.
type Level uint8

const (
	// One requires one store.
	One Level = iota
	// Quorum may be sloppy: fallbacks count.
	Quorum
	// All requires all owners.
	All
	// Strict counts only owners, with R+W>N. Reads see every strict write acked before them.
	Strict
	// Session means that the request carried a token; see Op.Session.
	Session
	// Past is a read of a strong bucket that may return any earlier committed state.
	Past
)

// Op is one operation as its client saw it.
type Op struct {
	Client      int
	Kind        Kind
	Bucket, Key string
	// Call <= Return. The interval is closed: an operation that returns at the time
	// another is called overlaps it. Return does not matter with Unknown.
	Call, Return Time
	Outcome      Outcome
	// Value is what a Write or CAS stores: not empty, and unique over the history. A
	// CAS with an empty value deletes; a Delete has none.
	Value string
	// Context, if HasContext is set, lists the values in the reply that the writer got its token from.
	// Their ancestors follow from their own contexts and need not be listed. Without HasContext, a write
	// replaces whatever its coordinator held.
	Context    []string
	HasContext bool
	// Read is what a read returned: all live siblings, none if not found.
	Read  []string
	Level Level
	// Session names, as Context does, what the read's session token covers.
	// SessionGone names values that the token covers as deleted or overwritten.
	Session, SessionGone []string
	// Version is the version of the value or tombstone written or returned, or empty if unknown. It
	// consists of one to four decimal numbers joined by dots, compared in order. All operations on a key
	// use the same count. See FormatVersion.
	Version string
	// Delta is an Add's increment. Count is the value that an Add or Total returned.
	Delta, Count int64
	// TTL is set if the value may expire: not before this long after Call. See WithExpiries.
	TTL  Time
	Node string
	// Resent marks a write that a client or node may have sent twice, so that it may be applied again
	// after being overwritten (rule E16).
	Resent bool
	// Mints lists the versions that the store minted for a write, if known. Only Causal uses it.
	Mints []Mint
}

// Mint is one version that the store minted for a write.
type Mint struct {
	ID     string   // unique over the history: the dot
	Covers []string // ids of the versions that it may replace
	Acked  bool     // the client's reply covers this version
}

// KeyRef names a key of a bucket.
type KeyRef struct{ Bucket, Key string }

func (k KeyRef) String() string { return k.Bucket + "/" + k.Key }

func (k KeyRef) compare(o KeyRef) int {
	if c := strings.Compare(k.Bucket, o.Bucket); c != 0 {
		return c
	}
	return strings.Compare(k.Key, o.Key)
}

// Ref returns the operation's key.
func (o *Op) Ref() KeyRef { return KeyRef{o.Bucket, o.Key} }

func (o *Op) deletes() bool { return o.Kind == Delete || o.Kind == CAS && o.Value == "" }

// applicable reports whether o is a write that took effect, may have, or still may.
func (o *Op) applicable() bool { return o.writes() && (o.Outcome == OK || o.Outcome == Unknown) }

func (o *Op) writes() bool { return o.Kind != Read && o.Kind != Total }

// counts reports whether o is a counter operation. Only Counters checks those.
func (o *Op) counts() bool { return o.Kind == Add || o.Kind == Total }

// observed reports whether o reveals something about the key's state.
func (o *Op) observed() bool {
	if o.Kind == Read {
		return o.Outcome == OK
	}
	return o.Kind == CAS && o.Outcome == Mismatch
}

// end returns the latest time at which o can take effect.
func (o *Op) end() Time {
	if o.Outcome == Unknown {
		return Forever
	}
	return o.Return
}

var (
	kindNames    = []string{"read", "write", "delete", "cas", "add", "total"}
	outcomeNames = []string{"ok", "not_applied", "unknown", "failed", "mismatch"}
	levelNames   = []string{"one", "quorum", "all", "strict", "session", "past"}
)

func nameOf(names []string, i uint8) string {
	if int(i) < len(names) {
		return names[i]
	}
	return fmt.Sprintf("%d", i)
}

func parseName(names []string, text []byte) (uint8, error) {
	if i := slices.Index(names, string(text)); i >= 0 {
		return uint8(i), nil
	}
	return 0, fmt.Errorf("%q is not one of %s", text, strings.Join(names, ", "))
}

func (k Kind) String() string    { return nameOf(kindNames, uint8(k)) }
func (o Outcome) String() string { return nameOf(outcomeNames, uint8(o)) }
func (l Level) String() string   { return nameOf(levelNames, uint8(l)) }

// MarshalText implements encoding.TextMarshaler, so that a history can be stored as JSON.
func (k Kind) MarshalText() ([]byte, error) { return []byte(k.String()), nil }

// MarshalText implements encoding.TextMarshaler.
func (o Outcome) MarshalText() ([]byte, error) { return []byte(o.String()), nil }

// MarshalText implements encoding.TextMarshaler.
func (l Level) MarshalText() ([]byte, error) { return []byte(l.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (k *Kind) UnmarshalText(text []byte) error {
	i, err := parseName(kindNames, text)
	*k = Kind(i)
	return err
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (o *Outcome) UnmarshalText(text []byte) error {
	i, err := parseName(outcomeNames, text)
	*o = Outcome(i)
	return err
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (l *Level) UnmarshalText(text []byte) error {
	i, err := parseName(levelNames, text)
	*l = Level(i)
	return err
}

// String formats the operation on one line.
func (o *Op) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "client %d %v", o.Client, o.Kind)
	switch {
	case o.Kind == Read && o.Outcome == OK:
		fmt.Fprintf(&b, " -> %v", o.Read)
	case o.Kind == Add:
		fmt.Fprintf(&b, " %+d -> %d", o.Delta, o.Count)
	case o.Kind == Total:
		fmt.Fprintf(&b, " -> %d", o.Count)
	case o.Value != "":
		fmt.Fprintf(&b, " %s", o.Value)
	}
	if o.HasContext {
		fmt.Fprintf(&b, " over %v", o.Context)
	}
	if o.Version != "" {
		fmt.Fprintf(&b, " @%s", o.Version)
	}
	if o.Outcome == Unknown {
		fmt.Fprintf(&b, " [%v..) unknown", o.Call)
	} else {
		fmt.Fprintf(&b, " [%v..%v] %v", o.Call, o.Return, o.Outcome)
	}
	return b.String()
}
