package kernel

import (
	"bytes"
	"sort"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/fifo"
)

// A journal forgets its oldest keys beyond either of these.
const (
	journalKeys  = 1024
	journalBytes = 64 << 10
)

// Journal lists, in memory, the keys of watched eventual buckets whose records this process has changed in one
// partition (N3).
type Journal struct {
	buckets map[hashring.BucketID]journaled
	entries fifo.Queue[JournalEntry]
	bytes   int    // of the keys
	base    uint64 // the index of the newest forgotten entry
}

// journaled says that a bucket's changes after index since are recorded, and for how long.
type journaled struct {
	since uint64
	until time.Duration
}

// JournalEntry is a change of one key.
type JournalEntry struct {
	Index  uint64 // Partition.Changes after it
	Bucket hashring.BucketID
	Key    []byte
}

// Keep records a bucket's changes after index for feedFor. It returns the index after which it has them all.
func (j *Journal) Keep(b hashring.BucketID, index uint64, now time.Duration) uint64 {
	if j.buckets == nil {
		j.buckets = map[hashring.BucketID]journaled{}
	}
	if old, ok := j.buckets[b]; ok {
		index = old.since
	}
	j.buckets[b] = journaled{since: index, until: now + feedFor}
	return max(index, j.base)
}

// Buckets returns the buckets whose changes are recorded, in order.
func (j *Journal) Buckets() []hashring.BucketID { return SortedKeys(j.buckets) }

// Stop stops recording a bucket.
func (j *Journal) Stop(b hashring.BucketID) { delete(j.buckets, b) }

// After returns the entries that follow index. They are valid until the next record is staged.
func (j *Journal) After(index uint64) []JournalEntry {
	all := j.entries.Items()
	first := sort.Search(len(all), func(i int) bool { return all[i].Index > index })
	return all[first:]
}

// expire stops recording the buckets that are no longer watched.
func (j *Journal) expire(now time.Duration) {
	for b, kept := range j.buckets { // order-free: it only drops
		if now >= kept.until {
			j.Stop(b)
		}
	}
}

// add records a change, and reports whether its bucket is watched.
func (j *Journal) add(index uint64, b hashring.BucketID, key []byte) bool {
	if _, watched := j.buckets[b]; !watched {
		return false
	}
	if j.entries.Len() > 0 {
		last := j.entries.Last()
		if last.Bucket == b && bytes.Equal(last.Key, key) {
			last.Index = index // a hot key must not push the others out
			return true
		}
	}
	j.entries.Push(JournalEntry{Index: index, Bucket: b, Key: bytes.Clone(key)})
	j.bytes += len(key)
	for j.entries.Len() > journalKeys || j.bytes > journalBytes {
		oldest := j.entries.Pop()
		j.base = oldest.Index
		j.bytes -= len(oldest.Key)
	}
	return true
}
