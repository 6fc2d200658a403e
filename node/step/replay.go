package step

import "github.com/quoratedb/quorate/quorum"

// Replay is a question of an eventual replica that catches up from another owner's history (E24). Without Keys it asks
// which keys have changed, and with them for their records.
type Replay struct {
	Header
	// After is the Next of the last page, or zero. The owner begins later if it knows that the asker has more.
	After HistoryPosition
	Sum   uint64 // of the asker's hash trees, when it asks for a page
	Keys  []Row  // only Bucket and Key
}

// ReplayReply answers a Replay. It goes by its partition, and repeats the question's ID.
type ReplayReply struct {
	Header
	// Reason is ReasonOverloaded if the question is to be repeated. Any other means that this owner cannot help.
	Reason quorum.Reason
	// Rows are either a page of changed keys, each with the hash of its record's version in Gen, or the first of the keys
	// that were asked for, each with its Object unless that is absent or damaged.
	Rows []Row

	// For a page only.
	Next   HistoryPosition // after the page
	End    uint64          // the stamp at which the history ends
	Behind bool            // the owner may lack acknowledged writes itself (E18)
}

// Kind returns MsgReplay.
func (*Replay) Kind() Kind { return MsgReplay }

// Kind returns MsgReplayReply.
func (*ReplayReply) Kind() Kind { return MsgReplayReply }
