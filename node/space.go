package node

import (
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/node/core"
)

// spaceEvery is how often free space is looked at.
const spaceEvery = time.Second

// noteFull is what a node says of itself below the reserve.
const noteFull = "its disk is below --disk-reserve-bytes: it takes deletes and no new values"

// space is what the last look at the disk has found.
type space struct {
	low    atomic.Bool           // below the reserve
	room   atomic.Pointer[int64] // bytes beyond it; nil: not known
	unkept bool                  // no bytes can be kept; watch's alone
}

// watchSpace tells the shards when free space crosses the reserve (D3). Half of the reserve
// is kept as real bytes, for the store itself when another program has taken the rest: as
// much as one compaction writes before it deletes. What the store frees on a full disk goes
// back to them, so that it can be started there again and again.
func (n *Node) watchSpace() {
	bytes, err := n.store.FreeBytes()
	if err != nil {
		n.log.Warn("cannot measure free disk space", "err", err)
		return
	}
	free, spare, reserve := int64(min(bytes, 1<<62)), n.store.Spare(), n.cfg.DiskReserve
	held := spare.Held()
	low := free+held < reserve || n.testing.diskFull.Load()
	room := free + held - reserve
	if low {
		room = min(room, 0)
	}
	n.space.room.Store(&room)
	err = spare.Keep(reserve/2, free)
	if err != nil && !low && !n.space.unkept {
		n.log.Warn("no bytes can be kept for the moment when the disk is full: the node may not start then", "bytes", reserve/2, "err", err)
	}
	n.space.unkept = err != nil
	if n.space.low.Swap(low) == low {
		return
	}
	state := core.Yes
	if low {
		state = core.No
	}
	n.log.Warn("free disk space crossed the reserve", "free_bytes", free, "kept_bytes", held, "reserve_bytes", reserve, "new_values_refused", low)
	n.router.tell(core.Event{Space: state})
}
