package core

import (
	"bytes"
	"maps"
	"sort"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/quorum/version"
)

// A journal forgets its oldest keys beyond either of these.
const (
	journalKeys  = 1024
	journalBytes = 64 << 10
)

// journal lists, in memory, the keys of watched eventual buckets whose records this process has changed in one
// partition (N3). An entry's index is the partition's count of staged records.
type journal struct {
	buckets map[hashring.BucketID]journaled
	entries fifo[journalEntry]
	bytes   int    // of the keys
	base    uint64 // the index of the newest forgotten entry
}

// journaled says that a bucket's changes after index since are recorded, and for how long.
type journaled struct {
	since uint64
	until time.Duration
}

type journalEntry struct {
	index  uint64
	bucket hashring.BucketID
	key    []byte
}

// keep records a bucket's changes after index for feedFor. It returns the index after which it has them all.
func (j *journal) keep(b hashring.BucketID, index uint64, now time.Duration) uint64 {
	if j.buckets == nil {
		j.buckets = map[hashring.BucketID]journaled{}
	}
	if old, ok := j.buckets[b]; ok {
		index = old.since
	}
	j.buckets[b] = journaled{index, now + feedFor}
	return max(index, j.base)
}

// expire stops recording the buckets that are no longer watched.
func (j *journal) expire(now time.Duration) {
	maps.DeleteFunc(j.buckets, func(_ hashring.BucketID, b journaled) bool { return now >= b.until }) // order-free: entries are independent
}

// add records a change, and reports whether its bucket is watched.
func (j *journal) add(index uint64, b hashring.BucketID, key []byte) bool {
	if _, ok := j.buckets[b]; !ok {
		return false
	}
	if e := &j.entries; e.len() > 0 && e.last().bucket == b && bytes.Equal(e.last().key, key) {
		e.last().index = index // a hot key must not push the others out
		return true
	}
	j.entries.push(journalEntry{index, b, bytes.Clone(key)})
	for j.bytes += len(key); j.entries.len() > journalKeys || j.bytes > journalBytes; {
		old := j.entries.pop()
		j.base, j.bytes = old.index, j.bytes-len(old.key)
	}
	return true
}

// after returns the entries that follow index. They are valid until the next add.
func (j *journal) after(index uint64) []journalEntry {
	all := j.entries.items[j.entries.head:]
	return all[sort.Search(len(all), func(i int) bool { return all[i].index > index }):]
}

// noteChange tells the watchers of p about the record that was just staged. Purging a tombstone changes nothing
// that they see.
func (k *kernel) noteChange(p *part, b hashring.BucketID, key []byte, old, now *version.Object) {
	if f := k.feeds.watched(p.id); f != nil && (now != nil || old != nil && !onlyTombstones(old)) && f.journal.add(p.staged, b, key) {
		k.feeds.wake(f)
	}
}
