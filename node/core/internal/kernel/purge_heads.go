package kernel

import (
	"maps"
	"slices"

	"github.com/quoratedb/quorate/node/step"
)

// PurgeHeads knows where the lanes of a partition's purge index begin: no entry lies below the head of its lane, and a
// lane without a head is empty. Reads start at the head, and so do not pass the engine's deletion markers of all that
// was purged before.
//
// It covers the entries that were staged since the process started. Package purge adds the older ones.
type PurgeHeads struct {
	heads map[step.PurgeLane]uint64
	// unread holds the least rank noted in each lane since BeginRead. The reader may have missed those entries.
	unread map[step.PurgeLane]uint64
}

// Note records that there is an entry at a position.
func (h *PurgeHeads) Note(at step.PurgePos) {
	if h.heads == nil {
		h.heads = map[step.PurgeLane]uint64{}
	}
	lower(h.heads, at)
	if h.unread != nil {
		lower(h.unread, at)
	}
}

func lower(ranks map[step.PurgeLane]uint64, at step.PurgePos) {
	if rank, ok := ranks[at.PurgeLane]; !ok || at.Rank < rank {
		ranks[at.PurgeLane] = at.Rank
	}
}

// Lanes returns the lanes that may have entries, in order.
func (h *PurgeHeads) Lanes() []step.PurgeLane {
	return slices.SortedFunc(maps.Keys(h.heads), step.PurgeLane.Compare)
}

// Head returns the least rank that an entry of the lane may have. ok is false if the lane is empty.
func (h *PurgeHeads) Head(lane step.PurgeLane) (rank uint64, ok bool) {
	rank, ok = h.heads[lane]
	return rank, ok
}

// BeginRead allows calls of Raise until EndRead, by one reader at a time. That reader must see all that is staged now.
func (h *PurgeHeads) BeginRead() { h.unread = map[step.PurgeLane]uint64{} }

// EndRead undoes BeginRead.
func (h *PurgeHeads) EndRead() { h.unread = nil }

// Raise records that the reader leaves no entry below rank in a lane. With step.LastRank it leaves none at all.
func (h *PurgeHeads) Raise(lane step.PurgeLane, rank uint64) {
	if unread, ok := h.unread[lane]; ok {
		rank = min(rank, unread)
	}
	if rank == step.LastRank {
		delete(h.heads, lane)
		return
	}
	h.heads[lane] = rank
}
