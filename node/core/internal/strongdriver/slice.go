package strongdriver

import (
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/strong"
)

// sliceLogBytes limits the log entries that one slice examines. It has at most MaxListLimit of them.
const sliceLogBytes = 4 << 20

// primarySlice is a request for a slice, at the primary.
type primarySlice struct {
	kernel.SliceRead
	m  *step.SliceRead
	c  *Driver
	sp *partition
	r  *strong.Replica
}

// OnSlice reads a slice as the primary. It begins with a leader read, of any key, after which this store
// has applied every write that was acknowledged before.
func (c *Driver) OnSlice(m *step.SliceRead) {
	s := &primarySlice{SliceRead: c.ReadSlice(m), m: m, c: c, sp: c.partitions[m.Partition]}
	if s.sp != nil {
		s.r = s.sp.replica
	}
	s.Paced(func() {
		if s.begin() {
			s.r.Read(&strong.Read{
				Level:    strong.Leader,
				Bucket:   m.Bucket,
				Key:      []byte{0},
				Deadline: c.Mono() + c.DefaultTimeout(),
				Waiter:   s,
			})
		}
	})
}

// begin starts a step of the replica, or else replies and returns false.
func (s *primarySlice) begin() bool {
	if s.r == nil || s.sp.replica != s.r || s.c.Excluded() || !s.r.Leads() || !s.c.Ring().IsStrong(s.m.Bucket) {
		s.Reply(nil, quorum.ReasonNotOwner)
		return false
	}
	s.c.beginStep(s.sp)
	s.r.KeepLog()
	return true
}

// cut returns the replica's position.
func (s *primarySlice) cut() step.Cut {
	at := step.Cut{
		Incarnation: s.r.Config().Incarnation,
		Index:       s.r.Applied(),
		Era:         eraAt(s.r, s.r.Applied()),
		History:     s.c.History(),
	}
	if b, ok := s.c.Ring().BucketByID(s.m.Bucket); ok {
		at.Incarnation = max(at.Incarnation, b.Incarnation)
	}
	return at
}

func (s *primarySlice) replied(r *strong.Reply) {
	if r.Code != strong.Done {
		s.Reply(nil, quorum.ReasonNotOwner)
		return
	}
	since, generation := s.m.Scan.Since, s.r.Generation()
	if since == (step.Cut{}) {
		since = s.cut()
	}
	s.sp.flush() // slices come from disk
	s.c.WhenAllDurable(func() {
		s.Load(step.LiveValuesQuery{Listing: s.Listing(), Generation: generation}, func(slice *step.Slice) {
			switch {
			case !s.begin():
			case s.r.Generation() != generation: // a snapshot replaced the data that was read
				s.Reply(nil, quorum.ReasonBuilding)
			default:
				s.Reply(s.withLog(slice, since), quorum.ReasonNone)
			}
		})
	})
}

// withLog adds the bucket's effects after since. It returns nil if the log no longer has them, or a forced
// recovery or a rollback may have replaced them.
func (s *primarySlice) withLog(slice *step.Slice, since step.Cut) *step.Slice {
	now := s.cut()
	if since.Era != eraAt(s.r, since.Index) || !s.c.InHistory(since.History) {
		return nil
	}
	full := false
	for size := 0; since.Index != now.Index && size < sliceLogBytes && !full; {
		entries, ok := s.r.AppliedAfter(since.Index)
		if !ok {
			return nil
		}
		for _, e := range entries {
			full = len(slice.Log)+1+len(e.More) > protocol.MaxListLimit
			if full { // a cut never divides an entry (A6)
				break
			}
			since.Index = e.Index
			size += e.Size()
			for c := range e.Changes {
				if e.Bucket == s.m.Bucket {
					slice.Log = append(slice.Log, step.Row{Key: c.Key, Strong: c.Value})
				}
			}
		}
	}
	slice.Behind = since.Index != now.Index
	slice.Cut = now
	slice.Cut.Index = since.Index
	slice.Cut.Era = eraAt(s.r, since.Index)
	return slice
}
