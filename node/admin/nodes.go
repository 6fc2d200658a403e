package admin

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/protocol"
)

// Liveness is what is known about a registered store apart from the ring state. The zero value is a store that no
// node has seen.
type Liveness struct {
	Alive   bool      // according to gossip
	Stopped bool      // not alive, and it announced its shutdown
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

// NoteOwnsNothing is the note for a node that has joined and has no replicas yet.
const NoteOwnsNothing = "owns no partitions yet: it coordinates requests and acts as a fallback"

// BuildingNote describes how far a store has been filled.
func BuildingNote(building, owned int) string {
	return fmt.Sprintf("building: %d of its %d partitions are not full yet", building, owned)
}

// BehindNote describes a store that has yet to catch up.
func BehindNote(partitions int) string {
	return fmt.Sprintf("catching up: %d of its partitions may lack recent writes", partitions)
}

// AddNote appends a sentence to a node's note, unless the note already explains why the node does not serve.
func AddNote(node *protocol.NodeStatus, text string) {
	if node.Note == "" || node.State.Serves() {
		node.Note = joinNotes(node.Note, text)
	}
}

// NodesFromRing returns the status of each registered store, without what the nodes report about themselves. It
// omits retired stores that own nothing. ring may be nil.
func NodesFromRing(ring *hashring.Ring, liveness func(hashring.SID) Liveness) []protocol.NodeStatus {
	nodes := []protocol.NodeStatus{}
	if ring == nil {
		return nodes
	}
	for i := range ring.Stores {
		store := &ring.Stores[i]
		building, owned := ring.Owned(store.SID)
		if store.State != hashring.StoreRetired || owned > 0 {
			nodes = append(nodes, describeNode(ring, store, liveness(store.SID), building, owned))
		}
	}
	slices.SortFunc(nodes, func(a, b protocol.NodeStatus) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.SID, b.SID))
	})
	return nodes
}

// describeNode returns the status of a store that owns some partitions, of which it is still building some.
func describeNode(ring *hashring.Ring, store *hashring.Store, seen Liveness, building, owned int) protocol.NodeStatus {
	state, note := seen.state(ring, store, building)
	node := protocol.NodeStatus{
		Name:       store.Node,
		SID:        store.SID.String(),
		State:      state,
		Alive:      seen.Alive,
		Zone:       store.Zone,
		Boot:       store.Boot,
		API:        store.API,
		Partitions: owned,
		Silent:     seen.Unanswered && state.Serves(),
		Note:       note,
	}
	if node.Note == "" {
		node.Note = replicasNote(ring, store, state, building, owned)
	}
	if seen.OneWay != "" {
		AddNote(&node, "it can reach the other nodes, but they cannot reach it at "+seen.OneWay+
			": check its --advertise and --peer, and firewalls")
	}
	since := seen.Since
	if since.IsZero() && store.SilentMS != 0 { // no running node has seen it, but the ring remembers
		since = time.UnixMilli(store.SilentMS)
	}
	if isDown(state) && !since.IsZero() {
		node.DownSince = new(since.UTC().Truncate(time.Second))
	}
	return node
}

// state returns a store's state, and why it is in that state if the operator cannot guess. building is the number
// of its partitions that are still being filled.
func (l *Liveness) state(ring *hashring.Ring, store *hashring.Store, building int) (state protocol.NodeState, why string) {
	switch {
	case store.State == hashring.StoreRetired:
		return protocol.NodeRetired, ""
	case store.State == hashring.StoreSuspect:
		return protocol.NodeSuspect, suspectNote(ring, store.SID)
	case l.Refused != "":
		return protocol.NodeRefused, "the other nodes reject its store: " + l.Refused
	case l.Unfit != "":
		return protocol.NodeSuspect, l.Unfit
	case l.Starting != "":
		return protocol.NodeStarting, l.Starting
	case l.Silent != "":
		return protocol.NodeDown, "gossip reaches it, but its peer port does not answer: " + l.Silent
	case l.Stopped:
		return protocol.NodeStopped, ""
	case !l.Alive:
		return protocol.NodeDown, ""
	case store.State == hashring.StoreDraining:
		return protocol.NodeDraining, ""
	case building > 0:
		return protocol.NodeBuilding, ""
	}
	return protocol.NodeUp, ""
}

// suspectNote explains what a suspect store is waiting for.
func suspectNote(ring *hashring.Ring, sid hashring.SID) string {
	const note = "its store is damaged or was rolled back and serves nothing: "
	if err := ring.LastFull(sid); err != nil {
		return note + "it keeps its data and waits: " + err.Error()
	}
	return note + "the node will set it aside and start a new one"
}

// replicasNote says what is happening to a store's replicas, or returns "" if they are settled.
func replicasNote(ring *hashring.Ring, store *hashring.Store, state protocol.NodeState, building, owned int) string {
	holding := ring.Holding(store.SID)
	draining := store.State == hashring.StoreDraining
	ownsNothing := ring.HasRing() && owned == 0
	switch {
	case draining && holding.Drained():
		return fmt.Sprintf(`drained: "quorate node remove %s" removes it from the cluster`, store.Node)
	case draining:
		return fmt.Sprintf("draining: %d partitions still depend on it", holding.Counted)
	case holding.Absent > 0:
		return fmt.Sprintf("other nodes have rebuilt %d of its replicas; until it hands over its data or is removed, "+
			"deleted keys keep using space, and keys in buckets with n=1 that only it may have return 503", holding.Absent)
	case building > 0:
		return BuildingNote(building, owned)
	case ownsNothing && isDown(state):
		return fmt.Sprintf(`owns no partitions: if it does not come back, "quorate node remove %s --yes" removes it from the cluster`,
			store.Node)
	case ownsNothing:
		return NoteOwnsNothing
	}
	return ""
}

// isDown reports whether a node in this state has no process that answers.
func isDown(state protocol.NodeState) bool {
	return state == protocol.NodeDown || state == protocol.NodeStopped
}

// reported reports whether the node answered a survey. Otherwise its figures are unknown.
func reported(node *protocol.NodeStatus) bool { return node.Version != "" }

// isServing reports whether the node answers as an owner.
func isServing(node *protocol.NodeStatus) bool { return node.State.Serves() }

// isInSync reports whether the node is known to serve, and to have caught up.
func isInSync(node *protocol.NodeStatus) bool {
	return isServing(node) && !node.Silent && node.Behind == 0
}

// isAway reports whether the node belongs to the cluster, but cannot take part in moves now.
func isAway(node *protocol.NodeStatus) bool {
	return node.State != protocol.NodeRetired && (!isServing(node) || node.Silent)
}

func namesOf(nodes []protocol.NodeStatus) []string {
	var names []string
	for i := range nodes {
		names = append(names, nodes[i].Name)
	}
	return names
}
