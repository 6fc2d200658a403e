package kernel

import (
	"github.com/quoratedb/quorate/internal/assert"
	"github.com/quoratedb/quorate/internal/bulk"
	"github.com/quoratedb/quorate/node/step"
)

const (
	// storeTransfers is how many copies a store sends at a time, and how many partitions it receives. More would not end
	// the whole sooner, since they share one pacer. They would also mix in goleveldb's tables, and be rewritten more often.
	// A store with more shards has one for each, because each has its own share of the pace.
	storeTransfers = 2
	// storeWindowBytes is what a store has in flight to one peer. It is half of the queue that clients' large values share
	// with it, and more than a TCP connection carries in a round trip with Linux's default buffers.
	storeWindowBytes = 8 << 20
	minWindow        = 2
	// snapshotReceivers is how many stores can use all their slots for snapshots from one source. A snapshot gets its
	// receiver's slot first, and leaves that idle for as long as it waits at the source.
	snapshotReceivers = 4
	// keptForTicks is how long a slot is kept for a snapshot. At 300 ms of round trip it is offered about every 2 s.
	keptForTicks = 5
)

// Transfers admits a shard's bulk transfers of both modes.
type Transfers struct {
	Sending          Slots // for the copies of fills
	SendingSnapshots Slots
	Receiving        Slots // for both
	limits           bulk.Limits
}

func newTransfers(cfg *step.Config) Transfers {
	shards := max(cfg.Shards, 1)
	slots := max(storeTransfers/shards, 1)
	limits := cfg.Bulk
	if limits == (bulk.Limits{}) {
		limits = bulk.DefaultLimits
		limits.Window = max(storeWindowBytes/(shards*slots*limits.BatchBytes), minWindow)
	}
	return Transfers{
		Sending:          Slots{limit: slots},
		SendingSnapshots: Slots{limit: snapshotReceivers * slots},
		Receiving:        Slots{limit: slots},
		limits:           limits,
	}
}

// Limits returns the sizes and times of one transfer.
func (t *Transfers) Limits() bulk.Limits { return t.limits }

// Slots limits how many transfers run at a time.
type Slots struct {
	limit int
	taken int

	copyWasLast bool // a copy has taken a slot since the last snapshot did
	keptFor     int  // ticks for which copies must leave one slot to a snapshot
}

// Take reports whether another copy may begin. If so, the caller must call Release when it ends.
func (s *Slots) Take() bool {
	limit := s.limit
	if s.keptFor > 0 {
		limit--
	}
	if !s.takeBelow(limit) {
		return false
	}
	s.copyWasLast = true
	return true
}

// TakeForSnapshot is Take for a snapshot. One that is refused after a copy was admitted gets the next slot. Otherwise
// it would wait for all fills, because their source offers the next copy the moment that one ends.
func (s *Slots) TakeForSnapshot() bool {
	if s.takeBelow(s.limit) {
		s.copyWasLast = false
		s.keptFor = 0
		return true
	}
	if s.copyWasLast {
		s.keptFor = keptForTicks
	}
	return false
}

// Tick must be called once in TickEvery, so that no slot is kept for a snapshot that is no longer offered.
func (s *Slots) Tick() { s.keptFor = max(s.keptFor-1, 0) }

// TakeUrgent is Take for a transfer that clients wait for. Those have as many slots again, since a paced transfer may keep
// its own for hours.
func (s *Slots) TakeUrgent() bool { return s.takeBelow(2 * s.limit) }

func (s *Slots) takeBelow(limit int) bool {
	if s.taken >= limit {
		return false
	}
	s.taken++
	return true
}

// Release frees the slot of a transfer that has ended.
func (s *Slots) Release() {
	assert.That(s.taken > 0, "E19", "a transfer has ended that was never admitted")
	s.taken--
}
