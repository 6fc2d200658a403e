package admin

import (
	"context"
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/protocol"
)

// Survey is what one node learns by asking all nodes about themselves.
type Survey struct {
	// ClusterStatus lacks Partitions, Strong and PossibleLoss, which this package derives from the nodes' states.
	protocol.ClusterStatus
	// Activity holds what each node has served, by store id.
	Activity map[string]*protocol.Activity
	// Damage describes, by store id, the damaged records that no other owner can repair.
	Damage map[string]string
	// Lagging lists, by store id and in order, the strong partitions in which a member may lack committed entries.
	Lagging map[string][]uint32
}

// surveyor looks at the cluster's present, and from there at its future.
type surveyor struct {
	ring   *ringAccess
	peers  Peers
	manual bool // rebalancing waits for "quorate ring apply"
}

// survey asks all nodes. If that yields no list of nodes, it falls back on the ring and gossip.
func (s *surveyor) survey(ctx context.Context) *Survey {
	survey := s.peers.Cluster(ctx)
	if survey.Nodes == nil {
		survey.Nodes = NodesFromRing(s.ring.Ring(), func(sid hashring.SID) Liveness {
			return Liveness{Alive: s.peers.Alive(sid)}
		})
	}
	return &survey
}

// node returns the status of a store's node, or nil if the survey does not have it.
func (s *Survey) node(sid hashring.SID) *protocol.NodeStatus {
	id := sid.String()
	for i := range s.Nodes {
		if s.Nodes[i].SID == id {
			return &s.Nodes[i]
		}
	}
	return nil
}

// hintsAt returns the number of hints that a store has reported holding.
func (s *Survey) hintsAt(sid hashring.SID) uint64 {
	if node := s.node(sid); node != nil {
		return node.Hints
	}
	return 0
}

// storesWhere returns a function that reports whether a store's node meets a condition.
func (s *Survey) storesWhere(meets func(*protocol.NodeStatus) bool) func(hashring.SID) bool {
	found := make(map[hashring.SID]bool, len(s.Nodes))
	for i := range s.Nodes {
		sid, err := hashring.ParseSID(s.Nodes[i].SID)
		if err == nil {
			found[sid] = meets(&s.Nodes[i])
		}
	}
	return func(sid hashring.SID) bool { return found[sid] }
}

// lags returns what the nodes have said about their strong replicas. One that has not answered may lag anywhere.
func (s *Survey) lags() Lags {
	silent := s.storesWhere(func(node *protocol.NodeStatus) bool { return node.Silent })
	lagging := map[hashring.SID][]uint32{}
	for text, partitions := range s.Lagging {
		sid, err := hashring.ParseSID(text)
		if err == nil {
			lagging[sid] = partitions
		}
	}
	return func(p uint32, member hashring.SID) bool {
		_, listed := slices.BinarySearch(lagging[member], p)
		return listed || silent(member)
	}
}

// votersLeft counts the Raft group's voters, and those of them that would answer if the named nodes were stopped.
func (s *Survey) votersLeft(stopped []string) (left, all int) {
	for i := range s.Nodes {
		node := &s.Nodes[i]
		if !node.Voter {
			continue
		}
		all++
		answers := node.Alive && !node.Silent && node.State != protocol.NodeDown
		if answers && !slices.Contains(stopped, node.Name) {
			left++
		}
	}
	return left, all
}

// raftStalls reports whether the voters are known, and too few of them would answer to change the ring if the named
// nodes were stopped.
func (s *Survey) raftStalls(stopped []string) bool {
	left, all := s.votersLeft(stopped)
	return all > 0 && left < hashring.Majority(all)
}
