package sim

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
)

// A watch must not take silence for health (N7). From the cuts and crashes alone, these checks work out which
// partitions cannot have been served for a period, and compare that with what the watch says.

const (
	// heldBound is how long a connected watcher may take to notice. If its source's refusal is lost, a poll times out
	// after 24 s, and the partition counts as unavailable 2 s later.
	heldBound = 35 * time.Second
	// pullGap is the longest time between two replies to a watcher that reads without a pause, on a node that runs.
	pullGap = 5 * time.Second
	// maxRingsChecked limits the ring versions of a period. A period with more is not checked.
	maxRingsChecked = 64
)

// period is a time up to now.
type period struct {
	since time.Duration
	ring  uint64 // the oldest version that a node had at that time
}

func (w *World) periodFromNow() period {
	from := period{since: w.now, ring: w.auth.state.Version}
	for _, n := range w.nodes {
		if n.up && n.ring != nil {
			from.ring = min(from.ring, n.ring.Version)
		}
	}
	return from
}

// checkHeld checks a reply's count of unavailable partitions, and that it does not claim to have caught up with any of them.
func (x *watcher) checkHeld(ch *step.Changes) {
	w := x.w
	if cut := x.cutOffPartitions(x.connected); cut > ch.Unavailable || cut > 0 && ch.Synced {
		x.wrong("", "N7", "it is told of %d unavailable partitions (synced: %v), but %d have been cut off since it connected",
			ch.Unavailable, ch.Synced, cut)
	}
	if ch.Reset || w.now > x.repliedAt+pullGap {
		x.reading = nil
	}
	x.repliedAt = w.now
	if len(x.reading) == 0 || w.now >= x.reading[len(x.reading)-1].since+pullGap {
		x.reading = append(x.reading, w.periodFromNow())
	}
	for len(x.reading) > 1 && w.now >= x.reading[1].since+heldBound {
		x.reading = x.reading[1:]
	}
	if w.now < x.reading[0].since+heldBound {
		return
	}
	if cut := x.cutOffPartitions(x.reading[0]); cut > ch.Unavailable {
		x.wrong("", "N7", "it is told of %d unavailable partitions, but %d have been cut off for %v", ch.Unavailable, cut, heldBound)
	}
}

// cutOffPartitions counts the partitions that had no source throughout a period, by any ring that a node may have used.
func (x *watcher) cutOffPartitions(during period) (count int) {
	newest := x.w.auth.state.Version
	if newest > during.ring+maxRingsChecked {
		return 0
	}
	for p := range uint32(x.w.draw.Partitions) {
		cut := true
		for v := during.ring; v <= newest && cut; v++ {
			if ring := x.w.auth.ringAt(v); ring != nil { // otherwise no node has had that version
				cut = ring.HasRing() && !x.mayHaveSource(ring, p, during.since)
			}
		}
		if cut {
			count++
		}
	}
	return count
}

// mayHaveSource reports whether, at some time after since, a store of the partition may have had contact with both the
// watcher's node and a majority.
func (x *watcher) mayHaveSource(ring *hashring.Ring, p uint32, since time.Duration) bool {
	w := x.w
	bucket, known := ring.BucketByID(x.bucket.ID)
	if !known {
		return true
	}
	stores := ring.Filled(p, ring.Counted(bucket, p))
	need := hashring.Majority(len(stores))
	if bucket.Mode == hashring.Strong {
		config := ring.Partitions[p].Strong
		if config == nil {
			return true
		}
		stores = config.Members()
		need = hashring.Majority(len(config.Sets[0]))
	}
	return slices.ContainsFunc(stores, func(source hashring.SID) bool {
		reached := 0
		for _, s := range stores {
			if !w.apartSince(w.holder(source), w.holder(s), since) {
				reached++
			}
		}
		return reached >= need && !w.apartSince(x.node, w.holder(source), since)
	})
}

// apartSince reports whether a and b certainly had no round trip after since. A nil node is that of a store which is
// gone, and may have gone later.
func (w *World) apartSince(a, b *node, since time.Duration) bool {
	if a == nil || b == nil || a == b {
		return false
	}
	link := w.link(a, b)
	for d, n := range [2]*node{a, b} {
		down := !n.up && n.lastDown <= since
		cut := link.cut[d] > 0 && link.cutAt[d] <= since
		if down || cut {
			return true
		}
	}
	return false
}
