package strong

import (
	"bytes"
	"slices"

	"github.com/quoratedb/quorate/internal/plant"
)

// maxFresh bounds the keys that may change while one slice is read. Beyond it the slice is read again.
const maxFresh = 16 << 10

// scrub is a pass that counts the values slice by slice and compares the result with Hard.Sum (D5). counts covers the
// keys up to cursor as currently staged, so it is updated when an entry changes one of them.
type scrub struct {
	token      uint64 // of the slice that is being read, 0: none
	generation uint64
	after      []byte // the storage's cursor
	cursor     []byte // bucket and key of the last value in counts
	counts     Counts
	// fresh holds the keys beyond the cursor that have changed since the slice was requested, with their new values' counts.
	// The slice may or may not show these changes.
	fresh  map[string]Count
	hurry  bool   // run to the end without pacing
	rounds uint64 // completed passes
}

// Scrub loads the next slice of values to check, unless one is already loading. The caller sets the pace,
// except for an urgent pass, which drives itself. It returns false if there is nothing to check now.
func (r *Replica) Scrub() bool {
	s := &r.scrub
	if r.hard.Diverged || r.hard.Install != nil || !r.cfg.Holds(r.self) {
		return false
	}
	if s.token != 0 {
		return true
	}
	if s.generation != r.hard.Generation {
		r.restartScrub()
	}
	s.token = r.newID()
	s.fresh = map[string]Count{}
	r.out.Loads = append(r.out.Loads, Load{
		Token:      s.token,
		Part:       PartValues,
		Generation: s.generation,
		After:      s.after,
		Rows:       r.opts.SliceRows,
		Bytes:      r.opts.SliceBytes,
		Scrub:      true,
	})
	return true
}

func (r *Replica) restartScrub() {
	r.scrub = scrub{generation: r.hard.Generation, hurry: r.scrub.hurry, rounds: r.scrub.rounds}
}

// hurryScrub starts an urgent, unpaced pass.
func (r *Replica) hurryScrub() {
	r.restartScrub()
	r.scrub.hurry = true
}

// onApplied follows a change, which has added so much to the counts of the replica.
func (s *scrub) onApplied(c Change, added Count) {
	if s.cursor == nil && s.token == 0 {
		return
	}
	var buf [keyBufSize]byte
	key := appendKey(buf[:0], added.Bucket, c.Key)
	switch {
	case bytes.Compare(key, s.cursor) <= 0:
		s.counts.add(added)
	case s.token != 0 && len(s.fresh) <= maxFresh:
		s.fresh[string(key)] = countOf(added.Bucket, c.Key, c.Value)
	}
}

// scrubbed adds a loaded slice to the counts.
func (r *Replica) scrubbed(rows []Row, next []byte, more bool, err error) {
	s := &r.scrub
	fresh := s.fresh
	s.token, s.fresh = 0, nil
	switch {
	case err != nil:
		r.damaged(err)
		return
	case s.generation != r.hard.Generation || more && len(rows) == 0:
		r.restartScrub()
		return
	case len(fresh) > maxFresh:
		return
	}
	var key []byte
	for _, row := range rows {
		key = appendKey(key[:0], row.Bucket, row.Key)
		if _, replaced := fresh[string(key)]; !replaced {
			s.counts.Add(row.Bucket, row.Key, row.Value)
		}
	}
	for changed, count := range fresh { // order-free: sums
		if !more || changed <= string(key) {
			s.counts.add(count)
		}
	}
	s.after, s.cursor = next, key
	if !more {
		r.finishScrub()
	}
}

// finishScrub ends a pass.
func (r *Replica) finishScrub() {
	s := &r.scrub
	var sum uint64
	for _, count := range s.counts {
		sum += count.Sum
	}
	if !plant.Is(plant.StrongScrubBlind) {
		r.correctSum(sum - r.hard.Sum)
	}
	if !slices.Equal(s.counts, r.hard.Buckets) {
		r.hard.Buckets, r.hardDirty = s.counts, true
	}
	if s.hurry && r.lead != nil {
		r.lead.restsUntil = r.now.Mono + r.opts.Doubt
	}
	s.rounds++
	s.hurry = false
	r.restartScrub()
}
