package strongdriver

import (
	"errors"

	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/strong"
)

// primarySlice is a backup's request for a slice, at the primary (R2).
type primarySlice struct {
	kernel.SliceRead
	m  *step.SliceRead
	c  *Driver
	sp *partition
	r  *strong.Replica

	generation uint64 // of the values when the read began
	slice      *step.Slice
	logBytes   int // of the entries examined, of all buckets
}

// OnSlice reads a slice as the primary. It begins with a leader read, of any key, after which this store
// has applied every write that was acknowledged before.
func (c *Driver) OnSlice(m *step.SliceRead) {
	c.ReadSlice(m, func(read kernel.SliceRead) {
		s := &primarySlice{SliceRead: read, m: m, c: c, sp: c.partitions[m.Partition]}
		if s.sp != nil {
			s.r = s.sp.replica
		}
		if !s.leads() {
			return
		}
		c.beginStep(s.sp)
		s.r.Read(&strong.Read{
			Level:    strong.Leader,
			Bucket:   m.Bucket,
			Key:      []byte{0},
			Deadline: c.Mono() + c.DefaultTimeout(),
			Waiter:   s,
		})
	})
}

// leads reports whether this store may answer, and refuses otherwise.
func (s *primarySlice) leads() bool {
	if s.r == nil || s.sp.replica != s.r || s.c.Excluded() || !s.r.Leads() || !s.c.Ring().IsStrong(s.m.Bucket) {
		s.Refuse(quorum.ReasonNotOwner)
		return false
	}
	return true
}

// goesOn is leads for a read that has waited for the disk. A snapshot may have replaced what it has read.
func (s *primarySlice) goesOn() bool {
	if !s.leads() {
		return false
	}
	if s.r.Generation() != s.generation {
		s.Refuse(quorum.ReasonBuilding)
		return false
	}
	return true
}

// applied returns the replica's position, and what the bucket has there.
func (s *primarySlice) applied() (step.Cut, step.Live) {
	counted := s.r.Counts().Of(s.m.Bucket)
	at := step.Cut{
		Incarnation: s.r.Config().Incarnation,
		Index:       s.r.Applied(),
		Era:         eraAt(s.r, s.r.Applied()),
		History:     s.c.History(),
		Sum:         max(counted.Sum, 1), // that of an empty bucket is known too
	}
	if b, ok := s.c.Ring().BucketByID(s.m.Bucket); ok {
		at.Incarnation = max(at.Incarnation, b.Incarnation)
	}
	return at, step.Live{Keys: uint64(max(counted.Keys, 0)), Bytes: uint64(max(counted.Bytes, 0))}
}

// replied reads the rows after the leader read.
func (s *primarySlice) replied(r *strong.Reply) {
	if r.Code != strong.Done {
		s.Refuse(quorum.ReasonNotOwner)
		return
	}
	q := s.m.Scan
	since := q.Since
	now, _ := s.applied()
	unchanged := q.Changes && since.Sum == now.Sum // however old the backup is
	if since == (step.Cut{}) || unchanged {
		since = now
	}
	if !s.c.InHistory(since.History) { // the cluster was rolled back
		s.Reply(nil)
		return
	}
	s.generation = s.r.Generation()
	var query step.Query = step.LiveValuesQuery{Listing: s.Listing(), Generation: s.generation}
	if len(q.Keys) > 0 {
		query = step.ValuesQuery{Bucket: s.m.Bucket, Generation: s.generation, Keys: q.Keys}
	}
	s.sp.flush() // slices come from disk
	s.c.WhenAllDurable(func() {
		s.Load(query, func(slice *step.Slice) {
			s.slice = slice
			slice.Cut = since
			if s.goesOn() {
				s.readLog()
			}
		})
	})
}

// readLog adds the bucket's effects after the slice's cut, until it is full or has them all. It replies without a slice
// if the history no longer has them, or a forced recovery may have replaced them.
func (s *primarySlice) readLog() {
	s.c.beginStep(s.sp)
	s.c.appliedAfter(s.sp, s.slice.Cut.Index, s.slice.Cut.Era, func(entries []*strong.Entry, err error) {
		switch {
		case !s.goesOn():
		case errors.Is(err, step.ErrHistoryGone):
			s.Reply(nil)
		case err != nil:
			s.Refuse(quorum.ReasonOverloaded)
		case len(entries) > 0 && s.add(entries):
			s.readLog()
		default:
			s.finish()
		}
	})
}

// add moves the cut over entries, and reports whether the slice has room for more.
func (s *primarySlice) add(entries []*strong.Entry) bool {
	slice, room := s.slice, s.Bounded(nil).MaxBytes
	for _, e := range entries {
		if len(slice.Log)+1+len(e.More) > step.MaxSliceKeys { // a cut never divides an entry (A6)
			return false
		}
		slice.Cut.Index = e.Index
		slice.Cut.Era = eraOf(s.r, e.Epoch)
		for c := range e.Changes {
			if e.Bucket == s.m.Bucket {
				slice.Log = append(slice.Log, step.Row{Key: c.Key, Strong: c.Value})
			}
		}
		s.logBytes += e.Size()
		if s.logBytes >= room {
			return false
		}
	}
	return true
}

func (s *primarySlice) finish() {
	cut, live := s.applied()
	s.slice.Applied = cut.Index
	s.slice.Live = live
	if behind := s.slice.Cut; behind.Index != cut.Index {
		cut.Index = behind.Index
		cut.Era = behind.Era
		cut.Sum = 0
	}
	s.slice.Cut = cut
	s.Reply(s.slice)
}
