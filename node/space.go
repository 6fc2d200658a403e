package node

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/node/step"
)

// spaceEvery is how often free space is checked.
const spaceEvery = time.Second

const (
	// maxSpare bounds the reserve's share of the spare file. A mistyped reserve must not take the whole disk.
	maxSpare = 256 << 20
	// smallCompaction is the largest compaction of a store with small memtables. The default reserve provides for it.
	smallCompaction = 128 << 20
)

// reserves returns the free space below which new values are refused, and how much of it the spare file holds. Both
// grow by what the next compaction may need beyond smallCompaction, in steps of that size.
func reserves(setting, topBytes int64) (reserve, spare int64) {
	if setting == 0 {
		return 0, 0
	}
	extra := max(topBytes-1, 0) / smallCompaction * smallCompaction
	return setting + extra, min(setting/2, maxSpare) + extra
}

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
	reserve, keep := reserves(n.cfg.DiskReserve, n.store.Stats().TopBytes)
	held := spare.Held()
	low := free+held < reserve || n.testing.DiskFull()
	room := free + held - reserve
	if low {
		room = min(room, 0)
	}
	n.space.room.Store(&room)
	n.space.free.Store(free + held)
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

// clientsBusy reports whether any shard has busy clients.
func (n *Node) clientsBusy() bool {
	return n.cfg.RepairTarget > 0 && slices.ContainsFunc(n.router.shards, func(s *shard) bool {
		stats := s.stats.Load()
		return stats != nil && stats.Repair.ClientsBusy
	})
}
