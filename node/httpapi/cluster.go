package httpapi

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/quoratedb/quorate/hashring"
)

// ClusterStatus is the one-screen truth of /v1/cluster. The backend fills what only
// it can know: the nodes, and what they answer. What partitions serve follows from that.
type ClusterStatus struct {
	Cluster     string          `json:"cluster"` // cluster id, 32 hex digits
	RingVersion uint64          `json:"ring_version"`
	RaftLeader  string          `json:"raft_leader"` // node name; empty: none known
	Voters      int             `json:"voters"`      // of the Raft group
	Nodes       []NodeStatus    `json:"nodes"`
	Partitions  PartitionHealth `json:"partitions"`
	Strong      *StrongHealth   `json:"strong,omitempty"` // absent until there has been a strong bucket
	Hints       HintStatus      `json:"hints"`
	Repair      RepairStatus    `json:"repair"`
	// PossibleLoss: what an operator has given up; absent: nothing ever.
	PossibleLoss *PossibleLoss `json:"possible_loss,omitempty"`
	// Waiting is why there is no ring yet.
	Waiting string `json:"waiting,omitempty"`
	// Foreign are other clusters whose nodes were met, and refused, in the last minutes.
	Foreign []ForeignCluster `json:"foreign_clusters,omitempty"`
	// Testing names what is switched on that only tests may switch on: "n1 peer-via".
	Testing []string `json:"testing,omitempty"`
}

// ForeignCluster is another cluster, of which a node was met.
type ForeignCluster struct {
	Cluster string   `json:"cluster"` // its id, 32 hex digits
	Node    string   `json:"node"`    // the last of its nodes that was met
	Address string   `json:"address"` // where that came from
	SeenBy  []string `json:"seen_by,omitempty"`
}

// NodeStatus is one registered store and the node that runs on it.
type NodeStatus struct {
	Name  string    `json:"name"`
	SID   string    `json:"sid"`
	State NodeState `json:"state"`
	Alive bool      `json:"alive"` // as gossip has it
	// DownSince goes with down and stopped: when the last node that saw it lost sight of
	// it, or what the ring says. Absent where nobody knows.
	DownSince *time.Time `json:"down_since,omitempty"`
	Zone      string     `json:"zone"`
	Version   string     `json:"version"` // of the binary; empty: it did not answer
	Boot      uint64     `json:"boot"`
	API       string     `json:"api"`
	Voter     bool       `json:"voter"` // has a vote in the Raft group
	// Partitions is how many replica lists hold the store.
	Partitions int    `json:"partitions"`
	Keys       uint64 `json:"keys"`  // live keys of eventual buckets that it holds
	Bytes      uint64 `json:"bytes"` // of their records, about
	Hints      uint64 `json:"hints"` // held for others
	HintBytes  uint64 `json:"hint_bytes"`
	DebtKeys   uint64 `json:"debt_keys"` // about, known to differ from its peers' and not repaired
	// Room is the free disk space beyond the reserve, Disk what the store takes, Rate the
	// bytes a second that moves and repair may use now. Absent: it did not say.
	Room *int64 `json:"room_bytes,omitempty"`
	Disk int64  `json:"disk_bytes,omitempty"`
	Rate int64  `json:"repair_rate_bytes,omitempty"`
	// Dead is the part of Disk that holds deleted or overwritten data (D9).
	Dead       int64 `json:"dead_bytes,omitempty"`
	Reclaiming bool  `json:"reclaiming,omitempty"`

	Note    string   `json:"note,omitempty"`    // for the operator, one sentence
	Testing []string `json:"testing,omitempty"` // as at the cluster, without the name

	Foreign []ForeignCluster `json:"-"` // the cluster's list has them
}

// PartitionHealth counts partitions by what their owners serve now. An owner that is
// being filled counts for nothing yet.
type PartitionHealth struct {
	Total       int `json:"total"`
	OK          int `json:"ok"`           // every owner serves and is full
	Degraded    int `json:"degraded"`     // some do not, the others are a quorum
	BelowQuorum int `json:"below_quorum"` // at least one does, too few for a quorum
	Lost        int `json:"lost"`         // no full owner serves
}

// HintStatus sums the hints of all nodes that answered.
type HintStatus struct {
	Pending uint64 `json:"pending"`
	Bytes   uint64 `json:"bytes"`
	// DirtyPartitions are those of which some store has missed writes that nobody could
	// keep as hints: they are compared in full once it is back.
	DirtyPartitions int `json:"dirty_partitions"`
}

// RepairStatus is what repair knows to be out of step.
type RepairStatus struct {
	DebtKeys uint64 `json:"debt_keys"`
}

// NoteOwnsNothing goes with a node that joined after the first ring.
const NoteOwnsNothing = "owns no partitions yet: it coordinates and stands in for others"

// Health counts the partitions of a ring; serves tells which stores answer as owners. Pure.
func Health(r *hashring.Ring, serves func(hashring.SID) bool) (h PartitionHealth) {
	if r == nil {
		return h
	}
	h.Total = len(r.Partitions)
	for i := range r.Partitions {
		owners, up := len(r.Partitions[i].Replicas), 0
		for _, sid := range r.Full(uint32(i), owners) {
			if serves(sid) {
				up++
			}
		}
		read, write := r.Quorum(uint32(i), owners)
		switch {
		case up == 0:
			h.Lost++
		case up == owners:
			h.OK++
		case up >= max(read, write):
			h.Degraded++
		default:
			h.BelowQuorum++
		}
	}
	return h
}

// NodesFromRing lists the registered stores that are not retired and how they stand; see
// gives what is known of each beside the ring. The backend adds what the nodes answer.
func NodesFromRing(r *hashring.Ring, see func(hashring.SID) Sight) []NodeStatus {
	out := []NodeStatus{}
	if r == nil {
		return out
	}
	for i := range r.Stores {
		s := &r.Stores[i]
		building, owned := r.Owned(s.SID)
		if s.State == hashring.StoreRetired && owned == 0 {
			continue
		}
		seen := see(s.SID)
		n := NodeStatus{Name: s.Node, SID: s.SID.String(), Alive: seen.Alive, Zone: s.Zone, Boot: s.Boot, API: s.API, Partitions: owned}
		if n.State, n.Note = seen.state(r, s, building); n.Note == "" {
			if n.Note = movesNote(r, s); n.Note == "" && building > 0 {
				n.Note = BuildingNote(building, owned)
			} else if n.Note == "" && r.HasRing() && owned == 0 {
				n.Note = NoteOwnsNothing
				if n.State == NodeDown || n.State == NodeStopped {
					n.Note = "owns no partitions: if it does not come back, \"quorate node remove " + s.Node + " --yes\" takes it out of the cluster"
				}
			}
		}
		if seen.OneWay != "" {
			n.AddNote("it reaches the others, and they cannot reach it at " + seen.OneWay + ": check its --advertise and --peer, and firewalls")
		}
		if seen.Since.IsZero() && s.SilentMS != 0 { // nobody who runs now had seen it
			seen.Since = time.UnixMilli(s.SilentMS)
		}
		if (n.State == NodeDown || n.State == NodeStopped) && !seen.Since.IsZero() {
			since := seen.Since.UTC().Truncate(time.Second)
			n.DownSince = &since
		}
		out = append(out, n)
	}
	slices.SortFunc(out, func(a, b NodeStatus) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.SID, b.SID)) })
	return out
}

// movesNote says what an operator has to know of a store that leaves or was replaced.
func movesNote(r *hashring.Ring, s *hashring.Store) string {
	h := r.Holding(s.SID)
	switch {
	case s.State == hashring.StoreDraining && h.Drained():
		return "drained: \"quorate node remove " + s.Node + "\" takes it out of the cluster"
	case s.State == hashring.StoreDraining:
		return fmt.Sprintf("drains: %d partitions still count on it", h.Counted)
	case h.Absent > 0:
		return fmt.Sprintf("others have rebuilt %d of its replicas: deleted keys take space, and keys of buckets with n=1 that only it may have answer 503, until it has handed over what it holds, or is removed", h.Absent)
	}
	return ""
}

// AddNote puts a sentence beside those that the note has, but not beside why a node does not
// serve.
func (n *NodeStatus) AddNote(text string) {
	if n.Note == "" || n.State.Serves() {
		n.Note = strings.TrimPrefix(n.Note+"; "+text, "; ")
	}
}

// Serving tells which stores of the nodes answer as owners.
func Serving(nodes []NodeStatus) func(hashring.SID) bool {
	serves := make(map[string]bool, len(nodes))
	for i := range nodes {
		serves[nodes[i].SID] = nodes[i].State.Serves()
	}
	return func(sid hashring.SID) bool { return serves[sid.String()] }
}

// suspectNote says what a suspect store waits for.
func suspectNote(r *hashring.Ring, sid hashring.SID) string {
	const note = "its store is damaged or was rolled back and serves nothing: "
	if err := r.LastFull(sid); err != nil {
		return note + "it keeps its data and waits: " + err.Error()
	}
	return note + "its node sets it aside and begins a new one"
}

func (c *call) cluster() {
	s := c.a.b.Cluster(c.ctx)
	ring := c.a.b.Ring()
	if ring != nil && s.RingVersion == 0 {
		s.RingVersion = ring.Version
	}
	if s.Nodes == nil {
		s.Nodes = NodesFromRing(ring, func(sid hashring.SID) Sight { return Sight{Alive: c.a.b.Alive(sid)} })
	}
	serves := Serving(s.Nodes)
	s.Partitions = Health(ring, serves)
	s.Strong = StrongHealthOf(ring, serves, func(sid hashring.SID) string { return c.a.nodeName(ring, sid) })
	s.PossibleLoss = PossibleLossOf(ring)
	c.json(http.StatusOK, s)
}
