package admin

import (
	"context"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/protocol"
)

// SetReplicas changes the length of every partition's replica list. The data moves in the background.
func (m *Moves) SetReplicas(ctx context.Context, timeout time.Duration, replicas int) (*protocol.ReplicaCount, error) {
	ring, err := m.ring.latest(ctx)
	if err != nil {
		return nil, err
	}
	if replicas < 1 || replicas > hashring.MaxReplicas {
		return nil, refuse(protocol.InvalidArgument, "replicas is %d, but must be 1 to %d", replicas, hashring.MaxReplicas)
	}
	if replicas > ring.Replicas {
		if err := m.checkGrowth(ctx, ring, replicas); err != nil {
			return nil, err
		}
	}
	cmd := hashring.Command{Kind: hashring.KindSetReplicas, SetReplicas: &hashring.SetReplicas{Replicas: replicas}}
	if err := m.ring.edit(timeout).ensure(ctx, cmd); err != nil {
		return nil, err
	}
	ring = m.ring.Ring()
	return &protocol.ReplicaCount{Replicas: ring.Replicas, Becomes: ring.Fewer}, nil
}

// checkGrowth checks that there are enough nodes, and enough disk space, for more replicas.
func (m *Moves) checkGrowth(ctx context.Context, ring *hashring.Ring, replicas int) error {
	stores := countStores(ring, hashring.StoreUp, hashring.StoreDown)
	if replicas > stores {
		return refuse(protocol.Conflict, "%d replicas need as many nodes, but only %d are available and not draining: add nodes first",
			replicas, stores)
	}
	grown := *ring.State
	grown.Replicas = replicas
	grown.Fewer = 0
	const acceptFewerZones = true
	if why := m.surveyor.forecast(&grown, m.surveyor.survey(ctx)).objection(acceptFewerZones); why != "" {
		return refuse(protocol.Conflict, "%d replicas do not fit: %s", replicas, why)
	}
	return nil
}
