package planner

import (
	"fmt"
	"strings"

	"github.com/quoratedb/quorate/hashring"
)

// Aims holds the planner's inputs that are not in the ring state.
type Aims struct {
	// Alive reports whether a store is reachable. Nil means that all are.
	Alive func(hashring.SID) bool
	// Gone reports whether a store has been silent long enough to lose its places. Nil means that none
	// has.
	Gone func(hashring.SID) bool
	// MaxGone limits how many stores may be gone or silent (Store.SilentMS). Beyond it the planner assumes
	// a network failure and rebuilds nothing. 0 means a quarter of the unretired stores, but at least one.
	MaxGone int
	// DiskFull reports whether a store's disk is full. Such a store keeps its places but gets no new ones. Nil
	// means that no disk is full.
	DiskFull func(hashring.SID) bool
}

// Plan lists the next steps toward the target replica lists, at most one per partition. A caller may
// execute any subset in any order; the next plan contains the rest.
type Plan struct {
	Version uint64 `json:"ring_version"`
	// Changes are ordered by urgency: aborts of unwanted moves, partitions with the fewest full owners,
	// draining stores, bucket resizes, then zones and load. Sort a selection by partition before
	// submitting it as Places.
	Changes []hashring.PlaceChange `json:"changes"`
	// Grow holds the places to add to short lists, sorted by partition.
	Grow []hashring.Place `json:"grow,omitempty"`
	// Long lists the partitions with too many places that are already removing one or cannot start yet.
	Long []uint32 `json:"long,omitempty"`
	// Moving counts the moves in progress that are still wanted.
	Moving int `json:"moving"`
	// Later counts the places whose move must wait for another change in their list or for an unreachable
	// store.
	Later int `json:"later"`
	// Stuck counts the places that should leave their store but have no store to go to.
	Stuck int `json:"stuck"`
	// Silent lists the stores that are Aims.Gone and still have places. Held means that they are not
	// rebuilt, because too many stores or a whole zone are silent.
	Silent []hashring.SID `json:"silent,omitempty"`
	Held   bool           `json:"held,omitempty"`
}

// Empty reports whether there is nothing to do now.
func (p Plan) Empty() bool { return len(p.Changes)+len(p.Grow) == 0 }

// Picture formats the plan with one change per line, and the node names of s.
func (p Plan) Picture(s *hashring.State) string {
	var out strings.Builder
	fmt.Fprintf(&out, "%d changes at ring %d", len(p.Changes)+len(p.Grow), p.Version)
	for _, n := range []struct {
		n    int
		what string
	}{
		{p.Moving, "moving"},
		{p.Later, "later"},
		{p.Stuck, "without a store to go to"},
		{len(p.Long), "lists too long"},
		{len(p.Silent), "stores permanently silent"},
	} {
		if n.n > 0 {
			fmt.Fprintf(&out, ", %d %s", n.n, n.what)
		}
	}
	if p.Held {
		out.WriteString(": too many to rebuild")
	}
	out.WriteByte('\n')
	for _, c := range p.Changes {
		fmt.Fprintf(&out, "p%d epoch %d: %s %s", c.Partition, c.Epoch, c.Kind, s.NodeName(c.From))
		if !c.To.IsZero() {
			out.WriteString(" -> " + s.NodeName(c.To))
		}
		out.WriteByte('\n')
	}
	for _, pl := range p.Grow {
		fmt.Fprintf(&out, "p%d epoch %d: + %s\n", pl.Partition, pl.Epoch, s.NodeName(pl.SID))
	}
	return out.String()
}
