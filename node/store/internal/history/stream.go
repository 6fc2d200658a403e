package history

import (
	"sort"

	"github.com/quoratedb/quorate/hashring"
)

// A block ends with the item that reaches its size. It is the unit of reading, so keys get small blocks. Entries have
// values, and small blocks of them would take too much memory.
const (
	keyBlockBytes   = 16 << 10
	entryBlockBytes = 256 << 10
)

// streamID is twice the partition, plus one for the strong mode.
type streamID uint64

func eventualStream(p uint64) streamID { return streamID(2 * p) }
func strongStream(p uint64) streamID   { return streamID(2*p + 1) }

func (id streamID) strong() bool { return id%2 == 1 }

func (id streamID) blockBytes() int {
	if id.strong() {
		return entryBlockBytes
	}
	return keyBlockBytes
}

// stream is the history of one partition in one mode.
type stream struct {
	last   uint64  // the number of its newest item, or of a break after that
	blocks []block // oldest first
	open   bool    // its last block takes more items, if that is in the open file
}

// span is what the index says about a block.
type span struct {
	after   uint64 // the stream's last number before the block
	last    uint64 // its own last one. The body has more items if the tail was cut
	buckets bucketSet
}

// block is a run of a stream's items. Each is the distance from the previous number, a bucket, and a key or an entry.
type block struct {
	span
	file *file
	slot int // among the file's blocks
}

// bucketSet has a bit for each bucket, which it shares with others. It lets a reader of a quiet bucket pass over most
// blocks of a busy one.
type bucketSet uint64

const allBuckets = ^bucketSet(0)

func bitOf(b hashring.BucketID) bucketSet { return 1 << (b % 64) }

// cutFrom drops the items from a number on, and returns the number of blocks that go with them.
func (s *stream) cutFrom(from uint64) (dropped int) {
	s.open = false
	s.last = max(from, 1) - 1
	keep := sort.Search(len(s.blocks), func(i int) bool { return s.blocks[i].after >= s.last })
	dropped = len(s.blocks) - keep
	clear(s.blocks[keep:])
	s.blocks = s.blocks[:keep]
	if keep > 0 {
		newest := &s.blocks[keep-1]
		newest.last = min(newest.last, s.last)
	}
	return dropped
}

// dropFile drops the blocks that are in files up to a number, and returns how many they were.
func (s *stream) dropFile(number uint64) (dropped int) {
	dropped = sort.Search(len(s.blocks), func(i int) bool { return s.blocks[i].file.number > number })
	clear(s.blocks[:dropped])
	s.blocks = s.blocks[dropped:]
	if len(s.blocks) == 0 {
		s.blocks = nil
	}
	return dropped
}

// next returns the first block that may have items of the buckets after a number, or nil if the stream has none.
// whole is false if items between that number and the block, or the stream's end, are gone.
func (s *stream) next(after uint64, buckets bucketSet) (found *block, whole bool) {
	first := sort.Search(len(s.blocks), func(i int) bool { return s.blocks[i].last > after })
	for i := first; i < len(s.blocks); i++ {
		b := &s.blocks[i]
		if b.after > after {
			return nil, false
		}
		if b.buckets&buckets != 0 {
			return b, true
		}
		after = b.last
	}
	return nil, after >= s.last
}
