package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/protocol"
)

// Drain begins to move all replicas away from a node, or succeeds if that is under way. It refuses if the other nodes
// cannot take the replicas, if partitions would end up in fewer zones without fewerZones, or during another drain.
func (m *Moves) Drain(ctx context.Context, timeout time.Duration, node string, fewerZones bool) (*protocol.NodeChange, error) {
	ring, err := m.ring.latest(ctx)
	if err != nil {
		return nil, err
	}
	store, err := findNode(ring, node)
	if err != nil {
		return nil, err
	}
	if store.State == hashring.StoreDraining {
		return m.describeChange(store), nil
	}
	drained := []*hashring.Store{store}
	ahead := m.surveyor.forecast(withDraining(ring.State, drained), m.surveyor.survey(ctx))
	if why := cmp.Or(ahead.objection(fewerZones), secondDrain(ring.State, drained)); why != "" {
		return nil, refuse(protocol.Conflict, "node %s cannot be drained: %s", node, why)
	}
	return m.setState(ctx, timeout, store, hashring.StoreDraining)
}

// Undrain takes a drain back. The node then gets its share of the replicas again.
func (m *Moves) Undrain(ctx context.Context, timeout time.Duration, node string) (*protocol.NodeChange, error) {
	ring, err := m.ring.latest(ctx)
	if err != nil {
		return nil, err
	}
	return m.undrain(ctx, timeout, ring, node)
}

func (m *Moves) undrain(ctx context.Context, timeout time.Duration, ring *hashring.Ring, node string) (*protocol.NodeChange, error) {
	store, err := findNode(ring, node)
	if err != nil {
		return nil, err
	}
	if store.State != hashring.StoreDraining {
		return nil, refuse(protocol.Conflict, "node %s is not draining; it is %s", node, store.State)
	}
	return m.setState(ctx, timeout, store, hashring.StoreUp)
}

// Remove retires the store of a node for good. Without acceptLoss the node must be drained, must answer, and must
// keep no hints. With it, the node must be drained or down.
func (m *Moves) Remove(ctx context.Context, timeout time.Duration, node string, acceptLoss bool) (*protocol.NodeChange, error) {
	ring, err := m.ring.latest(ctx)
	if err != nil {
		return nil, err
	}
	store, err := findNode(ring, node)
	if err != nil {
		return nil, err
	}
	if err := m.checkReplicasGone(ring, store, acceptLoss); err != nil {
		return nil, err
	}
	if !acceptLoss {
		if err := m.checkHintsGone(ctx, store); err != nil {
			return nil, err
		}
	}
	return m.setState(ctx, timeout, store, hashring.StoreRetired)
}

// checkReplicasGone refuses to remove a store that partitions depend on, unless it is down and its loss is accepted.
func (m *Moves) checkReplicasGone(ring *hashring.Ring, store *hashring.Store, acceptLoss bool) error {
	holding := ring.Holding(store.SID)
	if holding.Drained() {
		return nil
	}
	if m.peers.Alive(store.SID) {
		advice := "drain it first"
		if store.State == hashring.StoreDraining {
			advice = `wait until it is drained; "quorate ring moves" shows what that waits for`
		}
		return refuse(protocol.Conflict, "node %s is running, or was seconds ago, and %d partitions depend on it: %s",
			store.Node, holding.Counted, advice)
	}
	if acceptLoss {
		return nil
	}
	return refuse(protocol.Conflict, "node %s does not answer and was not drained: %d partitions depend on it, "+
		"and %d that were rebuilt elsewhere are waiting for its data. "+
		"Acknowledged writes and hints that only it holds would be lost; accept that with accept_loss (node remove --yes)",
		store.Node, holding.Counted, holding.Absent)
}

// checkHintsGone refuses to remove a store that keeps hints, or may keep some. A hint counts as a copy of a write.
func (m *Moves) checkHintsGone(ctx context.Context, store *hashring.Store) error {
	survey := m.peers.Cluster(ctx)
	if hints := survey.hintsAt(store.SID); hints > 0 {
		return refuse(protocol.Conflict, "node %s keeps %d hints for other nodes, which may be the only copies of acknowledged writes: "+
			"wait until they are delivered, or accept their loss with accept_loss (node remove --yes)", store.Node, hints)
	}
	node := survey.node(store.SID)
	silent := node != nil && !reported(node)
	if silent || !m.peers.Alive(store.SID) {
		return refuse(protocol.Conflict, "node %s does not answer. It owns no partitions, "+
			"but may keep hints that are the only copies of acknowledged writes: "+
			"start it again, or accept their loss with accept_loss (node remove --yes)", store.Node)
	}
	return nil
}

// setState commits a store's new state. It succeeds if the store is already in that state.
func (m *Moves) setState(
	ctx context.Context, timeout time.Duration, store *hashring.Store, state hashring.StoreState,
) (*protocol.NodeChange, error) {
	if err := m.ring.edit(timeout).ensure(ctx, stateCommand(store, state)); err != nil {
		return nil, err
	}
	return m.describeChange(store), nil
}

func stateCommand(store *hashring.Store, state hashring.StoreState) hashring.Command {
	return hashring.Command{Kind: hashring.KindSetStoreState, SetStoreState: &hashring.SetStoreState{
		SID:   store.SID,
		State: state,
		Boot:  store.Boot,
		Alone: state == hashring.StoreDraining, // if two operators race, the ring refuses the second drain
	}}
}

// describeChange returns the state that a store has in the newest ring.
func (m *Moves) describeChange(store *hashring.Store) *protocol.NodeChange {
	ring := m.ring.Ring()
	if changed, ok := ring.Store(store.SID); ok {
		store = changed
	}
	change := &protocol.NodeChange{
		Node:   store.Node,
		SID:    store.SID.String(),
		State:  string(store.State),
		Places: ring.Holding(store.SID).Places,
	}
	if store.State == hashring.StoreDraining {
		change.Operation = protocol.DrainID(store.Node)
	}
	return change
}

// withDraining returns a copy of a ring state in which the given stores are draining.
func withDraining(state *hashring.State, drained []*hashring.Store) *hashring.State {
	next := *state
	next.Stores = slices.Clone(next.Stores)
	for _, store := range drained {
		for i := range next.Stores {
			if next.Stores[i].SID == store.SID {
				next.Stores[i].State = hashring.StoreDraining
			}
		}
	}
	return &next
}

// secondDrain returns an objection if draining these stores would run two drains at once, or else "".
func secondDrain(state *hashring.State, drained []*hashring.Store) string {
	if len(drained) > 1 {
		return fmt.Sprintf("it drains %d nodes, but nodes must drain one at a time", len(drained))
	}
	if len(drained) == 0 || drained[0].State == hashring.StoreDraining {
		return ""
	}
	if refusal := state.OtherDrain(drained[0].SID); refusal != nil {
		return refusal.Detail
	}
	return ""
}
