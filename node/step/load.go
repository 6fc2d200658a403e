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
func MaxDeadFor(rows int) int { return 4 * rows }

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

// ValuesQuery reads the values of given keys of a strong bucket. There is one row for each, in order, with Bucket, Key
// and Strong, which is nil or a tombstone if the key is absent. A damaged value ends the slice with ErrCorrupt.
type ValuesQuery struct {
	Bucket     hashring.BucketID
	Generation uint64 // as in LiveValuesQuery
	Keys       [][]byte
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
	// Bucket, if not 0, selects the rows of one bucket. The search for them is bounded, so a slice may have More set but
	// no rows.
	Bucket hashring.BucketID
}

// ObjectsQuery reads the records of given keys. There is one row for each, in order, with Bucket, Key and Object. An
// absent record has a nil Object. A damaged one is a Damaged row and does not end the slice.
type ObjectsQuery struct {
	Keys      []Row // only Bucket and Key are read
	Brief     bool  // leave the values out, and cache the records: the shard will soon look them up
	Summaries bool  // with Brief: it will only look up their summaries, so the values need not be read
}

// ScrubRecordsQuery checks records against their checksums, in (bucket, key) order. The bad ones are returned as Damaged
// rows with Bucket and Key, and the others in Loaded.Scrub. Loaded.Last is set. MaxBytes bounds what is read.
//
// Of a value in the log it reads only the summary beside the key, unless a ScrubLogQuery has found damage near it.
type ScrubRecordsQuery struct {
	After antientropy.Pos // exclusive, with Leaf 0; zero: from the start
	// Names has the existing buckets. A record's leaf depends on its bucket's name, so the records of other buckets are
	// left out.
	Names map[hashring.BucketID]string
	// Leaves, ascending, are those whose records are also compared with their leaf rows, at the cost of a lookup each.
	Leaves []uint16
	Values bool // read all values in the log, at the cost of a random read each
	// DueMS, if not 0, has the entry in the purge index looked up for each record that a round could drop at this Unix
	// millisecond. Those are few unless purging is blocked, and the others do not need their entries yet.
	DueMS int64
}

// ScrubLeavesQuery looks up the record of each leaf row of some leaves, in antientropy.Pos order, and so finds records
// that are lost. It returns those that do not match as a ScrubRecordsQuery does, but no Loaded.Scrub.Records.
type ScrubLeavesQuery struct {
	Leaves []uint16        // ascending; nil: all
	After  antientropy.Pos // exclusive; zero: from the start
}

// ScrubLogQuery checks the next MaxBytes of the store's value log, front to back. All partitions share that log, and the
// store remembers durably where the check has stopped. More is false at the end of a pass. Loaded.Scrub is set.
type ScrubLogQuery struct{}

// StrongPartQuery reads one part of a strong partition's data, of all buckets. The result is in Loaded.Strong, not in Rows.
type StrongPartQuery struct {
	Part       strong.Part // values, completion records or expiries; not the log
	Generation uint64      // as in LiveValuesQuery
	After      []byte      // exclusive: a StrongSlice's Next; nil: from the start
	// Scrub lets a value in the log come without its data, as in a ScrubRecordsQuery. Loaded.Scrub.Bytes is set.
	Scrub bool
}

func (RecordsQuery) isQuery()      {}
func (LiveValuesQuery) isQuery()   {}
func (ValuesQuery) isQuery()       {}
func (HintsQuery) isQuery()        {}
func (LeafRowsQuery) isQuery()     {}
func (ObjectsQuery) isQuery()      {}
func (ScrubRecordsQuery) isQuery() {}
func (ScrubLeavesQuery) isQuery()  {}
func (ScrubLogQuery) isQuery()     {}
func (StrongPartQuery) isQuery()   {}

// Loaded is the result of a Load. Each query says what its rows hold, and which of Last, Scrub and Strong it sets.
type Loaded struct {
	Token uint64
	Rows  []Row
	More  bool  // a limit ended the slice, and rows may follow
	Err   error // why the read ended early; the rows before that may be there

	Last   antientropy.Pos // the last row examined, whether returned or not: the After of the next slice
	Scrub  ScrubSlice
	Strong StrongSlice
	Purge  []PurgeEntry

	Next    HistoryPosition // of a ChangesQuery: the After of the next slice, and the history's end unless More is set
	Entries []*strong.Entry // of an EntriesQuery
}

// ScrubSlice is what one slice of a scrub has read.
type ScrubSlice struct {
	Walked  uint64           // rows checked
	Bytes   uint64           // bytes read, with those of the rows they were compared with
	Records []ScrubbedRecord // of a ScrubRecordsQuery: the intact ones

	LogBytes uint64 // of a ScrubLogQuery: the size of the whole log
	// Findings counts, for a ScrubLogQuery, the places where the log has been found damaged since the store was opened.
	// Which records that concerns shows only when the partitions are scrubbed.
	Findings uint64
}

// ScrubbedRecord is what a record adds to its Tally.
type ScrubbedRecord struct {
	Bucket  hashring.BucketID
	Hash    uint64 // the key's placement hash
	Version uint64 // Object.Hash()
	Totals  Totals
}

// StrongSlice is the result of a StrongPartQuery.
type StrongSlice struct {
	Rows []strong.Row
	Next []byte // the position of the last row: the After of the next slice
}
