package strong

import (
	"bytes"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
)

// scrub is a pass that sums the values slice by slice and compares the result with Hard.Sum (D5). sum
// covers the keys up to cursor as currently staged, so it is updated when an entry changes one of them.
type scrub struct {
	token      uint64 // of the slice that is being read, 0: none
	from       uint64 // the slice reflects at least this applied index
	generation uint64
	after      []byte // the storage's cursor
	cursor     []byte // bucket and key of the last value in sum
	sum        uint64
	keys       int64  // live values in sum
	hurry      bool   // run to the end without pacing
	rounds     uint64 // completed passes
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
	s.token, s.from = r.newID(), r.kept()
	r.out.Loads = append(r.out.Loads, Load{
		Token:      s.token,
		Part:       PartValues,
		Generation: s.generation,
		After:      s.after,
		Rows:       r.opts.SliceRows,
		Bytes:      r.opts.SliceBytes,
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

// scrubApplied updates the sum when an entry changes a key that the scrub has passed.
func (r *Replica) scrubApplied(b hashring.BucketID, c Change) {
	var buf [keyBufSize]byte
	if s := &r.scrub; s.cursor != nil && bytes.Compare(appendKey(buf[:0], b, c.Key), s.cursor) <= 0 {
		s.sum += SumOf(b, c.Key, c.Value) - c.Old
		s.keys += c.liveDelta()
	}
}

// scrubbed adds a loaded slice to the sum. The slice was read at some point after it was requested, so
// keys that have changed since the request are read again.
func (r *Replica) scrubbed(rows []Row, next []byte, more bool, err error) {
	s := &r.scrub
	s.token = 0
	switch {
	case err != nil:
		r.damaged(err)
		return
	case s.generation != r.hard.Generation || more && len(rows) == 0:
		r.restartScrub()
		return
	case s.from < r.log.base.Index || r.hard.Applied-s.from > uint64(r.opts.Apply):
		return // load the same slice again
	}
	upto := s.cursor
	if more {
		last := rows[len(rows)-1]
		upto = appendKey(nil, last.Bucket, last.Key)
	}
	changed, ok := r.changed(upto, more)
	if !ok {
		return
	}
	for _, row := range rows {
		if !changed[string(appendKey(nil, row.Bucket, row.Key))] {
			s.sum += SumOf(row.Bucket, row.Key, row.Value)
			s.keys += countOf(row.Value)
		}
	}
	s.after, s.cursor = next, upto
	if !more {
		r.finishScrub()
	}
}

// changed returns the keys in the slice's range that were written since it was requested, and adds their
// current values to the sum. The range is (cursor, upto], or open-ended for the last slice.
func (r *Replica) changed(upto []byte, more bool) (map[string]bool, bool) {
	s := &r.scrub
	var out map[string]bool
	for i := s.from + 1; i <= r.hard.Applied; i++ {
		e := r.entry(i)
		if e == nil {
			return nil, false
		}
		for c := range e.Changes {
			key := appendKey(nil, e.Bucket, c.Key)
			beforeSlice := bytes.Compare(key, s.cursor) <= 0
			afterSlice := more && bytes.Compare(key, upto) > 0
			if out[string(key)] || beforeSlice || afterSlice {
				continue
			}
			v, err := r.store.Value(s.generation, e.Bucket, c.Key)
			if err != nil {
				r.damaged(err)
				return nil, false
			}
			if out == nil {
				out = make(map[string]bool)
			}
			out[string(key)] = true
			s.sum += SumOf(e.Bucket, c.Key, v)
			s.keys += countOf(v)
		}
	}
	return out, true
}

// finishScrub ends a pass.
func (r *Replica) finishScrub() {
	s := &r.scrub
	if off := s.sum - r.hard.Sum; !plant.Is(plant.StrongScrubBlind) {
		r.correctSum(off)
	}
	r.hard.Keys = uint64(max(0, s.keys)) // saved with the next change
	s.rounds++
	s.hurry = false
	r.restartScrub()
}
