package admin

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/protocol"
)

// An operation that cannot finish without a node that is away names that node and the command that ends the wait.
// It has no estimated time.

// maxWaitsExplained limits the nodes that a note explains one by one.
const maxWaitsExplained = 3

// noteWaits makes an unfinished operation say what it waits for: the given nodes, and records without an intact copy.
func (f *forecast) noteWaits(op *protocol.Operation, awaited []protocol.NodeStatus) {
	if op.Left == 0 {
		return
	}
	if len(awaited) > 0 {
		op.ETAMS = nil
		op.WaitingFor = namesOf(awaited)
		op.Note = joinNotes(f.waitNote(awaited), op.Note)
	}
	if f.damage != "" {
		op.ETAMS = nil
		op.Note = joinNotes(op.Note, f.damage)
	}
}

// awaitedByMoves returns the nodes without which the moves, taken together, cannot finish.
func (f *forecast) awaitedByMoves() []protocol.NodeStatus {
	if f.raftStalled {
		return f.away
	}
	if f.stuckInDrains() > 0 {
		return f.away // any of them could take those places
	}
	needsAllOwners := f.End.Later > 0 || f.ring.TooLong() > 0 || f.ring.ResizeLeft() > 0
	if needsAllOwners {
		return f.awayAmong(f.hasShare)
	}
	needed := f.storesInMoves()
	return f.awayAmong(func(sid hashring.SID) bool { return needed[sid] })
}

// storesInMoves returns the stores that the moves and builds in progress depend on.
func (f *forecast) storesInMoves() map[hashring.SID]bool {
	needed := map[hashring.SID]bool{}
	for p := range f.ring.Partitions {
		partition := &f.ring.Partitions[p]
		if move := partition.Moving; move != nil {
			needed[move.From] = true
			needed[move.To] = true
		}
		if len(partition.Building) == 0 {
			continue
		}
		for _, sid := range partition.Building {
			needed[sid] = true
		}
		sources := f.ring.Filled(uint32(p), len(partition.Replicas))
		if !slices.ContainsFunc(sources, f.serves) {
			for _, sid := range sources {
				needed[sid] = true
			}
		}
	}
	return needed
}

// hasShare reports whether a store has replicas or is to get some.
func (f *forecast) hasShare(sid hashring.SID) bool {
	return !f.gone(sid) || f.ring.Holding(sid).Places > 0
}

// awaitedByDrain returns the nodes without which the drain of a store cannot finish.
func (f *forecast) awaitedByDrain(drained hashring.SID) []protocol.NodeStatus {
	if f.raftStalled {
		return f.away
	}
	if itself := f.awayAmong(func(sid hashring.SID) bool { return sid == drained }); len(itself) > 0 {
		return itself
	}
	// Once its places have moved, the drain waits for majorities of strong partitions and for targets of hints.
	if f.placesThatStay(drained) > 0 || f.ring.Holding(drained).Places == 0 {
		return f.away
	}
	targets := map[hashring.SID]bool{}
	for p := range f.ring.Partitions {
		if move := f.ring.Partitions[p].Moving; move != nil && move.From == drained {
			targets[move.To] = true
		}
	}
	return f.awayAmong(func(sid hashring.SID) bool { return targets[sid] })
}

// awayAmong returns the nodes that are away and whose stores are needed.
func (f *forecast) awayAmong(needed func(hashring.SID) bool) []protocol.NodeStatus {
	var away []protocol.NodeStatus
	for _, node := range f.away {
		sid, err := hashring.ParseSID(node.SID)
		if err == nil && needed(sid) {
			away = append(away, node)
		}
	}
	return away
}

// stuckInDrains counts the places of draining stores that no store can take.
func (f *forecast) stuckInDrains() int {
	places := 0
	for i := range f.ring.Stores {
		if store := &f.ring.Stores[i]; store.State == hashring.StoreDraining {
			places += f.placesThatStay(store.SID)
		}
	}
	return min(places, f.End.Stuck)
}

// placesThatStay counts the places that a store still has when all possible moves are done.
func (f *forecast) placesThatStay(sid hashring.SID) int {
	for _, store := range f.Stores {
		if store.SID == sid {
			return store.After
		}
	}
	return 0
}

// waitNote says what is wrong with each node, and how to stop waiting for it.
func (f *forecast) waitNote(away []protocol.NodeStatus) string {
	if f.raftStalled {
		return fmt.Sprintf("waiting for %s: the ring cannot change while a majority of the Raft voters is down; "+
			`start them again, or see "quorate ring recover"`, strings.Join(namesOf(away), ", "))
	}
	var notes []string
	for i := range min(len(away), maxWaitsExplained) {
		notes = append(notes, explainWait(&away[i]))
	}
	if len(away) > maxWaitsExplained {
		notes = append(notes, "also for "+strings.Join(namesOf(away[maxWaitsExplained:]), ", "))
	}
	return joinNotes(notes...)
}

func explainWait(node *protocol.NodeStatus) string {
	trouble := "is " + string(node.State)
	remedy := `"quorate cluster" says why; or stop it, and give it up with`
	switch {
	case node.Silent:
		trouble = "does not answer"
		remedy = "check it; or stop it, and give it up with"
	case isDown(node.State):
		remedy = "start it again, or give it up with"
	}
	return fmt.Sprintf(`waiting for %s, which %s: %s "quorate node remove %s --yes"`, node.Name, trouble, remedy, node.Name)
}

// joinNotes joins the notes that are not empty.
func joinNotes(notes ...string) string {
	return strings.Join(slices.DeleteFunc(notes, func(note string) bool { return note == "" }), "; ")
}
