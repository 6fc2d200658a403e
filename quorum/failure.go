package quorum

import (
	"github.com/quoratedb/quorate/hashring"
)

// Failure is one store that did not count, and why.
type Failure struct {
	Store  hashring.SID
	Reason Reason
}

// Reason says why a replica did not count. The set is closed, so it can be a metric label.
type Reason uint8

const (
	ReasonNone        Reason = iota
	ReasonUnreachable        // connection refused, reset, or gossip says down
	ReasonTimeout            // asked, no answer yet
	ReasonStaleEpoch         // it refused a plan made under an older epoch
	ReasonRingBehind         // it does not know the ring version of the plan yet
	ReasonNotOwner           // it does not own the partition
	ReasonStarting           // its boot is not registered yet (D6)
	ReasonCorrupt            // its record is quarantined (D4)
	ReasonNoSpace            // below its reserve of free space (D3)
	ReasonOverloaded         // a bound was reached
	ReasonHintBudget         // it has no space for more hints
	ReasonSiblings           // the key is at its cap of siblings (E15)
	ReasonTooLarge           // the object with all siblings is at its cap
	ReasonLate               // the sender may already have given up on the forwarded write (E16)
	ReasonBuilding           // it is building, so its data is incomplete (E6b, E13)
	ReasonSuspect            // its store is suspect or retired (D2)
	ReasonClockSkew          // the write's stamp is too far ahead of its wall clock (E9)
	reasonCount
)

var reasonNames = [reasonCount]string{"none", "unreachable", "timeout", "stale_epoch", "ring_behind", "not_owner",
	"starting", "corrupt", "no_space", "overloaded", "hint_budget", "sibling_limit", "object_too_large", "late",
	"building", "suspect", "clock_skew"}

func (r Reason) String() string {
	if r < reasonCount {
		return reasonNames[r]
	}
	return "unknown"
}
