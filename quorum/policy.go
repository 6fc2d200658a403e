package quorum

import "github.com/quoratedb/quorate/hashring"

// Policy is the quorum that a request needs.
type Policy struct {
	N      int  // full owners the key has
	Need   int  // W or R: distinct stores that must count
	PW     int  // writes: how many of them must be owners
	Sloppy bool // fallbacks count
	Joint  Joint
	// Leaving is an owner whose place is being removed. Its ack counts, but a write also needs as many
	// other acks as make a majority of the remaining owners, or W if that is less.
	Leaving hashring.SID
	// AllPlaces is the key's number of places if a write must reach all of them, and otherwise 0. Such a write
	// also needs the acks of building owners: their fill may have passed the key, and once full, any of them
	// answers a read with R=1 alone (E13).
	AllPlaces int
}

// Joint names the two stores that share a place while it moves. The place counts only when both have
// answered. The zero value means that no place is joint.
type Joint struct{ From, To hashring.SID }

func (j *Joint) has(s hashring.SID) bool { return !j.From.IsZero() && (s == j.From || s == j.To) }

// Verdict says whether a request has reached its quorum.
type Verdict uint8

const (
	Pending Verdict = iota // not known yet
	Won                    // the quorum is reached
	Lost                   // the quorum can no longer be reached
)

func (v Verdict) String() string { return [...]string{"pending", "won", "lost"}[v] }

// Ask names a store to ask. Target is zero if it is asked as an owner. Otherwise it is asked as a fallback
// for the owner Target.
type Ask struct {
	To     hashring.SID
	Target hashring.SID
}

type answer uint8

const (
	idle answer = iota
	asked
	acked
	failed
)
