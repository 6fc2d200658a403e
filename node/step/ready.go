package step

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/clustertime"
	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/quorum/strong"
)

// Now is the time of a step.
type Now struct {
	Mono   time.Duration // monotonic within a process; it drives deadlines
	WallMS int64         // this machine's clock, in Unix milliseconds
	// Cluster is the time by most members' clocks. Timestamps and expiry use it, so that one wrong clock has
	// no effect (E8, E9). The zero value stands for WallMS.
	Cluster clustertime.Time
	Boot    time.Duration // for leases: keeps running during suspend; 0 without leases
	// RoundTrip is the time to the farthest peer and back. Timeouts grow with it, and no safety rests on it (G1).
	RoundTrip distance.RoundTrip
}

// Proposal asks the driver to commit one ring change through Raft: exactly one of Filled, Purge and Place is set.
// They are items for the lists of a ring command, so that the driver can combine the proposals of all shards into
// one. Each gets one Decided, unless the process exits.
type Proposal struct {
	Token  uint64                // echoed in Decided; its top byte is the shard
	Filled *hashring.Place       // this store now holds the data of that place
	Purge  *hashring.PurgeRound  // a partition's next purge round
	Place  *hashring.PlaceChange // a step of a move that involves this store
}

// Decided is the result of a Proposal. If Applied is false, the proposal was refused or its outcome is
// unknown, and it may be repeated. The new ring state arrives as a separate Event.
type Decided struct {
	Token   uint64
	Applied bool
}

// Ready is the output of a step. Its slices are valid until the next Step.
type Ready struct {
	// Batch, if there is one, goes to disk as one synced write.
	Batch *Batch
	// Now can be sent immediately: it depends only on durable state.
	Now []Out
	// AfterSync entries can be sent once the batch with their Seq is durable.
	AfterSync []Gated
	// Loads are reads to run in the background.
	Loads []Load
	// Proposals are for the Raft group.
	Proposals []Proposal
	// Reports about strong partitions go to the failover controller on the Raft leader. They are not
	// answered; replicas repeat them until the ring state changes.
	Reports []strong.Report
	// Damage reports, once per partition, that the local copy of a strong partition is damaged (D4). The
	// copy no longer counts, and the driver replaces the whole store when that is safe.
	Damage error
	// WantRing, if above the known version, asks the driver to fetch a newer ring state from WantRingFrom
	// (zero: from any store).
	WantRing     uint64
	WantRingFrom hashring.SID
	// Deadline is when to step again if nothing happens, in Now.Mono; 0: never.
	Deadline time.Duration
}

// Out is a message to a peer or a reply to a client of this node.
type Out struct {
	Message Message // To is set
	Reply   *Reply
	Waiter  any // with Reply
}

// Gated is an Out that must wait until batch Seq is durable.
type Gated struct {
	Seq uint64
	Out Out
}
