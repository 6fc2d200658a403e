package render

import (
	"encoding/json"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/protocol"
)

// RingView is the JSON form of the ring.
type RingView struct {
	RingVersion uint64          `json:"ring_version"`
	Cluster     string          `json:"cluster"`
	Replicas    int             `json:"replicas"`
	Partitions  []PartitionView `json:"partitions"`
	Nodes       []RingNodeView  `json:"nodes"`
	// RoundTripMS is the time from the answering node to its farthest peer and back. It is 0 in one room.
	RoundTripMS int64 `json:"round_trip_ms,omitempty"`
}

// PartitionView is one partition of a RingView.
type PartitionView struct {
	ID       int      `json:"id"`
	Epoch    uint64   `json:"epoch"`
	Primary  *string  `json:"primary"` // null until strong mode assigns one
	Replicas []string `json:"replicas"`
	Building []string `json:"building,omitempty"` // replicas that are being filled
	// PossibleLoss is set if an operator has given up the partition's last full owner.
	PossibleLoss bool `json:"possible_loss,omitempty"`
	// Strong is nil until the first strong bucket is created.
	Strong *StrongView `json:"strong,omitempty"`
}

// StrongView is the strong configuration of a partition.
type StrongView struct {
	Epoch  uint64     `json:"epoch"`
	Active bool       `json:"active"` // this epoch's primary has started serving
	Sets   [][]string `json:"sets"`   // node names; a quorum is a majority of each set; two sets while members change
	// Learners are being filled: they receive every write but do not count towards a quorum.
	Learners     []string `json:"learners,omitempty"`
	PossibleLoss bool     `json:"possible_loss,omitempty"` // an operator has forced a recovery
}

// RingNodeView is one node of a RingView.
type RingNodeView struct {
	Name   string              `json:"name"`
	SID    string              `json:"sid"`
	Zone   string              `json:"zone"`
	State  hashring.StoreState `json:"state"`
	API    string              `json:"api"`
	Peer   string              `json:"peer"`
	Frames string              `json:"frames,omitempty"` // address of the frames port, if any
}

// Ring returns the JSON form of r.
func (s *Self) Ring(r *hashring.Ring) RingView {
	out := RingView{RingVersion: r.Version, Cluster: r.Cluster.String(), Replicas: r.Replicas,
		Partitions: make([]PartitionView, len(r.Partitions)), Nodes: make([]RingNodeView, 0, len(r.Stores))}
	for i := range r.Partitions {
		p := &r.Partitions[i]
		out.Partitions[i] = PartitionView{i, p.Epoch, s.Primary(r, p.Primary), s.Names(r, p.Replicas), s.Names(r, p.Building), p.Loss != 0, s.strong(r, p.Strong)}
	}
	for i := range r.Stores {
		st := &r.Stores[i]
		out.Nodes = append(out.Nodes, RingNodeView{st.Node, st.SID.String(), st.Zone, st.State, st.API, st.Peer, st.Frames})
	}
	return out
}

func (s *Self) strong(r *hashring.Ring, c *hashring.StrongConfig) *StrongView {
	if c == nil {
		return nil
	}
	out := &StrongView{Epoch: c.Epoch, Active: c.Activated, PossibleLoss: c.PossibleLoss}
	for _, set := range c.Sets {
		out.Sets = append(out.Sets, s.Names(r, set))
	}
	if len(c.Learners) > 0 {
		out.Learners = s.Names(r, c.Learners)
	}
	return out
}

// Primary returns the node name of a partition's primary, or nil if it has none.
func (s *Self) Primary(r *hashring.Ring, sid hashring.SID) *string {
	if sid.IsZero() {
		return nil
	}
	name := s.NodeName(r, sid)
	return &name
}

// Names returns the node names of the given stores.
func (s *Self) Names(r *hashring.Ring, sids []hashring.SID) []string {
	out := make([]string, len(sids))
	for i, sid := range sids {
		out[i] = s.NodeName(r, sid)
	}
	return out
}

// PresentRing returns the ring as JSON, or status 304 if the ETag list noneMatch contains its version.
func (s *Self) PresentRing(r *hashring.Ring, noneMatch string) (status int, body []byte, f *Fault) {
	if r == nil {
		return 0, nil, Refuse(protocol.Starting, "the node does not know the ring yet")
	}
	if noneMatch != "" && protocol.MatchesETag(noneMatch, protocol.RingETag(r.Version)) {
		return 304, nil, nil
	}
	body, err := json.Marshal(s.Ring(r))
	if err != nil {
		return 0, nil, &Fault{Code: protocol.Internal, Detail: "the reply could not be encoded", Damaged: true}
	}
	return 200, body, nil
}
