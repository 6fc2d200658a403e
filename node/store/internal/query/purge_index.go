package query

import (
	"bytes"
	"fmt"

	"github.com/syndtr/goleveldb/leveldb/util"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store/internal/layout"
)

// loadPurgeIndex reads entries of the purge index. It does not look for one more after a full slice, because a long run
// of deletion markers may come first.
func (s *Source) loadPurgeIndex(l *step.Load, q step.PurgeIndexQuery) step.Loaded {
	last := layout.AppendHead(nil, l.Partition, layout.KindPurge)
	if q.UptoRank != 0 {
		last = layout.AppendPurgeKey(nil, l.Partition, step.PurgePos{PurgeLane: q.From.PurgeLane, Rank: q.UptoRank})
	}
	it := s.DB.NewIterator(&util.Range{Start: layout.AppendPurgeKey(nil, l.Partition, q.From), Limit: layout.Upper(last)})
	defer it.Release()
	out := step.Loaded{Token: l.Token}
	for !out.More && it.Next() {
		k, err := layout.DecodeKey(it.Key())
		if err != nil {
			out.Err = fmt.Errorf("%w: %w", step.ErrCorrupt, err)
			return out
		}
		// A damaged entry must not block those behind it, and its record can still be looked up.
		context, _ := layout.DecodeAt(it, true, layout.DecodePurgeRow)
		out.Purge = append(out.Purge, step.PurgeEntry{PurgePos: k.Slot.Pos(k.Bucket, bytes.Clone(k.Key)), Context: context})
		out.More = len(out.Purge) == l.MaxRows
	}
	out.Err = layout.ReadError(it.Error())
	return out
}
