package httpapi

import (
	"fmt"
	"time"

	"github.com/quoratedb/quorate/hashring"
)

// NodeState is how a node stands in its cluster, judged by what it serves: a process
// that runs and serves nothing is not up.
type NodeState string

const (
	NodeUp       NodeState = "up"       // serves all that it owns
	NodeBuilding NodeState = "building" // serves, but some of its partitions are still being filled
	NodeStarting NodeState = "starting" // runs, and does not answer as an owner yet
	NodeRefused  NodeState = "refused"  // runs with a store that the other nodes do not take
	NodeSuspect  NodeState = "suspect"  // its store is damaged or was rolled back, and serves nothing
	NodeDraining NodeState = "draining"
	NodeDown     NodeState = "down"    // does not answer
	NodeStopped  NodeState = "stopped" // said that it stops, and did
	NodeRetired  NodeState = "retired"
)

// Serves tells whether a node of this state answers for the partitions that it holds in full.
func (s NodeState) Serves() bool { return s == NodeUp || s == NodeBuilding || s == NodeDraining }

// Sight is what is known of a registered store beside the ring state. The zero value is a
// store that nobody has seen.
type Sight struct {
	Alive   bool      // as gossip has it
	Stopped bool      // it is not alive, and had said that it stops
	Since   time.Time // not alive: since when, zero if unknown
	// Why the node serves nothing though a process runs under its name. The first that is
	// set counts.
	Refused  string // the other nodes do not take its store
	Unfit    string // its own word: its store must not serve
	Starting string // it has not taken up service
	Silent   string // no peer connection to it can be made
	// OneWay is the address at which nobody reaches it, though it has connections of its own.
	OneWay string
}

// state judges a store that has building partitions to be filled; why is for the operator.
func (s *Sight) state(r *hashring.Ring, st *hashring.Store, building int) (state NodeState, why string) {
	switch {
	case st.State == hashring.StoreRetired:
		return NodeRetired, ""
	case st.State == hashring.StoreSuspect:
		return NodeSuspect, suspectNote(r, st.SID)
	case s.Refused != "":
		return NodeRefused, "the other nodes do not take its store: " + s.Refused
	case s.Unfit != "":
		return NodeSuspect, s.Unfit
	case s.Starting != "":
		return NodeStarting, s.Starting
	case s.Silent != "":
		return NodeDown, "gossip reaches it and its peer port does not answer: " + s.Silent
	case s.Stopped:
		return NodeStopped, ""
	case !s.Alive:
		return NodeDown, ""
	case st.State == hashring.StoreDraining:
		return NodeDraining, ""
	case building > 0:
		return NodeBuilding, ""
	}
	return NodeUp, ""
}

// BuildingNote tells how far a store is from being full.
func BuildingNote(building, owned int) string {
	return fmt.Sprintf("building: %d of its %d partitions are not full yet", building, owned)
}
