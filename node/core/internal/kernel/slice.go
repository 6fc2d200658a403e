package kernel

import (
	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum"
)

// scanRowCost is the pacer's surcharge in bytes for each key that a slice examines. Reading in key
// order costs less than the point reads and merges that RowCost stands for.
const scanRowCost = step.RowCost / 2

// SliceRead is a backup's request for a slice, at a store that holds the partition. It has what both modes share.
type SliceRead struct {
	k *Kernel
	m *step.SliceRead
}

// ReadSlice returns the read that m asks for.
func (k *Kernel) ReadSlice(m *step.SliceRead) SliceRead { return SliceRead{k: k, m: m} }

// Reply sends the slice, or why there is none.
func (s SliceRead) Reply(slice *step.Slice, why quorum.Reason) {
	s.k.Send(&step.SliceReply{Header: s.m.ReplyHeader(), Slice: slice, Reason: why})
}

// Paced calls do when the pacer allows it. The rows are charged afterwards: many slices are empty, and a
// refund would not wake those that wait.
func (s SliceRead) Paced(do func()) { s.k.Pacer.Pay(antientropy.ClassBackup, scanRowCost, do) }

// Listing returns the keys that the slice is read from.
func (s SliceRead) Listing() step.Listing {
	listing := step.Listing{Bucket: s.m.Bucket, Brief: !s.m.Values}
	if len(s.m.Scan.After) > 0 {
		listing.After = s.m.Scan.After
	}
	return listing
}

// Load reads the slice with a query for its Listing. It calls then if that succeeds, and replies otherwise.
func (s SliceRead) Load(query step.Query, then func(*step.Slice)) {
	scan := s.m.Scan
	switch {
	case scan.Limit == 0:
		then(&step.Slice{})
		return
	case s.k.LoadsFull():
		s.Reply(nil, quorum.ReasonOverloaded)
		return
	}
	load := step.Load{Partition: s.m.Partition, MaxRows: scan.Limit, MaxBytes: step.LoadSliceBytes, Query: query}
	s.k.Load(load, func(l *step.Loaded) {
		if l.Err != nil {
			s.Reply(nil, quorum.ReasonCorrupt)
			return
		}
		then(s.compare(l))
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
	cost := len(l.Rows) * scanRowCost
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
			cost += row.Size()
		default:
			out.Rows = append(out.Rows, step.Row{Key: row.Key, Gen: fingerprint})
		}
	}
	for i, fingerprint := range known {
		if !found[fingerprint] {
			out.Missing = append(out.Missing, uint32(i))
		}
	}
	s.k.Pacer.Charge(antientropy.ClassBackup, int64(cost))
	return out
}
