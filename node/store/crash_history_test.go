package store

import (
	"bytes"
	"errors"
	"math"
	"slices"

	"github.com/quoratedb/quorate/node/memhistory"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/wire"
	"github.com/quoratedb/quorate/quorum/strong"
)

// checkHistory follows check. The history must have exactly the changes of the batches that have survived, after the
// position that the store's first start gave.
func (m *shardModel) checkHistory(s *Store, first step.HistoryPosition) error {
	var model memhistory.History
	model.Start(first.Run)
	for _, b := range m.all {
		model.Apply(b)
	}
	for i := range 2 {
		l := step.Load{Partition: m.partition(i), MaxRows: math.MaxInt, MaxBytes: math.MaxInt}
		changes := step.ChangesQuery{After: first}
		l.Query = changes
		got, want := s.Load(l), model.Changes(&l, changes)
		sameKey := func(a, b step.Row) bool { return a.Bucket == b.Bucket && bytes.Equal(a.Key, b.Key) }
		if got.Err != nil || !slices.EqualFunc(got.Rows, want.Rows, sameKey) {
			return historyError(s, "partition %d has %d changes (%v), want %d", l.Partition, len(got.Rows), got.Err, len(want.Rows))
		}

		hard := m.strongPart(l.Partition).hard
		for _, back := range []uint64{1, 30, 300} {
			entries := step.EntriesQuery{After: hard.Applied - min(back, hard.Applied), Upto: hard.Applied}
			l.Query = entries
			got, want = s.Load(l), model.Entries(&l, entries)
			if !errors.Is(got.Err, want.Err) || !slices.EqualFunc(got.Entries, want.Entries, sameEntry) {
				return historyError(s, "partition %d has %d of the entries %v (%v), want %d (%v)",
					l.Partition, len(got.Entries), entries, got.Err, len(want.Entries), want.Err)
			}
		}
	}
	return nil
}

func sameEntry(a, b *strong.Entry) bool {
	return bytes.Equal(wire.AppendStrongEntry(nil, a), wire.AppendStrongEntry(nil, b))
}

// historyError is a violated guarantee, unless the power has gone meanwhile and taken the history's files with it.
func historyError(s *Store, format string, args ...any) error {
	if s.disk.(memDisk).fs.Cut() {
		return step.ErrHistoryGone
	}
	return wrong("the history: "+format, args...)
}
