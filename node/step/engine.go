package step

import (
	"bytes"
	"errors"
	"slices"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
)

// ErrCorrupt means that a record exists but is damaged. It is quarantined, never treated as absent (D4).
var ErrCorrupt = errors.New("record fails its checksum")

// Engine serves a shard's synchronous point reads of durable data. The objects it returns are shared and
// immutable. An absent row is nil without an error.
type Engine interface {
	Record(p uint32, b hashring.BucketID, key []byte) (*version.Object, error)
	// Summary returns the record, or its version.Object.Summary if that is cheaper to read.
	Summary(p uint32, b hashring.BucketID, key []byte) (*version.Object, error)
	Hint(p uint32, b hashring.BucketID, key []byte, target hashring.SID) (*version.Object, uint64, error)
	// Counters returns a partition's counters, or the zero value if it has none.
	Counters(p uint32) (Counters, error)
	// HistoryEnd returns the position after the newest change that a ChangesQuery can read. It does not touch the disk.
	HistoryEnd() HistoryPosition
	// Buckets returns the summaries of a partition's tallies, in any order. It may leave out the empty ones.
	Buckets(p uint32) []BucketSummary
	// Tally returns a bucket's tally in a partition, which the caller owns. The tally includes the shard's batches up to
	// seq and no later one. That may be a batch whose Synced has not arrived yet, or 0 for none of this process.
	Tally(p uint32, b hashring.BucketID) (t Tally, seq uint64, err error)
	StrongEngine
}

// StrongEngine serves the reads of strong partitions (PROTOCOLS.md, 3): the state saved before this start
// (the zero value if there is none) and the point reads of strong.Storage. Damaged data is an error, never
// absent (D4).
type StrongEngine interface {
	StrongSaved(p uint32) (strong.Saved, error)
	StrongEntry(p uint32, index uint64) (*strong.Entry, error)
	StrongValue(p uint32, generation uint64, b hashring.BucketID, key []byte) (*strong.Value, error)
	StrongCompletion(p uint32, generation uint64, id strong.RequestID) (*strong.Completion, error)
}

// Leaves is the number of leaves of a partition's hash tree. A key's leaf is the
// low bits of its hash (placement uses the high ones).
const Leaves = 4096

// LeafOf returns the leaf for a key's hash.
func LeafOf(hash uint64) uint16 { return uint16(hash % Leaves) }

// Batch holds all durable effects of one step. The driver commits batches in Seq order, one or more per
// synced write.
type Batch struct {
	Seq      uint64 // per shard, starting at 1
	Bytes    int    // of its keys and values, roughly
	Records  []RecordWrite
	Hints    []HintWrite
	Counters []CountersWrite
	Tallies  []TallyWrite
	// Stale is applied before Records, which may put the same entries back.
	Stale []StaleEntry
	// HLCBound, when not zero, is the new durable bound of this shard's clock (E9).
	HLCBound version.HLC
	// Strong holds the effects on strong partitions, in order (D1).
	Strong []StrongWrite
	// TimeMS is the step's cluster time, in Unix milliseconds, for the stamps of the history (D14).
	TimeMS int64
	// HistoryBreaks has the partitions in whose eventual history no earlier position is valid any more, because changes
	// are left out of it.
	HistoryBreaks []uint32
}

// StrongWrite is one effect on a strong partition.
type StrongWrite struct {
	Partition uint32
	strong.Write
}

// Empty reports whether there is nothing to commit.
func (b *Batch) Empty() bool {
	noRecords := len(b.Records) == 0 && len(b.Stale) == 0 && len(b.Tallies) == 0 && len(b.HistoryBreaks) == 0
	return noRecords && len(b.Hints) == 0 && len(b.Counters) == 0 && len(b.Strong) == 0 && b.HLCBound == 0
}

// RecordWrite replaces a key's record, its leaf row and its entry in the purge index.
type RecordWrite struct {
	Partition uint32
	Bucket    hashring.BucketID
	Key       []byte
	Leaf      uint16
	Object    *version.Object // nil drops record and leaf row
	Version   uint64          // Object.Hash() if it is known already; see LeafVersion
	OldSlot   PurgeSlot       // of the record that is replaced; if that is unknown, its entry stays behind
	// Busy is set if the key's previous record is not durable yet. More may follow, and the engine need only
	// write the last of those that it syncs together.
	Busy bool
	// Quiet leaves the write out of the history. Either no reader can see a difference, or the history gets a break.
	Quiet bool
}

// LeafVersion returns the value of the leaf row.
func (w *RecordWrite) LeafVersion() uint64 {
	if w.Version != 0 {
		return w.Version
	}
	return w.Object.Hash()
}

// HintWrite replaces or drops one hint.
type HintWrite struct {
	Partition uint32
	Bucket    hashring.BucketID
	Key       []byte
	Target    hashring.SID
	Gen       uint64
	Object    *version.Object // nil drops the hint
}

// CountersWrite replaces a partition's counters.
type CountersWrite struct {
	Partition uint32
	Counters  Counters
}

// Counters are the small facts about a partition. They are saved in the batch of the write that changes them.
type Counters struct {
	// ScrubbedMS is the cluster time at which its last scrub began, in Unix milliseconds; 0: never.
	ScrubbedMS int64
	// Hints holds the partition's lines of the hint index, one per target (E3).
	Hints []antientropy.HintLine
	// CopiedTo is the position (AppendPosition) up to which this store has been sent the records, while it is being
	// filled (E19). Otherwise it is empty.
	CopiedTo string
}

// Equal reports whether both hold the same.
func (c *Counters) Equal(o *Counters) bool {
	return c.ScrubbedMS == o.ScrubbedMS && slices.Equal(c.Hints, o.Hints) && c.CopiedTo == o.CopiedTo
}

// CompareKeys orders keys as a listing in the given direction does.
func CompareKeys(a, b []byte, reverse bool) int {
	if reverse {
		return bytes.Compare(b, a)
	}
	return bytes.Compare(a, b)
}
