package eventual

import (
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum"
)

// ownerSlice is a backup's request for a slice, at a full owner.
type ownerSlice struct {
	kernel.SliceRead
	c *Requests
	m *step.SliceRead

	before step.Bookmark // the store's state when the read began
}

// OnSlice reads a slice as a full owner.
func (c *Requests) OnSlice(m *step.SliceRead) {
	c.ReadSlice(m, func(read kernel.SliceRead) {
		s := &ownerSlice{SliceRead: read, c: c, m: m}
		s.begin()
	})
}

// owns reports whether this store may answer, and refuses otherwise.
func (s *ownerSlice) owns() bool {
	bucket, why := s.c.admit(&s.m.Header, s.m.Bucket, false)
	if why == quorum.ReasonNone {
		why = s.c.checkOwner(s.m.Partition, bucket)
	}
	if why != quorum.ReasonNone {
		s.Refuse(why)
	}
	return why == quorum.ReasonNone
}

// state returns the store's bookmark without a position, and what it has of the bucket. Both include staged writes.
func (s *ownerSlice) state() (step.Bookmark, step.Live) {
	p := s.m.Partition
	counted := s.c.Partition(p).Bucket(s.m.Bucket)
	// A value that expires becomes a tombstone of the same version (E8), which only the totals show.
	sum := counted.Root.Sum + counted.Totals.LiveBytes
	at := step.Bookmark{
		Store:  s.c.Self(),
		Epoch:  s.c.Ring().Partitions[p].PlanEpoch(),
		Purges: s.c.Ring().Purge(p).Generation,
		Sum:    max(sum, 1), // that of an empty bucket is known too
	}
	return at, step.Live{Keys: counted.Totals.Keys, Bytes: counted.Totals.LiveBytes}
}

// begin waits until the disk has all that the sum counts, and reads from there.
func (s *ownerSlice) begin() {
	if !s.owns() {
		return
	}
	s.before, _ = s.state()
	end := s.c.HistoryEnd()
	s.c.WhenAllDurable(func() {
		switch q := s.m.Scan; {
		case q.Changes:
			s.readChanges(end)
		case len(q.Keys) > 0:
			keys := make([]step.Row, len(q.Keys))
			for i, key := range q.Keys {
				keys[i] = step.Row{Bucket: s.m.Bucket, Key: key}
			}
			s.Load(step.ObjectsQuery{Keys: keys}, s.finishRows)
		default:
			s.Load(step.RecordsQuery{Listing: s.Listing()}, s.finishRows)
		}
	})
}

// readChanges replies with the keys that have changed since this store's bookmark. end is where the history ended when
// the read began.
func (s *ownerSlice) readChanges(end step.HistoryPosition) {
	bookmarks := s.m.Scan.Bookmarks
	from := bookmarkOf(s.c.Self(), bookmarks)
	switch {
	case len(bookmarks) == 0, from != nil && from.Sum == s.before.Sum:
		s.finish(&step.Slice{}, end, 0)
		return
	case from == nil, from.Epoch != s.before.Epoch:
		s.Reply(nil)
		return
	case s.c.LoadsFull():
		s.Refuse(quorum.ReasonOverloaded)
		return
	}
	load := s.Bounded(step.ChangesQuery{After: step.HistoryPosition{Run: from.Run, Stamp: from.Stamp}, Bucket: s.m.Bucket})
	load.MaxRows = max(load.MaxRows/len(bookmarks), 1) // the keys of all owners make one slice
	s.c.Load(load, func(l *step.Loaded) {
		switch {
		case l.Err != nil:
			s.Reply(nil)
		case l.More:
			s.before.Sum = 0 // it counts changes that the backup has not been told yet
			s.finish(&step.Slice{Rows: l.Rows}, l.Next, end.Stamp)
		default:
			s.finish(&step.Slice{Rows: l.Rows}, l.Next, 0)
		}
	})
}

// finishRows replies with rows that were all read between the same two purge rounds, or else reads them again.
func (s *ownerSlice) finishRows(slice *step.Slice) {
	if s.c.Ring().Purge(s.m.Partition).Generation != s.before.Purges {
		s.begin()
		return
	}
	s.finish(slice, step.HistoryPosition{}, 0)
}

// finish adds the store's bookmark to the slice, and replies.
func (s *ownerSlice) finish(slice *step.Slice, next step.HistoryPosition, end uint64) {
	if !s.owns() { // a store that has lost its place meanwhile is dropping its records (V10)
		return
	}
	at, live := s.state()
	if at != s.before {
		at.Sum = 0
	}
	at.Run = next.Run
	at.Stamp = next.Stamp
	at.End = end
	slice.Bookmarks = []step.Bookmark{at}
	slice.Live = live
	s.Reply(slice)
}

// bookmarkOf returns the bookmark of a store, or nil.
func bookmarkOf(store hashring.SID, all []step.Bookmark) *step.Bookmark {
	i := slices.IndexFunc(all, func(b step.Bookmark) bool { return b.Store == store })
	if i < 0 {
		return nil
	}
	return &all[i]
}
