package admin

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/protocol"
)

// This file derives the operations and their progress from a forecast.

const pausedNote = `no moves start and no lost replicas are rebuilt until "quorate ring resume"`

// operations returns the operation that covers all moves, followed by one for each draining node.
func (f *forecast) operations() []protocol.Operation {
	var drains []protocol.Operation
	for i := range f.ring.Stores {
		if f.ring.Stores[i].State == hashring.StoreDraining {
			drains = append(drains, f.drainOperation(&f.ring.Stores[i]))
		}
	}
	slices.SortFunc(drains, func(a, b protocol.Operation) int { return cmp.Compare(a.ID, b.ID) })
	return append([]protocol.Operation{f.movesOperation()}, drains...)
}

func (f *forecast) movesOperation() protocol.Operation {
	stuck := f.stuckInDrains()
	op := protocol.Operation{
		ID:        protocol.OperationMoves,
		Kind:      protocol.OperationMoves,
		Left:      len(f.Moves) + f.building + f.ring.TooLong() + f.ring.ResizeLeft() + stuck,
		Moving:    f.building,
		BytesLeft: f.Bytes + int64(f.building)*f.replicaBytes,
		RateBytes: f.rateBytes,
	}
	for p := range f.ring.Partitions {
		partition := &f.ring.Partitions[p]
		if partition.Moving != nil || partition.Leaving || partition.Resize.Stage != "" {
			op.Moving++
		}
	}
	awaited := f.awaitedByMoves()
	if len(awaited) > 0 {
		op.Left += f.End.Later // the forecast has no moves for these
	}
	op.State = f.stateOf(&op)

	// A change of n has no estimate, because the size of a single bucket is unknown.
	bucket, resizing := f.ring.ResizingBucket()
	noRoom := f.noRoom()
	if op.Left > 0 && !resizing && noRoom == "" && stuck == 0 {
		op.ETAMS = f.millisecondsFor(f.busiestBytes)
	}
	switch {
	case f.ring.Paused:
		op.Note = pausedNote
	case resizing:
		op.Note = fmt.Sprintf("bucket %s is changing to n=%d: %d partitions are left, and each needs all its nodes to be up",
			bucket.Name, bucket.N, f.ring.ResizeLeft())
	case f.waitsForApply(&op):
		op.State = protocol.OperationPaused
		op.Note = `with --rebalance manual, moves wait for "quorate ring apply"; "quorate ring plan" shows what would move`
	case noRoom != "":
		op.Note = noRoom
	case f.End.Stuck > 0:
		op.Note = fmt.Sprintf(`%d replicas have no node to go to: add a node, or lower their number with "quorate ring replicas"`,
			f.End.Stuck)
	case len(f.notServing) > 0:
		op.Note = fmt.Sprintf("nodes with data that are not serving: %s. Their replicas are rebuilt after --replace-after, "+
			"unless so many are down that the network may be at fault", strings.Join(f.notServing, ", "))
	}
	f.noteWaits(&op, awaited)
	return op
}

// waitsForApply reports whether moves are due, but will not start before the operator applies a plan.
func (f *forecast) waitsForApply(op *protocol.Operation) bool {
	needsConsent := f.manual && !f.ring.Accepted
	idle := op.Moving == 0 && countStores(f.ring, hashring.StoreDraining) == 0
	return needsConsent && idle && op.Left > 0
}

func (f *forecast) drainOperation(store *hashring.Store) protocol.Operation {
	places := f.ring.Holding(store.SID).Places
	awaited := f.awaitedByDrain(store.SID)
	op := protocol.Operation{
		ID:        protocol.DrainID(store.Node),
		Kind:      protocol.OperationDrain,
		Node:      store.Node,
		Left:      places,
		BytesLeft: int64(places) * f.replicaBytes,
		RateBytes: f.rateBytes,
	}
	for p := range f.ring.Partitions {
		if move := f.ring.Partitions[p].Moving; move != nil && move.From == store.SID {
			op.Moving++
		}
	}
	if places == 0 {
		op.Left, op.Note = f.leftAfterMoves(store, awaited)
	}
	staying := f.placesThatStay(store.SID)
	noRoom := f.noRoom()
	switch {
	case staying > 0 && f.End.Stuck > 0 && len(awaited) == 0:
		op.Note = fmt.Sprintf(`%d replicas have no node to go to: add a node, or cancel with "quorate node undrain %s"`,
			staying, store.Node)
	case places == 0:
		// What remains does not depend on bytes, so it has no estimate.
	case noRoom != "":
		op.Note = noRoom
	default:
		op.ETAMS = f.millisecondsFor(op.BytesLeft)
	}
	op.State = f.stateOf(&op)
	if op.State == protocol.OperationPaused {
		op.Note = joinNotes(pausedNote, op.Note)
	}
	f.noteWaits(&op, awaited)
	return op
}

// leftAfterMoves counts and describes what still depends on a draining store whose replicas have all moved.
func (f *forecast) leftAfterMoves(store *hashring.Store, awaited []protocol.NodeStatus) (left int, note string) {
	holding := f.ring.Holding(store.SID)
	if !holding.Drained() {
		left = holding.Members + holding.Absent
		note = "its replicas have moved; partitions with strong buckets still count it among their members"
	}
	if left > 0 {
		return left, note
	}
	if hints := f.survey.hintsAt(store.SID); hints > 0 {
		return 1, fmt.Sprintf(`its replicas have moved; it still keeps %d hints for other nodes, see "quorate repair hints"`, hints)
	}
	if slices.ContainsFunc(awaited, func(node protocol.NodeStatus) bool { return node.Silent && node.Name == store.Node }) {
		return 1, "its replicas have moved, but it may still keep hints"
	}
	return 0, note
}

func (f *forecast) stateOf(op *protocol.Operation) string {
	switch {
	case op.Left == 0:
		return protocol.OperationDone
	case f.ring.Paused:
		return protocol.OperationPaused
	}
	return protocol.OperationRunning
}
