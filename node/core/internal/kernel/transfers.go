package kernel

import (
	"github.com/quoratedb/quorate/internal/assert"
	"github.com/quoratedb/quorate/internal/bulk"
	"github.com/quoratedb/quorate/node/step"
)

const (
	// storeTransfers is how many partitions a store sends at a time, and how many it receives. More would not end
	// the whole sooner, since they share one pacer. They would also mix in goleveldb's tables, and be rewritten more often.
	// A store with more shards has one for each, because each has its own share of the pace.
	storeTransfers = 2
	// storeWindowBytes is what a store has in flight. It is half of the queue that clients' large values share with it,
	// and more than a TCP connection carries in a round trip with Linux's default buffers.
	storeWindowBytes = 8 << 20
	minWindow        = 2
)

// Transfers admits a shard's bulk transfers of both modes.
type Transfers struct {
	Sending   Slots
	Receiving Slots
	limits    bulk.Limits
}

func newTransfers(cfg *step.Config) Transfers {
	shards := max(cfg.Shards, 1)
	slots := max(storeTransfers/shards, 1)
	limits := cfg.Bulk
	if limits == (bulk.Limits{}) {
		limits = bulk.DefaultLimits
		limits.Window = max(storeWindowBytes/(shards*slots*limits.BatchBytes), minWindow)
	}
	return Transfers{Sending: Slots{limit: slots}, Receiving: Slots{limit: slots}, limits: limits}
}

// Limits returns the sizes and times of one transfer.
func (t *Transfers) Limits() bulk.Limits { return t.limits }

// Slots limits how many transfers run at a time.
type Slots struct {
	limit int
	taken int
}

// Take reports whether another transfer may begin. If so, the caller must call Release when it ends.
func (s *Slots) Take() bool { return s.takeBelow(s.limit) }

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
