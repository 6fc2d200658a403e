package strongdriver

import (
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// Watchers and backups follow a partition by a position: an index and its era. The era changes if the entry at that index
// is replaced, or a forced recovery (T5) may have lost entries. It has the count of recoveries above the entry's epoch.

// eraOf returns the era of an entry of the given epoch.
func eraOf(r *strong.Replica, epoch uint64) uint64 {
	recoveries := r.Config().Recoveries
	if plant.Is(plant.WatchMissesRecovery) {
		recoveries = 0
	}
	return recoveries<<32 + epoch
}

// eraAt returns the era of an index that the log still has.
func eraAt(r *strong.Replica, index uint64) uint64 { return eraOf(r, r.EpochAt(index)) }

// contradicts reports whether a position is known not to be among the applied entries. If the log has been cut beyond it,
// only the history can tell for sure.
func contradicts(r *strong.Replica, index, era uint64) bool {
	if index < r.Base() {
		return era < eraOf(r, 0) || era > eraAt(r, r.Base())
	}
	return index > r.Applied() || era != eraAt(r, index)
}

// follows reports whether an entry can be the next after a position of the given era. The position's own entry may have
// left the history, but an epoch changes only with a barrier.
func follows(r *strong.Replica, era uint64, next *strong.Entry) bool {
	nextEra := eraOf(r, next.Epoch)
	return nextEra == era || next.Kind == strong.Barrier && nextEra > era
}

// appliedAfter calls then with the next applied entries after a position, about step.LoadSliceBytes of them, or none if
// there are no newer ones. It does so at once if the log has them, and otherwise in a later step, by which time the replica
// may have stopped leading. The replica's step must have begun.
//
// Errors: step.ErrHistoryGone if the entries are gone or the position is from another era. Others are worth a retry.
func (c *Driver) appliedAfter(sp *partition, index, era uint64, then func([]*strong.Entry, error)) {
	r := sp.replica
	switch {
	case contradicts(r, index, era):
		then(nil, step.ErrHistoryGone)
		return
	case index >= r.Base():
		entries, ok := r.AppliedAfter(index)
		if !ok {
			then(nil, step.ErrHistoryGone)
			return
		}
		then(entries, nil)
		return
	case c.LoadsFull():
		then(nil, kernel.ErrLoadsFull)
		return
	}
	load := step.Load{
		Partition: sp.id,
		MaxRows:   protocol.MaxListLimit,
		MaxBytes:  step.LoadSliceBytes,
		Query:     step.EntriesQuery{After: index, Upto: r.Applied()},
	}
	c.WhenAllDurable(func() {
		c.Load(load, func(l *step.Loaded) {
			switch {
			case l.Err != nil:
				then(nil, l.Err)
			case contradicts(r, index, era) || !follows(r, era, l.Entries[0]):
				then(nil, step.ErrHistoryGone)
			default:
				then(l.Entries, nil)
			}
		})
	})
}
