package step

import (
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// StrongLog describes the end of this store's log of a strong partition, for an operator who must choose
// among the surviving copies.
type StrongLog struct {
	Last      strong.Position
	Commit    uint64 // the highest index known here to be committed
	LogIntact bool   // the log is intact and the store is not suspect
}

// LogEnds converts the ends of strong logs, by partition, to the form in which nodes report them.
func LogEnds(logs map[uint32]StrongLog) map[uint32]protocol.LogEnd {
	ends := make(map[uint32]protocol.LogEnd, len(logs))
	for p, log := range logs {
		ends[p] = protocol.LogEnd{Epoch: log.Last.Epoch, Index: log.Last.Index, Commit: log.Commit, Intact: log.LogIntact}
	}
	return ends
}

// RepairStatus describes a shard's exchanges for operators.
type RepairStatus struct {
	Rate int64 // bytes per second allowed for background work
	Rows []RepairRow
}

// RepairState is the state of a pair of replicas.
type RepairState string

// All states of a pair.
const (
	RepairEqual       RepairState = "equal"       // the last exchange was complete
	RepairWaiting     RepairState = "waiting"     // not compared since the start, or an exchange is requested
	RepairRunning     RepairState = "running"     // see RepairRow.Doing
	RepairDiffers     RepairState = "differs"     // the last exchange left differences
	RepairUnreachable RepairState = "unreachable" // the peer is unreachable
	RepairReading     RepairState = "reading"     // the local tree could not be read yet
)

// RepairRow is this store's view of one tree that it shares with one peer. Rows are ordered by partition,
// n and peer.
type RepairRow struct {
	Partition uint32
	N         int // the n of the tree's buckets
	Peer      hashring.SID
	Building  bool // the peer is being filled from here
	State     RepairState
	Doing     string // the phase of the running exchange
	Keys      uint64 // estimated keys that differ and are not repaired yet
	Behind    time.Duration
	Never     bool // no complete exchange since the start; Behind counts from there
	Dirty     bool // a mark, purge round or fill needs a thorough exchange
	Failures  int  // consecutive failed exchanges
	// Objects transferred so far by the running exchange.
	Sent, Received uint64
}

// PurgeStatus describes a shard's purge rounds for operators.
type PurgeStatus struct {
	Tombstones uint64 // local records that hold only tombstones
	Expiring   uint64 // local records with a value that has an expiry
	Walks      int    // partitions being walked after a commit
	// Rows lists, in order, the partitions led by this shard that have pending or running work.
	Rows []PurgeRow
}

// PurgeRow is one partition as its lead sees it.
type PurgeRow struct {
	Partition  uint32
	Generation uint64 // rounds committed so far
	Tombstones uint64 // at the lead
	Expiring   uint64
	Phase      string // of the running round; "": none
	// Block says why the round is stalled, was aborted or cannot start, and For says for how long.
	Block antientropy.Block
	For   time.Duration
	// Last is the time since this lead last committed a round. Never means that it has not since it
	// started.
	Last  time.Duration
	Never bool
}
