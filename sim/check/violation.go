package check

import "fmt"

// The kinds of violation.
const (
	// BrokenHistory: the history violates the checkers' assumptions.
	BrokenHistory = "BROKEN_HISTORY"
	// NotLinearizable: no order of the operations explains their results.
	NotLinearizable = "NOT_LINEARIZABLE"
	// Stale: a read missed a write that it had to see.
	Stale = "STALE"
	// Disorder: a write got a version below one that existed before it was called.
	Disorder = "ORDER"
	// Duplicate: two values share a version, or one write has two.
	Duplicate = "DUPLICATE"
	// Phantom: a value was never written to the key, or not yet.
	Phantom = "PHANTOM"
	// RefusedYetSeen: a definitely refused write took effect.
	RefusedYetSeen = "REFUSED_YET_SEEN"
	// LostUpdate: a CAS succeeded although the key did not hold the expected value.
	LostUpdate = "LOST_UPDATE"
	// FalseMismatch: a CAS was refused though it named the current value.
	FalseMismatch = "FALSE_MISMATCH"
	// Lost: an acked write is gone, although no write that had seen it replaced it.
	Lost = "LOST"
	// Resurrected: a value is present although a write replaced it.
	Resurrected = "RESURRECTED"
	// Diverged: replicas of a key differ.
	Diverged = "DIVERGED"
	// SessionBroken: a read returned older state than its token covers.
	SessionBroken = "SESSION"
	// Miscount: no legal set of increments adds up to a counter's value.
	Miscount = "MISCOUNT"
	// TwoHolders: a lock was granted while another client held it.
	TwoHolders = "TWO_HOLDERS"
	// TooManySiblings: more values than the cap, or one of them twice.
	TooManySiblings = "SIBLINGS"
)

// Violation is one broken guarantee.
type Violation struct {
	Check       string // the checker: "registers", "versions", "eventual", ...
	Kind        string // one of the constants of this package
	Bucket, Key string
	Detail      string // a human-readable sentence
	Ops         []int  // indexes into the history, the offending operation first
}

func (v Violation) String() string {
	return fmt.Sprintf("%s: %s of %s/%s: %s %v", v.Check, v.Kind, v.Bucket, v.Key, v.Detail, v.Ops)
}

// MaxViolations limits the violations that one checker reports, to bound noise and memory.
const MaxViolations = 100

// findings gathers the violations of one checker.
type findings struct {
	check string
	list  []Violation
	more  int
}

func (f *findings) add(kind string, key KeyRef, ops []int, format string, args ...any) {
	if len(f.list) >= MaxViolations {
		f.more++
		return
	}
	f.list = append(f.list, Violation{f.check, kind, key.Bucket, key.Key, fmt.Sprintf(format, args...), ops})
}

func (f *findings) done() []Violation {
	if f.more > 0 {
		f.list[len(f.list)-1].Detail += fmt.Sprintf(" (and %d more violations)", f.more)
	}
	return f.list
}
