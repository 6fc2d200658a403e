package store

import (
	"cmp"
	"errors"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store/internal/tally"
)

const (
	// minTallyJournal keeps a small store from rewriting its tallies all the time.
	minTallyJournal   = 512 << 10
	defaultTallyBytes = 8 << 20
)

// openTallies refuses a store whose tallies are damaged, since no shard can run without them.
func (s *Store) openTallies(o Options) (err error) {
	s.tallies, err = tally.Open(s.db, tally.Options{
		MinJournal: minTallyJournal,
		MaxJournal: cmp.Or(o.TallyBytes, defaultTallyBytes) / 2,
		OnError:    s.checkTallyDamage,
	})
	if err != nil {
		return s.damagedRow("the tallies", err)
	}
	return nil
}

func (s *Store) checkTallyDamage(err error) {
	if errors.Is(err, step.ErrCorrupt) {
		s.ReportDamage(err)
	}
}

// Buckets returns the summaries of a partition's tallies that are not empty, in any order.
func (s *Store) Buckets(p uint32) []step.BucketSummary { return s.tallies.Buckets(p) }

// Tally returns a bucket's tally in a partition, as step.Engine describes. Errors: step.ErrCorrupt.
func (s *Store) Tally(p uint32, b hashring.BucketID) (t step.Tally, seq uint64, err error) {
	if !s.inUse.enter() {
		return t, 0, ErrClosed
	}
	defer s.inUse.leave()
	t, seq, err = s.tallies.Tally(p, b)
	s.checkTallyDamage(err)
	return t, seq, err
}
