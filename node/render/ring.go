package render

import (
	"encoding/json"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/protocol"
)

// Ring returns the document that describes r.
func (s *Self) Ring(r *hashring.Ring) protocol.Ring {
	doc := protocol.Ring{
		Version:    r.Version,
		Cluster:    r.Cluster.String(),
		Replicas:   r.Replicas,
		HomeZone:   r.HomeZone,
		Partitions: make([]protocol.RingPartition, len(r.Partitions)),
		Nodes:      make([]protocol.RingNode, len(r.Stores)),
	}
	for i := range r.Partitions {
		p := &r.Partitions[i]
		doc.Partitions[i] = protocol.RingPartition{
			ID:           i,
			Epoch:        p.Epoch,
			Primary:      s.Primary(r, p.Primary),
			Replicas:     s.Names(r, p.Replicas),
			Building:     s.Names(r, p.Building),
			PossibleLoss: p.Loss != 0,
			Strong:       s.strong(r, p.Strong),
		}
	}
	for i := range r.Stores {
		store := &r.Stores[i]
		doc.Nodes[i] = protocol.RingNode{
			Name:   store.Node,
			SID:    store.SID.String(),
			Zone:   store.Zone,
			State:  string(store.State),
			API:    store.API,
			Peer:   store.Peer,
			Frames: store.Frames,
		}
	}
	return doc
}

func (s *Self) strong(r *hashring.Ring, config *hashring.StrongConfig) *protocol.RingStrong {
	if config == nil {
		return nil
	}
	doc := &protocol.RingStrong{
		Epoch:        config.Epoch,
		Active:       config.Activated,
		Learners:     s.Names(r, config.Learners),
		PossibleLoss: config.PossibleLoss,
	}
	for _, set := range config.Sets {
		doc.Sets = append(doc.Sets, s.Names(r, set))
	}
	return doc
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
