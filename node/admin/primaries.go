package admin

import (
	"context"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/protocol"
)

// MovePrimary asks for the graceful hand-over of one partition to another of its members. It returns before the
// hand-over is done, which the ring then shows.
func (m *Moves) MovePrimary(ctx context.Context, timeout time.Duration, req *protocol.PrimaryMoveRequest) (*protocol.PrimaryMove, error) {
	if req.Partition == nil {
		return nil, refuse(protocol.InvalidArgument, "partition is missing")
	}
	ring, err := m.ring.created()
	if err != nil {
		return nil, err
	}
	p := *req.Partition
	successor, err := findMember(ring, p, req.To)
	if err != nil {
		return nil, err
	}
	partition := &ring.Partitions[p]
	move := &protocol.PrimaryMove{
		Partition: p,
		From:      m.self.Primary(ring, partition.Primary),
		To:        req.To,
		Epoch:     partition.Strong.Epoch,
	}
	if partition.Primary == successor {
		return move, nil
	}
	if !m.peers.Alive(successor) {
		return nil, refuse(protocol.PrimaryUnavailable, "node %s is not reachable and cannot take over", req.To)
	}
	ctx, cancel := m.ring.commandContext(ctx, timeout)
	defer cancel()
	if err := m.ring.MovePrimary(ctx, uint32(p), successor); err != nil {
		return nil, commandError(err)
	}
	return move, nil
}

// findMember returns the store of the named node, which must be a member of strong partition p.
func findMember(ring *hashring.Ring, p int, node string) (hashring.SID, error) {
	if err := checkPartitions(ring, p); err != nil {
		return hashring.SID{}, err
	}
	config := ring.Partitions[p].Strong
	if config == nil {
		return hashring.SID{}, refuse(protocol.InvalidArgument, "partition %d has no primary: no strong bucket has been created yet", p)
	}
	store, ok := ring.StoreByNode(node)
	if !ok {
		return hashring.SID{}, refuse(protocol.InvalidArgument, `"to" is not the name of a node`)
	}
	if !config.IsMember(store.SID) {
		return hashring.SID{}, refuse(protocol.InvalidArgument, "node %s is not a member of partition %d and cannot lead it", node, p)
	}
	return store.SID, nil
}
