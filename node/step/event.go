package step

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/distance"
)

// Event is one input to a step: a client's *Request, a peer's Message, the *Loaded of a Load, the *Decided of a
// Proposal, or one of the types in this file.
//
// Those that occur for every request or write are pointers or hold just one, so making an Event of them allocates nothing.
type Event interface {
	isEvent()
}

// RingChanged brings a newer ring. Rings arrive in order, but versions may be skipped.
type RingChanged struct {
	Ring *hashring.Ring
}

// View is gossip's opinion of which stores are alive. It omits stores that gossip has not seen, and is immutable.
type View struct {
	Alive map[hashring.SID]bool
}

// Distances has the coarse round trip to each connected store that is not in the same room. It replaces the one before,
// and is immutable. It decides only whom to ask first (Z1).
type Distances map[hashring.SID]distance.RoundTrip

// DistancesOf returns the Distances for measured round trips, and the longest of these.
func DistancesOf(measured map[hashring.SID]time.Duration) (all Distances, longest distance.RoundTrip) {
	all = Distances{}
	for store, took := range measured { // order-free: a maximum
		if trip := distance.Of(took); trip > 0 {
			all[store] = trip.Coarse()
			longest = max(longest, trip)
		}
	}
	return all, longest
}

// PeerDown means that the transport has lost its connection to this store, or could not make one. Messages to it may
// have been lost.
type PeerDown hashring.SID

// PeerUp means that the transport has a connection to this store again.
type PeerUp hashring.SID

// Synced means that Batch and all of the shard's batches before it are durable. The shard reuses them, so the driver must
// keep none of them.
type Synced struct {
	Batch *Batch
}

// Confirmed means that this start is registered through Raft, or that the peers know of no later one. Only from then on
// does the store answer as an owner: before, it may be a rolled-back copy (D6).
type Confirmed struct{}

// DiskEvent says that the free space has crossed the reserve (D3).
type DiskEvent uint8

const (
	// DiskLow makes the shard refuse new values. Deletes still pass, since they free space.
	DiskLow DiskEvent = iota + 1
	// DiskRecovered ends that.
	DiskRecovered
)

// Drain makes the shard refuse new client requests, because the node is about to stop.
type Drain struct{}

func (*Request) isEvent()    {}
func (*Header) isEvent()     {}
func (*Loaded) isEvent()     {}
func (*Decided) isEvent()    {}
func (RingChanged) isEvent() {}
func (*View) isEvent()       {}
func (Distances) isEvent()   {}
func (PeerDown) isEvent()    {}
func (PeerUp) isEvent()      {}
func (Synced) isEvent()      {}
func (Confirmed) isEvent()   {}
func (DiskEvent) isEvent()   {}
func (Drain) isEvent()       {}
