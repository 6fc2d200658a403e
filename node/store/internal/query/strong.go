package query

import (
	"bytes"
	"fmt"

	"github.com/syndtr/goleveldb/leveldb/util"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store/internal/layout"
	"github.com/quoratedb/quorate/node/wire"
	"github.com/quoratedb/quorate/quorum/strong"
)

// loadStrong reads a slice of a generation's values, completion records or expiries. The cursor is the part of a
// row's key after the generation.
func (s *Source) loadStrong(l *step.Load, q step.StrongPartQuery) step.Loaded {
	out := step.Loaded{Token: l.Token}
	kind := layout.KindValue
	switch q.Part {
	case strong.PartCompletions:
		kind = layout.KindDone
	case strong.PartExpiries:
		kind = layout.KindExpiry
	}
	prefix := layout.AppendGeneration(nil, l.Partition, kind, q.Generation)
	r := util.Range{Start: prefix, Limit: layout.Upper(prefix)}
	if len(q.After) > 0 {
		r.Start = append(append(bytes.Clone(prefix), q.After...), 0)
	}
	it := s.DB.NewIterator(&r)
	defer it.Release()
	size := 0
	for it.Next() {
		if len(out.Strong.Rows) >= l.MaxRows || len(out.Strong.Rows) > 0 && size >= l.MaxBytes {
			out.More = true
			return out
		}
		row, err := layout.DecodeAt(it, q.Scrub && !s.Log.doubts(it), func(value []byte) (strong.Row, error) {
			size += len(it.Key()) + len(value)
			out.Scrub.Bytes = uint64(size)
			return strongRow(it.Key(), value)
		})
		if err != nil {
			out.Err = err
			return out
		}
		out.Strong.Rows = append(out.Strong.Rows, row)
		out.Strong.Next = append(out.Strong.Next[:0], it.Key()[len(prefix):]...)
	}
	out.Err = layout.ReadError(it.Error())
	return out
}

// loadStrongValues reads the values of given keys, past the row cache.
func (s *Source) loadStrongValues(l *step.Load, q step.ValuesQuery) step.Loaded {
	out := step.Loaded{Token: l.Token}
	size := 0
	for _, key := range q.Keys {
		if len(out.Rows) >= l.MaxRows || size >= l.MaxBytes {
			out.More = true
			break
		}
		row := step.Row{Bucket: q.Bucket, Key: key}
		stored, err := s.DB.Get(layout.AppendValueKey(nil, l.Partition, q.Generation, q.Bucket, key))
		if err == nil && stored != nil {
			row.Strong, err = wire.DecodeStrongValue(stored)
		}
		if err != nil {
			out.Err = layout.ReadError(err)
			break
		}
		size += len(key) + row.Strong.Size()
		out.Rows = append(out.Rows, row)
	}
	return out
}

func strongRow(key, value []byte) (strong.Row, error) {
	k, err := layout.DecodeKey(key)
	if err != nil {
		return strong.Row{}, fmt.Errorf("%w: %w", step.ErrCorrupt, err)
	}
	if k.Kind == layout.KindExpiry {
		return strong.Row{Bucket: k.Bucket, Key: bytes.Clone(k.Key), Value: &strong.Value{ExpiryMS: k.ExpiryMS}}, nil
	}
	if k.Kind == layout.KindDone {
		c, err := wire.DecodeCompletion(value)
		if err == nil && c.ID != k.ID {
			err = fmt.Errorf("%w: a completion record is stored under the wrong id", step.ErrCorrupt)
		}
		return strong.Row{Done: c}, err
	}
	v, err := wire.DecodeStrongValue(value)
	return strong.Row{Bucket: k.Bucket, Key: bytes.Clone(k.Key), Value: v}, err
}
