package admin

import (
	"context"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

// Status describes the cluster. It changes nothing.
type Status struct {
	self            render.Self
	ring            *ringAccess
	peers           Peers
	surveyor        *surveyor
	latencyBoundsUS []int64
}

// Cluster returns the health of all nodes and partitions. It also works before there is a ring.
func (s *Status) Cluster(ctx context.Context) *protocol.ClusterStatus {
	survey, _ := s.surveyWithHealth(ctx)
	return &survey.ClusterStatus
}

// surveyWithHealth returns a survey whose status is complete, and the ring that it describes, which may be nil.
func (s *Status) surveyWithHealth(ctx context.Context) (*Survey, *hashring.Ring) {
	survey := s.surveyor.survey(ctx)
	ring := s.ring.Ring()
	if ring != nil && survey.RingVersion == 0 {
		survey.RingVersion = ring.Version
	}
	serves := survey.storesWhere(isServing)
	name := func(sid hashring.SID) string { return s.self.NodeName(ring, sid) }
	lags := survey.lags()
	survey.Partitions = Health(ring, serves, lags)
	survey.Strong = StrongHealthOf(ring, serves, lags, name)
	survey.PossibleLoss = PossibleLossOf(ring)
	return survey, ring
}

// Locate returns the nodes that a ring makes responsible for a key of one of its buckets.
func (s *Status) Locate(ring *hashring.Ring, bucket *hashring.Bucket, key []byte) (*protocol.Location, error) {
	if !ring.HasRing() {
		return nil, refuse(protocol.Starting, "the first ring has not been created yet")
	}
	return s.locate(ring, bucket, key), nil
}

func (s *Status) locate(ring *hashring.Ring, bucket *hashring.Bucket, key []byte) *protocol.Location {
	p := ring.PartitionOf(bucket.Placement(key))
	partition := &ring.Partitions[p]
	if bucket.Mode == hashring.Strong && partition.Strong != nil {
		return &protocol.Location{
			Partition: p,
			Epoch:     partition.Strong.Epoch,
			Primary:   s.self.Primary(ring, partition.Primary),
			Replicas:  s.self.Names(ring, partition.Strong.Members()),
			Fallbacks: []string{},
		}
	}
	n := ring.N(bucket, p)
	return &protocol.Location{
		Partition: p,
		Epoch:     partition.Epoch,
		Replicas:  s.self.Names(ring, ring.Owners(p, n)),
		Fallbacks: s.self.Names(ring, ring.Fallbacks(p, n)),
	}
}
