package httpapi

import (
	"fmt"
	"time"

	"github.com/quoratedb/quorate/hashring"
)

// NodeState describes a node by what it serves. A running process that serves nothing is not up.
type NodeState string

const (
	NodeUp       NodeState = "up"       // serves all that it owns
	NodeBuilding NodeState = "building" // serves, but some of its partitions are still being filled
	NodeStarting NodeState = "starting" // running, but not yet answering as an owner
	NodeRefused  NodeState = "refused"  // running with a store that the other nodes reject
	NodeSuspect  NodeState = "suspect"  // its store is damaged or was rolled back, and serves nothing
	NodeDraining NodeState = "draining"
	NodeDown     NodeState = "down"    // does not answer
	NodeStopped  NodeState = "stopped" // shut down gracefully
	NodeRetired  NodeState = "retired"
)

// Serves reports whether a node in this state serves its full replicas.
func (s NodeState) Serves() bool { return s == NodeUp || s == NodeBuilding || s == NodeDraining }

// Liveness is what is known about a registered store apart from the ring state. The zero value is a store
// that no node has seen.
type Liveness struct {
	Alive   bool      // according to gossip
	Stopped bool      // not alive, and announced its shutdown
	Since   time.Time // when it stopped being alive; zero if unknown
	// Reasons why a running node serves nothing. The first that is set applies.
	Refused  string // the other nodes reject its store
	Unfit    string // it reports that its own store must not serve
	Starting string // it has not started serving
	Silent   string // no peer connection to it can be made
	// OneWay is the node's address if it can connect to others but they cannot connect to it.
	OneWay string
	// Unanswered means that it was asked for its status and did not answer in time.
	Unanswered bool
}

// state returns a store's state and a note for the operator. building is the number of its partitions
// still being filled.
func (s *Liveness) state(r *hashring.Ring, st *hashring.Store, building int) (state NodeState, why string) {
	switch {
	case st.State == hashring.StoreRetired:
		return NodeRetired, ""
	case st.State == hashring.StoreSuspect:
		return NodeSuspect, suspectNote(r, st.SID)
	case s.Refused != "":
		return NodeRefused, "the other nodes reject its store: " + s.Refused
	case s.Unfit != "":
		return NodeSuspect, s.Unfit
	case s.Starting != "":
		return NodeStarting, s.Starting
	case s.Silent != "":
		return NodeDown, "gossip reaches it, but its peer port does not answer: " + s.Silent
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

// BuildingNote describes a store's fill progress.
func BuildingNote(building, owned int) string {
	return fmt.Sprintf("building: %d of its %d partitions are not full yet", building, owned)
}

// BehindNote describes a store that has yet to catch up.
func BehindNote(partitions int) string {
	return fmt.Sprintf("catching up: %d of its partitions may lack recent writes", partitions)
}
