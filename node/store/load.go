package store

import (
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store/internal/query"
	"github.com/quoratedb/quorate/quorum/version"
)

// Load reads one slice of durable rows: at most MaxRows and about MaxBytes, but at least one row. Each
// slice seeks again, so no iterator pins old tables between slices. At a corrupt row it returns the
// preceding rows and step.ErrCorrupt. A corrupt hint is returned as a Damaged row instead.
func (s *Store) Load(l step.Load) step.Loaded {
	if !s.inUse.enter() {
		return step.Loaded{Token: l.Token, Err: ErrClosed}
	}
	defer s.inUse.leave()
	source := query.Source{DB: s.db, Log: s.logScrub, History: s.history.History, Record: s.loadedRecord}
	out := source.Load(l)
	s.checkDamage(out.Err)
	return out
}

// loadedRecord is query.Source.Record.
func (s *Store) loadedRecord(p uint32, b hashring.BucketID, key []byte, summary, keep bool) (*version.Object, error) {
	if keep {
		return s.record(p, b, key, summary, cacheAbsentToo)
	}
	return s.record(p, b, key, summary, cacheNothing)
}
