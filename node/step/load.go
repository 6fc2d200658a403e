package step

import (
	"strings"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/quorum/strong"
)

// LoadSliceBytes is the usual MaxBytes of a Load.
const LoadSliceBytes = 256 << 10

// Load is a possibly slow read of a partition's durable state. Its result, one slice of the rows that Query selects,
// arrives as one Loaded event.
type Load struct {
	Token     uint64 // echoed in Loaded
	Partition uint32
	MaxRows   int // the most rows in the slice
	MaxBytes  int // the slice ends with the row that reaches this size, so one row always fits
	Query     Query
}

// Query says what a Load reads. It is a value, not a pointer, of one of the types in this package that end in Query.
type Query interface {
	isQuery()
}

// Listing selects keys of one bucket, in key order. A key must meet all bounds.
type Listing struct {
	Bucket  hashring.BucketID
	Prefix  []byte
	Start   []byte // inclusive lower bound
	After   []byte // exclusive lower bound; nil: none
	End     []byte // exclusive upper bound; empty: none
	Reverse bool   // the same keys, from the last to the first
	Brief   bool   // the values may be left out
	// MaxDead ends a slice once the query has left out so many dead keys; 0: no limit. The slice may then have More set
	// but no rows, and the next one begins after Loaded.Last.Key.
	MaxDead int
}

// MaxDeadFor returns the MaxDead for a slice of so many rows. Passing a dead key costs far less than sending a row.
func MaxDeadFor(rows int) int { return 8 * rows }

// Selects reports whether a key is within the bounds.
func (l Listing) Selects(key string) bool {
	afterStart := key >= string(l.Start) && (l.After == nil || key > string(l.After))
	beforeEnd := len(l.End) == 0 || key < string(l.End)
	return afterStart && beforeEnd && strings.HasPrefix(key, string(l.Prefix))
}

// Compare orders two rows as the listing returns them.
func (l Listing) Compare(a, b Row) int { return CompareKeys(a.Key, b.Key, l.Reverse) }

// RecordsQuery lists the records of an eventual bucket, tombstones included. Rows have Bucket, Key and Object. A damaged
// record ends the slice with ErrCorrupt.
type RecordsQuery struct {
	Listing
	LiveAtMS int64 // if not 0, the records that show no value at this Unix millisecond are left out
}

// LiveValuesQuery lists the values of a strong bucket, without tombstones. Rows have Bucket, Key and Strong. A damaged
// value ends the slice with ErrCorrupt.
type LiveValuesQuery struct {
	Listing
	Generation uint64 // of the partition's data; installing a snapshot begins a new one
}

// HintsQuery reads the hints kept for one store, in (bucket, key) order. Rows have Bucket, Key, Target and Cursor, and
// either Object and Gen, or Damaged.
type HintsQuery struct {
	Target hashring.SID
	After  []byte // exclusive: a row's Cursor, which is the bucket id (big-endian) and the key; empty: from the start
}

// LeafRowsQuery reads leaf rows in antientropy.Pos order. Rows have Leaf, Bucket, Key and Version, and Loaded.Last is set.
type LeafRowsQuery struct {
	Leaves []uint16        // only these, ascending; nil: all
	After  antientropy.Pos // exclusive; zero: from the start
	Upto   antientropy.Pos // inclusive; zero: to the end
}

// ObjectsQuery reads the records of given keys. There is one row for each, in order, with Bucket, Key and Object. An
// absent record has a nil Object. A damaged one is a Damaged row and does not end the slice.
type ObjectsQuery struct {
	Keys      []Row // only Bucket and Key are read
	Brief     bool  // leave the values out, and cache the records: the shard will soon look them up
	Summaries bool  // with Brief: it will only look up their summaries, so the values need not be read
}

// ScrubRecordsQuery checks records against their checksums and leaf rows in one snapshot, in (bucket, key) order. Only bad
// records are returned, as Damaged rows with Bucket and Key. Loaded.Last and Loaded.Scrub are set. MaxBytes bounds what
// is read, and MaxRows does not apply.
type ScrubRecordsQuery struct {
	After antientropy.Pos // exclusive, with Leaf 0; zero: from the start
	// Names has the existing buckets. A record's leaf depends on its bucket's name, so the records of other buckets are
	// not compared with leaf rows.
	Names map[hashring.BucketID]string
}

// ScrubLeavesQuery checks leaf rows against their records, in antientropy.Pos order, and so finds records that are lost.
// Limits and result are those of a ScrubRecordsQuery, but nothing is Counted.
type ScrubLeavesQuery struct {
	After antientropy.Pos // exclusive; zero: from the start
}

// StrongPartQuery reads one part of a strong partition's data, of all buckets. The result is in Loaded.Strong, not in Rows.
type StrongPartQuery struct {
	Part       strong.Part // values, completion records or expiries; not the log
	Generation uint64      // as in LiveValuesQuery
	After      []byte      // exclusive: a StrongSlice's Next; nil: from the start
}

func (RecordsQuery) isQuery()      {}
func (LiveValuesQuery) isQuery()   {}
func (HintsQuery) isQuery()        {}
func (LeafRowsQuery) isQuery()     {}
func (ObjectsQuery) isQuery()      {}
func (ScrubRecordsQuery) isQuery() {}
func (ScrubLeavesQuery) isQuery()  {}
func (StrongPartQuery) isQuery()   {}

// Loaded is the result of a Load. Each query says what its rows hold, and which of Last, Scrub and Strong it sets.
type Loaded struct {
	Token uint64
	Rows  []Row
	More  bool  // a limit ended the slice, and rows may follow
	Err   error // why the read ended early; the rows before that may be there

	Last   antientropy.Pos // the last row examined, whether returned or not: the After of the next slice
	Scrub  ScrubTotals
	Strong StrongSlice
	Purge  []PurgeEntry

	Next    HistoryPosition // of a ChangesQuery: the After of the next slice, and the history's end unless More is set
	Entries []*strong.Entry // of an EntriesQuery
}

// ScrubTotals is what one slice of a scrub has read.
type ScrubTotals struct {
	Walked  uint64   // rows checked
	Bytes   uint64   // bytes read, with those of the rows they were compared with
	Counted Counters // the totals of the intact records
}

// StrongSlice is the result of a StrongPartQuery.
type StrongSlice struct {
	Rows []strong.Row
	Next []byte // the position of the last row: the After of the next slice
}
