package node

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/node/step"
)

// spaceEvery is how often free space is checked.
const spaceEvery = time.Second

// maxSpare bounds the spare file. A compaction needs far less, and a mistyped reserve must not take the
// whole disk.
const maxSpare = 256 << 20

// space is the result of the last free space check.
type space struct {
	low     atomic.Bool           // below the reserve
	free    atomic.Int64          // bytes available to the store, the spare file included
	room    atomic.Pointer[int64] // bytes above the reserve; nil if unknown
	noSpare bool                  // the spare file could not be allocated; used only by watchSpace
}

// watchSpace tells the shards when free space crosses the reserve (D3). It keeps part of the reserve
// allocated in the spare file, enough for one compaction if another program fills the disk. Space that the
// store frees on a full disk returns to that file, so the node can restart there repeatedly.
func (n *Node) watchSpace() {
	bytes, err := n.store.FreeBytes()
	if err != nil {
		n.log.Warn("cannot measure free disk space", "err", err)
		return
	}
	free := int64(min(bytes, 1<<62))
	spare := n.store.Spare()
	reserve := n.cfg.DiskReserve
	held := spare.Held()
	low := free+held < reserve || n.testing.DiskFull()
	room := free + held - reserve
	if low {
		room = min(room, 0)
	}
	n.space.room.Store(&room)
	n.space.free.Store(free + held)
	keep := min(reserve/2, maxSpare)
	err = spare.Keep(keep, free)
	if err != nil && !low && !n.space.noSpare {
		n.log.Warn("cannot allocate the spare file: the node may fail to start if the disk fills up", "bytes", keep, "err", err)
	}
	n.space.noSpare = err != nil
	wasLow := n.space.low.Swap(low)
	if wasLow == low {
		return
	}
	state := step.DiskRecovered
	if low {
		state = step.DiskLow
	}
	n.log.Warn("free disk space crossed the reserve",
		"free_bytes", free, "kept_bytes", held, "reserve_bytes", reserve, "new_values_refused", low)
	n.router.tell(state)
}

// clientsSlow reports whether the clients' p99 in the last second exceeded the operator's target on any shard.
func (n *Node) clientsSlow() bool {
	target := step.RepairTargetAt(n.cfg.RepairTarget, n.roundTrip())
	return n.cfg.RepairTarget > 0 && slices.ContainsFunc(n.router.shards, func(s *shard) bool {
		stats := s.stats.Load()
		return stats != nil && stats.Repair.P99 > target
	})
}
