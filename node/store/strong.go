package store

import (
	"fmt"

	"github.com/syndtr/goleveldb/leveldb/util"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store/internal/layout"
	"github.com/quoratedb/quorate/node/wire"
	"github.com/quoratedb/quorate/quorum/strong"
)

// A strong partition has one hard row, a log (logs.go), and values and completion records grouped by
// generation. A step's changes go into one batch. Dropped generations and expired records are no longer
// read, so the sweeper deletes them later.

// addStrong adds the effects of one step on strong partitions.
func (s *Store) addStrong(c *commit, writes []step.StrongWrite) error {
	s.logs.enter(c)
	for i := range writes {
		w := &writes[i]
		switch p := w.Partition; w.Kind {
		case strong.PutEntry, strong.CutTail, strong.CutHead:
			if err := s.logs.change(c, p, &w.Write); err != nil {
				return err
			}
		case strong.PutHard:
			c.key = layout.AppendHardKey(c.key[:0], p)
			c.value = wire.AppendHard(c.value[:0], &w.Hard)
			c.batch.Put(c.key, c.value)
		case strong.PutValue:
			c.key = layout.AppendValueKey(c.key[:0], p, w.Generation, w.Row.Bucket, w.Row.Key)
			c.value = wire.AppendStrongValue(c.value[:0], w.Row.Value)
			c.batch.Put(c.key, c.value)
			c.indexExpiry(w)
		case strong.DropValue:
			c.key = layout.AppendValueKey(c.key[:0], p, w.Generation, w.Row.Bucket, w.Row.Key)
			c.batch.Delete(c.key)
			c.indexExpiry(w)
		case strong.PutCompletion:
			c.key = layout.AppendDoneKey(c.key[:0], p, w.Generation, w.Row.Done.ID)
			c.value = wire.AppendCompletion(c.value[:0], w.Row.Done)
			c.batch.Put(c.key, c.value)
		case strong.Expire:
			c.garbage = append(c.garbage, expired(p, w.Generation, w.StampMS))
		case strong.DropGeneration:
			c.garbage = append(c.garbage, generation(p, layout.KindValue, w.Generation),
				generation(p, layout.KindDone, w.Generation), generation(p, layout.KindExpiry, w.Generation))
		default:
			return fmt.Errorf("unknown kind of strong write %d", w.Kind)
		}
	}
	return nil
}

// indexExpiry moves a key's KindExpiry row if a write changes its expiry.
func (c *commit) indexExpiry(w *step.StrongWrite) {
	expiryMS := w.Row.Value.Expiry()
	if w.OldExpiryMS != 0 && w.OldExpiryMS != expiryMS {
		c.key = layout.AppendExpiryKey(c.key[:0], w.Partition, w.Generation, w.OldExpiryMS, w.Row.Bucket, w.Row.Key)
		c.batch.Delete(c.key)
	}
	if expiryMS != 0 {
		c.key = layout.AppendExpiryKey(c.key[:0], w.Partition, w.Generation, expiryMS, w.Row.Bucket, w.Row.Key)
		c.batch.Put(c.key, nil)
	}
}

// StrongSaved returns the durable state of a strong partition, or the zero value if there is none. It also
// starts sweeping obsolete generations, such as a crash leaves behind. Errors: step.ErrCorrupt.
func (s *Store) StrongSaved(p uint32) (strong.Saved, error) {
	if !s.inUse.enter() {
		return strong.Saved{}, ErrClosed
	}
	defer s.inUse.leave()
	saved, err := s.strongSaved(p)
	if err != nil {
		s.checkDamage(err)
		return strong.Saved{}, fmt.Errorf("strong partition %d: %w", p, err)
	}
	return saved, nil
}

func (s *Store) strongSaved(p uint32) (out strong.Saved, err error) {
	hard, err := s.hard(p)
	if err != nil {
		return out, err
	}
	if hard != nil {
		out.Hard = *hard
	}
	lg, err := s.logs.logOf(p)
	if err != nil {
		return out, err
	}
	first := uint64(0)
	first, out.Log = s.logs.headers(lg)
	if out.Log != nil && first != out.Hard.Base.Index+1 {
		return out, fmt.Errorf("%w: the log begins at %d but its base is %d", step.ErrCorrupt, first, out.Hard.Base.Index)
	}
	var left []garbage
	for _, k := range []layout.Kind{layout.KindValue, layout.KindDone, layout.KindExpiry} {
		all, err := s.generations(p, k)
		if err != nil {
			return out, err
		}
		for _, g := range all {
			if !out.Hard.Keeps(g) {
				left = append(left, generation(p, k, g))
			}
		}
		if hard == nil && len(all) > 0 {
			return out, fmt.Errorf("%w: there are values but no hard row", step.ErrCorrupt)
		}
	}
	if hard == nil && len(out.Log) > 0 {
		return out, fmt.Errorf("%w: there is a log but no hard row", step.ErrCorrupt)
	}
	s.sweepUp(left)
	return out, nil
}

// hard returns a partition's hard row, or nil if there is none. Errors: step.ErrCorrupt.
func (s *Store) hard(p uint32) (*strong.Hard, error) {
	row, err := s.row(layout.AppendHardKey(nil, p))
	if row == nil || err != nil {
		return nil, err
	}
	h, err := wire.DecodeHard(row)
	return &h, err
}

// generations returns the few generations that have rows of kind k, with one seek for each.
func (s *Store) generations(p uint32, k layout.Kind) (out []uint64, err error) {
	head := layout.AppendHead(nil, p, k)
	it := s.db.NewIterator(&util.Range{Start: head, Limit: layout.Upper(head)})
	defer it.Release()
	for ok := it.Next(); ok; {
		at, err := layout.DecodeKey(it.Key())
		if err != nil {
			return nil, fmt.Errorf("%w: %w", step.ErrCorrupt, err)
		}
		out = append(out, at.Generation)
		next := layout.Upper(layout.AppendGeneration(nil, p, k, at.Generation))
		ok = next != nil && it.Seek(next)
	}
	return out, layout.ReadError(it.Error())
}

// StrongValue returns a key's value in a generation, or nil if there is none. Errors: step.ErrCorrupt.
func (s *Store) StrongValue(p uint32, generation uint64, b hashring.BucketID, key []byte) (*strong.Value, error) {
	if !s.inUse.enter() {
		return nil, ErrClosed
	}
	defer s.inUse.leave()
	var buf [keyBufSize]byte
	at := layout.AppendValueKey(buf[:0], p, generation, b, key)
	row, epoch, cached := s.rows.get(at)
	if !cached {
		var err error
		row, err = s.row(at)
		if row == nil || err != nil {
			return nil, err
		}
	}
	v, err := wire.DecodeStrongValue(row)
	if err != nil {
		return nil, err
	}
	if !cached {
		s.rows.offer(at, row, epoch)
	}
	return v, nil
}

// StrongCompletion returns a request's completion record, or nil. Errors: step.ErrCorrupt.
func (s *Store) StrongCompletion(p uint32, generation uint64, id strong.RequestID) (*strong.Completion, error) {
	var buf [keyBufSize]byte
	v, err := s.get(layout.AppendDoneKey(buf[:0], p, generation, id))
	if v == nil || err != nil {
		return nil, err
	}
	c, err := wire.DecodeCompletion(v)
	if err != nil {
		return nil, err
	}
	return c, nil
}
