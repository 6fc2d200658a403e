package step

import (
	"github.com/quoratedb/quorate/hashring"
)

// WatchRequest pulls the next changes of a watch. If the shard does not have the watch, it begins it. The reply
// comes once there is something to tell and every partition has been tried, or else at the request's deadline.
type WatchRequest struct {
	ID      uint64 // chosen by the port, which pulls one at a time
	Bucket  hashring.BucketID
	Prefix  []byte
	Values  bool       // only the caller's rules depend on it: rows always have their values
	Initial bool       // a watch without From, and any watch after a reset, first reports the keys that exist
	From    []Position // by partition; nil: from now on
	History uint64     // Changes.History of the last reply that From includes
	// SinceMS is when the caller's credentials were made, in Unix milliseconds, or 0. Instead of showing a value that
	// was written before then and is no longer current, the watch is reset (N8).
	SinceMS int64
	Close   bool // end the watch
}

// Changes answers a WatchRequest.
type Changes struct {
	// Reset means that changes were missed. The watch has begun anew, and its earlier positions are void (N5).
	Reset   bool
	Updates []Update
	// Open means that every partition has a position. No Update has rows before those positions.
	Open bool
	// Synced means that every partition has caught up at some time since the watch began or was reset.
	Synced bool
	// Unavailable counts the partitions that have not been served yet, or not for heldAfter (N7).
	Unavailable int
	// History is the nonce of the process that has answered (D6). The positions count only in a cluster that knows it.
	History uint64
}

// Update is what has changed in one partition up to position To.
type Update struct {
	Partition uint32
	// Rows have Key, and Object or Strong unless the key is absent. In a strong bucket Gen is the log index, or 0
	// for a row from a scan.
	Rows []Row
	To   Position
}

// Position is how far a watch has followed one partition. Only sources change it.
type Position struct {
	Open bool // false: the watch has not begun here, and only Scan is set
	// Era changes when the partition may have lost writes. A strong partition derives it from its forced
	// recoveries and its epoch. For an eventual one it is hashring.Partition.Loss.
	Era   uint64
	Index uint64 // in the strong log, or a stamp in the history of Store

	// Eventual buckets only.
	Store  hashring.SID
	Run    uint64 // of that history
	Purged uint64 // a purge generation all of whose tombstones the watch has seen, or PurgedUnknown
	// Spares are where other owners could go on without a scan (N4). The slice is shared, and never changed.
	Spares []Spare

	Scan  ScanSet // the keys that a scan has yet to send
	After []byte  // the last key that it has examined
}

// PurgedUnknown is no purge generation. It stands for one that a cursor had no room for.
const PurgedUnknown = ^uint64(0)

// Spare is a position in the history of an owner that is not the source. The watch has seen all changes up to it.
type Spare struct {
	Store hashring.SID
	At    HistoryPosition
}

// InHistory returns an eventual position's place in the history of its Store.
func (p *Position) InHistory() HistoryPosition { return HistoryPosition{Run: p.Run, Stamp: p.Index} }

// SpareAt returns the position's spare in a store's history, if it has one.
func (p *Position) SpareAt(store hashring.SID) (at HistoryPosition, ok bool) {
	for _, s := range p.Spares {
		if s.Store == store {
			return s.At, true
		}
	}
	return HistoryPosition{}, false
}

// ScanSet selects the keys that a scan sends.
type ScanSet uint8

const (
	ScanLive    ScanSet = 1 << iota // those with a value
	ScanChanged                     // those that the purge clock does not cover, with or without a value (N4)
)

// PollKind says what a Poll asks for.
type PollKind uint8

const (
	PollNow  PollKind = iota // the changes after Position, even if there are none
	PollWait                 // the same, once there are any or Timeout has passed
	PollScan                 // the next slice of Position.Scan

	// Between the owners of a watched eventual partition. The answers repeat ID and Seq, and have the end of their sender's
	// history as Position.
	PollPing
	PollPong
	PollPongLowSpace // from a store that refuses writes
)
