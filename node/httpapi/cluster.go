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

// ClusterStatus is the response of /v1/cluster. The backend fills in the nodes and their reports;
// partition health is derived from those.
type ClusterStatus struct {
	Cluster     string          `json:"cluster"` // cluster id, 32 hex digits
	RingVersion uint64          `json:"ring_version"`
	RaftLeader  string          `json:"raft_leader"` // node name; empty: none known
	Voters      int             `json:"voters"`      // Raft voters
	Nodes       []NodeStatus    `json:"nodes"`
	Partitions  PartitionHealth `json:"partitions"`
	Strong      *StrongHealth   `json:"strong,omitempty"` // absent until there has been a strong bucket
	Hints       HintStatus      `json:"hints"`
	Repair      RepairStatus    `json:"repair"`
	// PossibleLoss lists the partitions in which an operator has accepted data loss, if any.
	PossibleLoss *PossibleLoss `json:"possible_loss,omitempty"`
	// TrustMode is TrustOff, TrustAccept or TrustRequire. It is absent until there is a ring.
	TrustMode string `json:"trust_mode,omitempty"`
	// Waiting explains why there is no ring yet.
	Waiting string `json:"waiting,omitempty"`
	// Foreign lists other clusters whose nodes were refused in the last few minutes.
	Foreign []ForeignCluster `json:"foreign_clusters,omitempty"`
	// Testing lists the test-only options that are enabled, such as "n1 peer-via".
	Testing []string `json:"testing,omitempty"`
}

// ForeignCluster is another cluster that this one has been in contact with.
type ForeignCluster struct {
	Cluster string   `json:"cluster"` // its id, 32 hex digits
	Node    string   `json:"node"`    // its most recently seen node
	Address string   `json:"address"` // that node's address
	SeenBy  []string `json:"seen_by,omitempty"`
}

// NodeStatus is one registered store and the node that runs on it.
type NodeStatus struct {
	Name  string    `json:"name"`
	SID   string    `json:"sid"`
	State NodeState `json:"state"`
	Alive bool      `json:"alive"` // according to gossip
	// DownSince is when a down or stopped node was last seen by any other, or else the time recorded in
	// the ring. It is absent if unknown.
	DownSince *time.Time `json:"down_since,omitempty"`
	Zone      string     `json:"zone"`
	Version   string     `json:"version"` // binary version; empty if the node did not answer
	Boot      uint64     `json:"boot"`
	API       string     `json:"api"`
	Voter     bool       `json:"voter"` // has a vote in the Raft group
	// Partitions is how many replica lists hold the store.
	Partitions int    `json:"partitions"`
	Keys       uint64 `json:"keys"`  // live keys that it holds, in buckets of both modes
	Bytes      uint64 `json:"bytes"` // approximate size of the records of eventual buckets
	Hints      uint64 `json:"hints"` // held for others
	HintBytes  uint64 `json:"hint_bytes"`
	DebtKeys   uint64 `json:"debt_keys"` // approximate keys known to differ from its peers and not yet repaired
	// Behind counts the partitions in which it may lack acknowledged writes, after a restart, a pause or a cut.
	Behind int `json:"behind_partitions,omitempty"`
	// Silent means that it has not been found down, but did not answer. Its figures are unknown, not zero.
	Silent bool `json:"silent,omitempty"`
	// Room is the free disk space that moves may use, Disk the store's size, and Rate the bytes per second
	// currently allowed for moves and repair. They are absent if the node did not report them.
	Room *int64 `json:"room_bytes,omitempty"`
	Disk int64  `json:"disk_bytes,omitempty"`
	Rate int64  `json:"repair_rate_bytes,omitempty"`
	// Dead is the part of Disk that holds deleted or overwritten data (D9).
	Dead       int64 `json:"dead_bytes,omitempty"`
	Reclaiming bool  `json:"reclaiming,omitempty"`

	Trust *NodeTrust `json:"trust,omitempty"` // absent without a trust directory
	Open  bool       `json:"open,omitempty"`  // other machines can use it without credentials

	Note    string   `json:"note,omitempty"`    // for the operator, one sentence
	Testing []string `json:"testing,omitempty"` // like ClusterStatus.Testing, without the node name

	Foreign  []ForeignCluster `json:"-"` // reported in ClusterStatus.Foreign
	Activity *Activity        `json:"-"` // reported in /v1/overview
	Lost     string           `json:"-"` // the part of Note about records that cannot be repaired
}

// inSync reports whether the node is known to serve, and to have caught up.
func (n *NodeStatus) inSync() bool { return n.State.Serves() && !n.Silent && n.Behind == 0 }

// PartitionHealth counts partitions by how many owners serve them. Building replicas do not count.
type PartitionHealth struct {
	Total       int `json:"total"`
	OK          int `json:"ok"`           // every owner serves and is full
	Degraded    int `json:"degraded"`     // not all owners serve, but a quorum does
	BelowQuorum int `json:"below_quorum"` // some owners serve, but not a quorum
	Lost        int `json:"lost"`         // no full owner serves
}

// HintStatus sums the hints of all nodes that answered.
type HintStatus struct {
	Pending uint64 `json:"pending"`
	Bytes   uint64 `json:"bytes"`
	// DirtyPartitions counts partitions in which a store missed writes that could not be kept as hints.
	// They are compared in full once it is back.
	DirtyPartitions int `json:"dirty_partitions"`
}

// RepairStatus summarises the known differences between replicas.
type RepairStatus struct {
	DebtKeys uint64 `json:"debt_keys"`
}

// NoteOwnsNothing is the note for a node that joined after the first ring was created.
const NoteOwnsNothing = "owns no partitions yet: it coordinates requests and acts as a fallback"

// Health classifies the partitions of a ring. serves reports whether a store answers as an owner.
func Health(r *hashring.Ring, serves func(hashring.SID) bool) (h PartitionHealth) {
	if r == nil {
		return h
	}
	var count [partitionLost + 1]int
	for p := range r.Partitions {
		count[healthOf(r, uint32(p), serves)]++
	}
	return PartitionHealth{len(r.Partitions), count[partitionOK], count[partitionDegraded], count[partitionBelowQuorum], count[partitionLost]}
}

// partitionState is one of the classes of PartitionHealth.
type partitionState uint8

const (
	partitionOK partitionState = iota
	partitionDegraded
	partitionBelowQuorum
	partitionLost
)

func healthOf(r *hashring.Ring, p uint32, serves func(hashring.SID) bool) partitionState {
	owners, up := len(r.Partitions[p].Replicas), 0
	for _, sid := range r.Full(p, owners) {
		if serves(sid) {
			up++
		}
	}
	read, write := r.Quorum(p, owners)
	switch {
	case up == 0:
		return partitionLost
	case up == owners:
		return partitionOK
	case up >= max(read, write):
		return partitionDegraded
	}
	return partitionBelowQuorum
}

// NodesFromRing returns the status of each registered store, omitting retired stores that own nothing. see
// supplies each store's liveness. The backend adds the nodes' own reports.
func NodesFromRing(r *hashring.Ring, see func(hashring.SID) Liveness) []NodeStatus {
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
					n.Note = "owns no partitions: if it does not come back, \"quorate node remove " + s.Node + " --yes\" removes it from the cluster"
				}
			}
		}
		n.Silent = seen.Unanswered && n.State.Serves()
		if seen.OneWay != "" {
			n.AddNote("it can reach the other nodes, but they cannot reach it at " + seen.OneWay + ": check its --advertise and --peer, and firewalls")
		}
		if seen.Since.IsZero() && s.SilentMS != 0 { // no running node has seen it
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

// movesNote returns the operator note for a store that is draining or has been replaced.
func movesNote(r *hashring.Ring, s *hashring.Store) string {
	h := r.Holding(s.SID)
	switch {
	case s.State == hashring.StoreDraining && h.Drained():
		return "drained: \"quorate node remove " + s.Node + "\" removes it from the cluster"
	case s.State == hashring.StoreDraining:
		return fmt.Sprintf("draining: %d partitions still depend on it", h.Counted)
	case h.Absent > 0:
		return fmt.Sprintf("other nodes have rebuilt %d of its replicas; until it hands over its data or is removed, deleted keys keep using space, and keys in buckets with n=1 that only it may have return 503", h.Absent)
	}
	return ""
}

// AddNote appends a sentence to the note, unless the note already explains why the node is not serving.
func (n *NodeStatus) AddNote(text string) {
	if n.Note == "" || n.State.Serves() {
		n.Note = strings.TrimPrefix(n.Note+"; "+text, "; ")
	}
}

// Serving returns a function that reports whether a store answers as an owner.
func Serving(nodes []NodeStatus) func(hashring.SID) bool {
	return storesWhere(nodes, func(n *NodeStatus) bool { return n.State.Serves() })
}

// storesWhere returns a function that reports whether a store's node meets a condition.
func storesWhere(nodes []NodeStatus, meets func(*NodeStatus) bool) func(hashring.SID) bool {
	found := make(map[hashring.SID]bool, len(nodes))
	for i := range nodes {
		if sid, err := hashring.ParseSID(nodes[i].SID); err == nil {
			found[sid] = meets(&nodes[i])
		}
	}
	return func(sid hashring.SID) bool { return found[sid] }
}

// suspectNote explains what a suspect store is waiting for.
func suspectNote(r *hashring.Ring, sid hashring.SID) string {
	const note = "its store is damaged or was rolled back and serves nothing: "
	if err := r.LastFull(sid); err != nil {
		return note + "it keeps its data and waits: " + err.Error()
	}
	return note + "the node will set it aside and start a new one"
}

func (c *call) cluster() {
	s, _ := c.clusterStatus()
	c.json(http.StatusOK, s)
}

// clusterStatus returns the status of the cluster and the ring that it describes, which may be nil.
func (c *call) clusterStatus() (ClusterStatus, *hashring.Ring) {
	s := c.a.b.Cluster(c.ctx)
	ring := c.a.b.Ring()
	if ring != nil && s.RingVersion == 0 {
		s.RingVersion = ring.Version
	}
	if s.Nodes == nil {
		s.Nodes = NodesFromRing(ring, func(sid hashring.SID) Liveness { return Liveness{Alive: c.a.b.Alive(sid)} })
	}
	serves := Serving(s.Nodes)
	s.Partitions = Health(ring, serves)
	s.Strong = StrongHealthOf(ring, serves, func(sid hashring.SID) string { return c.a.self.NodeName(ring, sid) })
	s.PossibleLoss = PossibleLossOf(ring)
	return s, ring
}
