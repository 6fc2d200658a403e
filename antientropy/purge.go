package antientropy

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/quorum/version"
)

// One owner, the lead, runs a purge round (PROTOCOLS 2.1). Before the purge clock rises to K, the round
// proves that every sibling at or below K is either at all owners or nowhere.
//
//	survey   Each owner reports the counters that it has seen. They bound K.
//	gather   Each store reports that it has no hints or marks for the partition, along with
//	         its "cut": the highest counters that its actors have minted. So every dot at
//	         or below a cut has reached an owner.
//	pull     The lead completes a thorough exchange with each owner, and so has everything.
//	spread   It does so again, and then every owner has everything.
//	confirm  Each owner confirms that it has not restarted.
//	commit   Raft commits purge(p, generation+1, K, T).
//
// The survey comes first because an actor that is in no cut may have minted its first dot after its
// store's report. The survey cannot have seen such dots. An actor that is in the survey but in no cut is
// dead or retired (E1b) and mints no more. Its dots predate the reports, which show no hints.
//
// A change of owners or stage, a restart, or an unreachable store aborts the round. That costs only the
// space of the waiting tombstones. If a report shows hints, all reports are gathered again, because a
// round's cuts must be taken together.

const (
	reportAgain   = 5 * time.Second  // after a report that showed hints
	purgeAnswer   = 10 * time.Second // timeout for a report, confirmation or commit
	maxPurgeAsks  = 6                // retries in one phase before the round aborts
	maxGatherings = 120              // ten minutes of hints that are not delivered
)

// Member identifies a store and its incarnation, which is its boot count.
type Member struct {
	Store hashring.SID
	Boot  uint64
}

// Report is a store's state, taken in one step and sent once that step's batch is synced.
type Report struct {
	Ask        uint64 // of the RoundDo that asked
	Boot       uint64
	Epoch      uint64
	Generation uint64
	Hints      uint64 // undelivered, of the partition
	Marks      uint64 // marks in the partition
	// Cut is the highest counter minted by each live actor that this store has for the
	// partition, staged dots included.
	Cut version.Vector
	// WallMS is the store's clock. T is the minimum over the owners (E8).
	WallMS int64
}

// Confirmation is an owner's reply in the survey and confirm phases.
type Confirmation struct {
	Ask        uint64 // of the RoundDo that asked
	Boot       uint64
	Epoch      uint64
	Generation uint64
	// Seen, in the survey, is the join of the contexts of the owner's waiting tombstones. A smaller vector
	// is safe but purges less.
	Seen version.Vector
}

// Commit is the ring command that completes a round.
type Commit struct {
	Partition  uint32
	Epoch      uint64 // expected
	Generation uint64 // the new generation; the current one must be one less
	Clock      version.Vector
	ExpireMS   int64 // T
}

// Phase is the state of a round.
type Phase uint8

const (
	Surveying Phase = iota
	Gathering
	Pulling
	Spreading
	Confirming
	Committing
	Purged
	Aborted
)

func (p Phase) String() string {
	return [...]string{"survey", "gather", "pull", "spread", "confirm", "commit", "purged", "aborted"}[p]
}

// RoundConfig describes the partition at the start of a round. A round must not start while a place is
// moving or an owner is down or suspect.
type RoundConfig struct {
	// Round is an id that the lead must not reuse. Replies to earlier rounds or requests are ignored,
	// because their senders may have received hints since.
	Round      uint32
	Partition  uint32
	Epoch      uint64
	Generation uint64 // the current purge generation
	Self       hashring.SID
	Owners     []Member // full owners, the lead among them
	Stores     []Member // all stores that are not retired, owners among them
}

// RoundDo holds the actions that a step of a round asks for.
type RoundDo struct {
	// Ask identifies the request. Replies and calls to Passed must echo it.
	Ask      uint64
	Report   []hashring.SID // ask these for a Report
	Exchange []hashring.SID // start a new thorough exchange with each, for every n
	Confirm  []hashring.SID // ask these for a Confirmation
	Propose  *Commit
	Wake     Duration
	Done     bool // Phase tells how it ended
}

// Block says what holds up a round, for metrics and `quorate repair status`.
type Block struct {
	Why   Why
	Store hashring.SID
	Count uint64 // hints or marks
	Since Duration
}

// Why is the reason that a round is waiting or has ended. The set is closed, so it can be a metric label.
type Why uint8

const (
	NotBlocked     Why = iota
	NoReport           // a store has not answered
	HintsWait          // a store has undelivered hints
	MarksStand         // a store has a dirty mark
	PassUnfinished     // an exchange has not completed
	NoConfirm          // an owner has not confirmed
	NoCommit           // Raft has not answered
	MembersMoved       // owners, incarnations, epoch or generation changed
	StoreDown          // a store went down
	CommitRefused      // the ring state had changed
	GaveUp             // too many retries
	StoreUnfit         // an owner is building, down or retired, or some store suspect
	ClockFull          // the purge clock cannot hold this round's actors
	WhyCount           // the number of reasons
)

var whyNames = [WhyCount]string{"not blocked", "no report", "hints undelivered", "dirty mark", "exchange unfinished", "no confirmation",
	"no commit", "members changed", "store down", "commit refused", "gave up", "store not in service", "purge clock full"}

func (w Why) String() string {
	if w < WhyCount {
		return whyNames[w]
	}
	return "unknown"
}
