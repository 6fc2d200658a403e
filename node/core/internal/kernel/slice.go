package kernel

import (
	"slices"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum"
)

// SliceRead is a backup's request for a slice, at a store that holds the partition. It has what both modes share.
type SliceRead struct {
	k         *Kernel
	m         *step.SliceRead
	allowance Allowance
}

// ReadSlice calls do with the read that m asks for, when the pacer allows it. The rows are charged afterwards: many
// slices are empty, and a refund would not wake those that wait.
func (k *Kernel) ReadSlice(m *step.SliceRead, do func(SliceRead)) {
	k.Allow(step.ScanCost, func(a Allowance) { do(SliceRead{k: k, m: m, allowance: a}) })
}

// Reply sends the slice, and charges it to the pacer. A nil slice means that the history does not reach back far enough.
func (s SliceRead) Reply(slice *step.Slice) {
	if slice != nil {
		rows := max(slice.Walked, len(slice.Rows))
		s.allowance.Spent(rows*s.rowCost() + len(slice.Log)*step.ScanCost + bytesOf(slice.Rows) + bytesOf(slice.Log))
	}
	s.k.Send(&step.SliceReply{Header: s.m.ReplyHeader(), Slice: slice})
}

func bytesOf(rows []step.Row) (n int) {
	for i := range rows {
		n += len(rows[i].Key) + rows[i].Size()
	}
	return n
}

// Refuse sends why there is no slice.
func (s SliceRead) Refuse(why quorum.Reason) {
	s.k.Send(&step.SliceReply{Header: s.m.ReplyHeader(), Reason: why})
}

func (s SliceRead) rowCost() int {
	if len(s.m.Scan.Keys) > 0 {
		return step.LookupCost
	}
	return step.ScanCost
}

// Bounded returns a load of query, within the bounds of one slice.
func (s SliceRead) Bounded(query step.Query) step.Load {
	load := step.Load{
		Partition: s.m.Partition,
		MaxRows:   min(max(s.allowance.Bytes/s.rowCost(), 1), step.MaxSliceKeys),
		MaxBytes:  s.allowance.Bytes,
		Query:     query,
	}
	if asked := s.m.Scan.MaxBytes; asked > 0 {
		load.MaxBytes = min(load.MaxBytes, asked)
	}
	return load
}

// Listing returns the keys that a slice without Keys is read from.
func (s SliceRead) Listing() step.Listing {
	listing := step.Listing{Bucket: s.m.Bucket, Brief: !s.m.Values}
	if len(s.m.Scan.After) > 0 {
		listing.After = s.m.Scan.After
	}
	return listing
}

// Load reads the slice's rows, with a query for its Keys or else for its Listing. It calls then if that succeeds, and
// refuses otherwise.
func (s SliceRead) Load(query step.Query, then func(*step.Slice)) {
	byKey := len(s.m.Scan.Keys) > 0
	switch {
	case !byKey && s.m.Scan.Limit == 0:
		then(&step.Slice{})
		return
	case s.k.LoadsFull():
		s.Refuse(quorum.ReasonOverloaded)
		return
	}
	load := s.Bounded(query)
	if !byKey {
		load.MaxRows = min(load.MaxRows, s.m.Scan.Limit)
	}
	s.k.Load(load, func(l *step.Loaded) {
		switch {
		case l.Err != nil, slices.ContainsFunc(l.Rows, func(r step.Row) bool { return r.Damaged }):
			s.Refuse(quorum.ReasonCorrupt)
		case byKey:
			then(&step.Slice{Rows: l.Rows})
		default:
			then(s.compare(l))
		}
	})
}

// compare returns the live rows that the caller does not know, and what it knows but this store lacks.
func (s SliceRead) compare(l *step.Loaded) *step.Slice {
	known := s.m.Scan.Known
	found := make(map[uint64]bool, len(known))
	for _, fingerprint := range known {
		found[fingerprint] = false
	}
	out := &step.Slice{More: l.More, Walked: len(l.Rows)}
	for i := range l.Rows {
		row := &l.Rows[i]
		out.End = row.Key
		if !row.Strong.Live() && !row.Object.IsLive(s.k.now.Cluster.EarliestMS) {
			continue
		}
		fingerprint := row.Fingerprint()
		_, isKnown := found[fingerprint]
		switch {
		case isKnown:
			found[fingerprint] = true
		case s.m.Values:
			out.Rows = append(out.Rows, step.Row{Key: row.Key, Gen: fingerprint, Object: row.Object, Strong: row.Strong})
		default:
			out.Rows = append(out.Rows, step.Row{Key: row.Key, Gen: fingerprint})
		}
	}
	for i, fingerprint := range known {
		if !found[fingerprint] {
			out.Missing = append(out.Missing, uint32(i))
		}
	}
	return out
}
