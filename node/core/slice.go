package core

import (
	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum"
)

const (
	// scanRowCost is the pacer's surcharge in bytes for each key that a slice examines. Reading in key
	// order costs less than the point reads and merges that RowCost stands for.
	scanRowCost = step.RowCost / 2
	// sliceLogBytes limits the log entries that one slice examines. It has at most MaxListLimit of them.
	sliceLogBytes = 4 << 20
)

// sliceRead is a request for a slice, at a store that holds the partition.
type sliceRead struct {
	k *kernel
	m *step.Message
}

func (s sliceRead) reply(slice *step.Slice, why quorum.Reason) {
	s.k.send(&step.Message{Kind: step.MsgSliceReply, To: s.m.From, ID: s.m.ID, Partition: s.m.Partition, Slice: slice, Reason: why})
}

// paced calls do when the pacer allows it. The rows are charged afterwards: many slices are empty, and a
// refund would not wake those that wait.
func (s sliceRead) paced(do func()) { s.k.pay(antientropy.ClassBackup, scanRowCost, do) }

// load reads the slice. It calls then if that succeeds, and replies otherwise.
func (s sliceRead) load(kind step.LoadKind, generation uint64, then func(*step.Slice)) {
	q := s.m.Scan
	switch {
	case q.Limit == 0:
		then(&step.Slice{})
		return
	case len(s.k.loads) >= MaxLoads:
		s.reply(nil, quorum.ReasonOverloaded)
		return
	}
	l := step.Load{Kind: kind, Partition: s.m.Partition, Bucket: s.m.Bucket, Generation: generation, MaxRows: q.Limit, MaxBytes: step.LoadSliceBytes, Brief: !s.m.Values}
	if len(q.After) > 0 {
		l.After = q.After
	}
	s.k.load(l, func(l *step.Loaded) {
		if l.Err != nil {
			s.reply(nil, quorum.ReasonCorrupt)
			return
		}
		then(s.compare(l))
	})
}

// compare returns the live rows that the caller does not know, and what it knows but this store lacks.
func (s sliceRead) compare(l *step.Loaded) *step.Slice {
	known := s.m.Scan.Known
	found := make(map[uint64]bool, len(known))
	for _, f := range known {
		found[f] = false
	}
	out, cost := &step.Slice{More: l.More, Walked: len(l.Rows)}, 0
	for i := range l.Rows {
		row := &l.Rows[i]
		out.End, cost = row.Key, cost+scanRowCost
		if !row.Strong.Live() && !row.Object.IsLive(s.k.now.Cluster.EarliestMS) {
			continue
		}
		f := row.Fingerprint()
		if _, ok := found[f]; ok {
			found[f] = true
		} else if s.m.Values {
			out.Rows, cost = append(out.Rows, step.Row{Key: row.Key, Gen: f, Object: row.Object, Strong: row.Strong}), cost+row.Size()
		} else {
			out.Rows = append(out.Rows, step.Row{Key: row.Key, Gen: f})
		}
	}
	for i, f := range known {
		if !found[f] {
			out.Missing = append(out.Missing, uint32(i))
		}
	}
	s.k.pace.charge(antientropy.ClassBackup, int64(cost))
	return out
}
