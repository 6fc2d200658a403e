package step

import (
	"github.com/quoratedb/quorate/hashring"
)

// Position is how far a watch has followed one partition. Only sources change it.
type Position struct {
	Open bool // false: the watch has not begun here, and only Scan is set
	// Era changes when the partition may have lost writes. It is eraAt for a strong partition, and
	// hashring.Partition.Loss for an eventual one.
	Era   uint64
	Index uint64 // in the strong log, or in the journal of Store and Boot

	// Eventual buckets only.
	Store  hashring.SID
	Boot   uint64
	Purged uint64 // a purge generation all of whose tombstones the watch has seen

	Scan  ScanSet // the keys that a scan has yet to send
	After []byte  // the last key that it has examined
}

// ScanSet selects the keys that a scan sends.
type ScanSet uint8

const (
	ScanLive    ScanSet = 1 << iota // those with a value
	ScanChanged                     // those that the purge clock does not cover, with or without a value (N4)
)

// PollKind says what a MsgPoll asks for.
type PollKind uint8

const (
	PollNow    PollKind = iota // the changes after Position, even if there are none
	PollWait                   // the same, once there are any or Timeout has passed
	PollScan                   // the next slice of Position.Scan
	PollRetain                 // from a primary to its members: the log is watched. It is not answered

	// Between the owners of a watched eventual partition (changes_contact.go). The answers repeat ID and Gen.
	PollPing
	PollPong
	PollPongLowSpace // from a store that refuses writes
)
