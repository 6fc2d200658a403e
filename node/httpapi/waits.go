package httpapi

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quoratedb/quorate/hashring"
)

// An operation that cannot finish without a node that is away names that node and the command that ends the wait.
// It has no estimated time.

// waitsShown limits the nodes that a note explains one by one.
const waitsShown = 3

// isAway reports whether a node belongs to the cluster, but cannot take part in moves now.
func (n *NodeStatus) isAway() bool { return n.State != NodeRetired && (!n.State.Serves() || n.Silent) }

// awayAmong returns the nodes that are away and whose stores are needed.
func (f *forecast) awayAmong(needed func(hashring.SID) bool) (away []NodeStatus) {
	for _, n := range f.away {
		sid, err := hashring.ParseSID(n.SID)
		if err == nil && needed(sid) {
			away = append(away, n)
		}
	}
	return away
}

// awaitedByMoves returns the nodes without which the moves, taken together, cannot finish.
func (f *forecast) awaitedByMoves() []NodeStatus {
	if f.stuckInDrains() > 0 {
		return f.away // any of them could take those places
	}
	if f.End.Later+f.r.TooLong()+f.r.ResizeLeft() > 0 || f.raftStalled {
		return f.awayAmong(f.hasShare)
	}
	needed := map[hashring.SID]bool{}
	for p := range f.r.Partitions {
		part := &f.r.Partitions[p]
		if m := part.Moving; m != nil {
			needed[m.From] = true
			needed[m.To] = true
		}
		for _, sid := range part.Building {
			needed[sid] = true
		}
		full := f.r.Full(uint32(p), len(part.Replicas))
		if len(part.Building) > 0 && !slices.ContainsFunc(full, f.serves) { // the fill has no source
			for _, sid := range full {
				needed[sid] = true
			}
		}
	}
	return f.awayAmong(func(sid hashring.SID) bool { return needed[sid] })
}

// hasShare reports whether a store has replicas or is to get some, or whether Raft needs it.
func (f *forecast) hasShare(sid hashring.SID) bool {
	return f.raftStalled || !f.gone(sid) || f.r.Holding(sid).Places > 0
}

// awaitedByDrain returns the nodes without which the drain of a store cannot finish.
func (f *forecast) awaitedByDrain(drained hashring.SID) []NodeStatus {
	if self := f.awayAmong(func(sid hashring.SID) bool { return sid == drained }); len(self) > 0 && !f.raftStalled {
		return self
	}
	// Once its places have moved, the drain waits for majorities of strong partitions and for targets of hints.
	if f.placesThatStay(drained) > 0 || f.r.Holding(drained).Places == 0 || f.raftStalled {
		return f.away
	}
	targets := map[hashring.SID]bool{}
	for p := range f.r.Partitions {
		if m := f.r.Partitions[p].Moving; m != nil && m.From == drained {
			targets[m.To] = true
		}
	}
	return f.awayAmong(func(sid hashring.SID) bool { return targets[sid] })
}

// stuckInDrains counts the places of draining stores that no store can take.
func (f *forecast) stuckInDrains() (places int) {
	for i := range f.r.Stores {
		if st := &f.r.Stores[i]; st.State == hashring.StoreDraining {
			places += f.placesThatStay(st.SID)
		}
	}
	return min(places, f.End.Stuck)
}

// placesThatStay counts the places that a store still has when all possible moves are done.
func (f *forecast) placesThatStay(sid hashring.SID) int {
	for _, st := range f.Stores {
		if st.SID == sid {
			return st.After
		}
	}
	return 0
}

// waitFor makes an unfinished operation say that it waits for the given nodes, if there are any.
func (f *forecast) waitFor(o *operationJSON, away []NodeStatus) {
	if o.Left == 0 || len(away) == 0 {
		return
	}
	o.ETAMS = nil
	o.WaitingFor = namesOf(away)
	o.Note = joinNotes(f.waitNote(away), o.Note)
}

// waitNote says what is wrong with each node, and how to stop waiting for it.
func (f *forecast) waitNote(away []NodeStatus) string {
	if f.raftStalled {
		return fmt.Sprintf(`waiting for %s: the ring cannot change while a majority of the Raft voters is down; start them again, `+
			`or see "quorate ring recover"`, strings.Join(namesOf(away), ", "))
	}
	var notes []string
	for _, n := range away[:min(len(away), waitsShown)] {
		trouble, remedy := "is "+string(n.State), `"quorate cluster" says why; or stop it, and give it up with`
		switch {
		case n.Silent:
			trouble, remedy = "does not answer", "check it; or stop it, and give it up with"
		case n.State == NodeDown, n.State == NodeStopped:
			remedy = "start it again, or give it up with"
		}
		notes = append(notes, fmt.Sprintf(`waiting for %s, which %s: %s "quorate node remove %s --yes"`, n.Name, trouble, remedy, n.Name))
	}
	if len(away) > waitsShown {
		notes = append(notes, "also for "+strings.Join(namesOf(away[waitsShown:]), ", "))
	}
	return joinNotes(notes...)
}

// raftStalled reports whether the voters are known, and too few of them answer to change the ring.
func raftStalled(nodes []NodeStatus) bool {
	var verdict safeJSON
	verdict.voters(nodes, nil)
	return len(verdict.Why) > 0
}

func namesOf(nodes []NodeStatus) (names []string) {
	for i := range nodes {
		names = append(names, nodes[i].Name)
	}
	return names
}

// joinNotes joins the notes that are not empty.
func joinNotes(notes ...string) string {
	return strings.Join(slices.DeleteFunc(notes, func(note string) bool { return note == "" }), "; ")
}
