package admin

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

// Moves shows and steers where replicas and primaries go: plans, drains, and the number of replicas.
type Moves struct {
	self     render.Self
	ring     *ringAccess
	peers    Peers
	surveyor *surveyor
}

// Operations lists the long-running work: all moves together, and each drain.
func (m *Moves) Operations(ctx context.Context) (*protocol.OperationList, error) {
	ring, err := m.ring.created()
	if err != nil {
		return nil, err
	}
	return &protocol.OperationList{
		RingVersion: ring.Version,
		Paused:      ring.Paused,
		Operations:  m.surveyor.forecast(ring.State, m.surveyor.survey(ctx)).operations(),
		Moves:       m.inProgress(ring),
	}, nil
}

func (m *Moves) inProgress(ring *hashring.Ring) []protocol.Move {
	moves := []protocol.Move{}
	for p := range uint32(len(ring.Partitions)) {
		partition := &ring.Partitions[p]
		if move := partition.Moving; move != nil {
			stage := "copy"
			if move.Joint {
				stage = "joint"
			}
			moves = append(moves, protocol.Move{
				Partition: p,
				From:      m.self.NodeName(ring, move.From),
				To:        m.self.NodeName(ring, move.To),
				Stage:     stage,
			})
		}
		for _, sid := range partition.Building {
			moves = append(moves, protocol.Move{Partition: p, To: m.self.NodeName(ring, sid), Stage: "build"})
		}
	}
	return moves
}

// Operation returns one of Operations by its id.
func (m *Moves) Operation(ctx context.Context, id string) (*protocol.Operation, error) {
	list, err := m.Operations(ctx)
	if err != nil {
		return nil, err
	}
	for i := range list.Operations {
		if list.Operations[i].ID == id {
			return &list.Operations[i], nil
		}
	}
	why := "no such operation is in progress"
	if node, isDrain := drainedNode(id); isDrain {
		why = "node " + render.Quote(node) + " is not draining; a drain ends when it is cancelled or the node is removed"
	}
	return nil, refuse(protocol.NotFound, "%s; /v1/operations lists the current operations", why)
}

// Pause stops new moves from starting. id must be protocol.OperationMoves: a single drain cannot be paused.
func (m *Moves) Pause(ctx context.Context, timeout time.Duration, id string) (*protocol.OperationList, error) {
	return m.setPaused(ctx, timeout, id, true)
}

// Resume undoes Pause.
func (m *Moves) Resume(ctx context.Context, timeout time.Duration, id string) (*protocol.OperationList, error) {
	return m.setPaused(ctx, timeout, id, false)
}

func (m *Moves) setPaused(ctx context.Context, timeout time.Duration, id string, paused bool) (*protocol.OperationList, error) {
	if _, err := m.ring.created(); err != nil {
		return nil, err
	}
	if _, isDrain := drainedNode(id); isDrain {
		action := "resume"
		if paused {
			action = "pause"
		}
		return nil, refuse(protocol.Conflict,
			"a single drain cannot be paused or resumed, only all moves: POST /v1/operations/moves:%s", action)
	}
	if id != protocol.OperationMoves {
		return nil, errNoOperation()
	}
	if err := m.ring.edit(timeout).ensure(ctx, pauseCommand(paused)); err != nil {
		return nil, err
	}
	return m.Operations(ctx)
}

// Cancel ends an operation. Cancelling a drain undrains its node. Cancelling all moves aborts those in progress and
// pauses the rest; their replicas stay where they are.
func (m *Moves) Cancel(ctx context.Context, timeout time.Duration, id string) (*protocol.OperationList, error) {
	ring, err := m.ring.created()
	if err != nil {
		return nil, err
	}
	node, isDrain := drainedNode(id)
	switch {
	case isDrain:
		_, err = m.undrain(ctx, timeout, ring, node)
	case id == protocol.OperationMoves:
		err = m.abortAll(ctx, m.ring.edit(timeout))
	default:
		err = errNoOperation()
	}
	if err != nil {
		return nil, err
	}
	return m.Operations(ctx)
}

func (m *Moves) abortAll(ctx context.Context, edit *edit) error {
	if err := edit.ensure(ctx, pauseCommand(true)); err != nil {
		return err
	}
	ring := m.ring.Ring() // no move begins after the pause, so this ring has them all
	var aborts []hashring.PlaceChange
	for p := range ring.Partitions {
		partition := &ring.Partitions[p]
		if partition.Moving == nil {
			continue
		}
		aborts = append(aborts, hashring.PlaceChange{
			Partition: uint32(p),
			Epoch:     partition.PlanEpoch(),
			Kind:      hashring.PlaceAbort,
			From:      partition.Moving.From,
			To:        partition.Moving.To,
		})
	}
	for batch := range slices.Chunk(aborts, hashring.MaxMoved) {
		cmd := hashring.Command{Kind: hashring.KindPlaces, Places: &hashring.Places{Changes: batch}}
		if err := edit.ensure(ctx, cmd); err != nil {
			return err
		}
	}
	return nil
}

func pauseCommand(paused bool) hashring.Command {
	return hashring.Command{Kind: hashring.KindRebalance, Rebalance: &hashring.Rebalance{Paused: &paused}}
}

// drainedNode is the inverse of protocol.DrainID.
func drainedNode(id string) (node string, isDrain bool) {
	return strings.CutPrefix(id, protocol.DrainID(""))
}

func errNoOperation() error {
	return refuse(protocol.NotFound, "no such operation; valid ids are moves and drain-NODE")
}
