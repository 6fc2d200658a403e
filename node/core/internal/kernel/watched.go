package kernel

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
)

// WatchedBucket is what a feed knows of an eventual bucket. The changes themselves are in the store's history. This only
// spares the polls that are up to date from reading it in vain, or one by one.
type WatchedBucket struct {
	until   time.Duration
	changes uint64 // of its records, staged while it was watched

	read        step.HistoryPosition // the history has been read up to here; zero: not yet
	readChanges uint64               // how many of changes are before read, at least
	readToEnd   bool                 // no other change follows read
}

// Changes counts the changes that have been staged. It differs from an earlier count if there was one since.
func (w *WatchedBucket) Changes() uint64 { return w.changes }

// NoteRead records that the history has been read up to a position. changes is what Changes returned before that read
// waited for the disk.
func (w *WatchedBucket) NoteRead(l *step.Loaded, changes uint64) {
	if l.Next.Stamp >= w.read.Stamp {
		w.read = l.Next
		w.readChanges = changes
		w.readToEnd = !l.More
	}
}

// ForgetRead is for a read that the history could not continue.
func (w *WatchedBucket) ForgetRead() { w.read = step.HistoryPosition{} }

// UpToDate reports whether a position is at or after the end of the newest read. It returns that end.
func (w *WatchedBucket) UpToDate(at step.HistoryPosition) (read step.HistoryPosition, yes bool) {
	return w.read, w.read.Run != 0 && at.Run == w.read.Run && at.Stamp >= w.read.Stamp
}

// Unchanged reports whether nothing has changed after the newest read.
func (w *WatchedBucket) Unchanged() bool { return w.readToEnd && w.changes == w.readChanges }

// KeepBucket is Keep for one eventual bucket.
func (fs *Feeds) KeepBucket(p uint32, b hashring.BucketID) *WatchedBucket {
	f := fs.Keep(p)
	if f.buckets == nil {
		f.buckets = map[hashring.BucketID]*WatchedBucket{}
	}
	if f.buckets[b] == nil {
		f.buckets[b] = &WatchedBucket{}
	}
	f.buckets[b].until = f.until
	return f.buckets[b]
}

// Buckets returns the eventual buckets that are watched, in order.
func (f *Feed) Buckets() []hashring.BucketID { return SortedKeys(f.buckets) }

// expireBuckets forgets the buckets that are no longer watched.
func (f *Feed) expireBuckets(now time.Duration) {
	for b, watched := range f.buckets { // order-free: it only drops
		if now >= watched.until {
			delete(f.buckets, b)
		}
	}
}

// noteChange tells the watchers of a bucket that a change was staged.
func (fs *Feeds) noteChange(p uint32, b hashring.BucketID) {
	if f := fs.Watched(p); f != nil && f.buckets[b] != nil {
		f.buckets[b].changes++
		fs.Wake(f)
	}
}

// noteBreak tells all watchers of a partition's eventual buckets that a break of the history was staged.
func (fs *Feeds) noteBreak(p uint32) {
	if f := fs.Watched(p); f != nil {
		for _, b := range f.Buckets() {
			fs.noteChange(p, b)
		}
	}
}
