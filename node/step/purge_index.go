package step

import (
	"bytes"
	"cmp"
	"math"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/quorum/version"
)

// The purge index has one entry for each record that is only tombstones or has a value with an expiry (E5b). It is
// divided into lanes, and ordered so that what a purge round allows to drop is the beginning of each lane.

// CounterKeptFor is how long a deleted counter outlasts its claims. Request ids that are older than
// that are not counted once a purge round has passed.
const CounterKeptFor = time.Minute

// LastRank is at or above every rank in a lane.
const LastRank = math.MaxUint64

// PurgeSlot is where a record stands in its bucket's part of the purge index. It is zero if the record has no entry.
type PurgeSlot struct {
	// Actor is that of the tombstone's dot. It is 0, which no actor is called, if the record waits for a time.
	Actor version.Actor
	// Rank is the counter of that dot, or the time in Unix milliseconds. It is at least 1.
	Rank uint64
}

// IsZero reports whether there is no entry.
func (s PurgeSlot) IsZero() bool { return s.Rank == 0 }

// PurgeSlotOf returns the slot of a record or of its summary, either of which may be nil.
func PurgeSlotOf(o *version.Object) PurgeSlot {
	if o == nil || len(o.Context) == 0 {
		return PurgeSlot{}
	}
	live := false
	var firstExpiry PurgeSlot
	for i := range o.Siblings {
		s := &o.Siblings[i]
		live = live || !s.Tombstone
		if s.Tombstone || s.ExpiryMS == 0 {
			continue
		}
		expiry := slotAt(s.ExpiryMS)
		if firstExpiry.IsZero() || expiry.Rank < firstExpiry.Rank {
			firstExpiry = expiry
		}
	}
	if live {
		return firstExpiry
	}
	if ms := keptUntilMS(o); ms > 0 {
		return slotAt(ms)
	}
	dot := o.Context[0] // a join leaves no sibling if each side has dropped the other's
	if len(o.Siblings) > 0 {
		dot = o.Siblings[0].Dot
	}
	return PurgeSlot{Actor: dot.Actor, Rank: dot.Counter}
}

func slotAt(ms int64) PurgeSlot { return PurgeSlot{Rank: uint64(max(ms, 1))} }

// keptUntilMS returns the time before which no round may drop a deleted key, because retries must still find it
// (E14b, E16b), or 0.
func keptUntilMS(o *version.Object) (ms int64) {
	if !plant.Is(plant.PurgeForgetsRetries) {
		ms = o.RetryUntilMS()
	}
	if counter := o.Counter(); counter != nil {
		claimedMS := max(counter.Claims[0].UpToMS, o.MaxHLC().MS())
		ms = max(ms, claimedMS+CounterKeptFor.Milliseconds())
	}
	return ms
}

// PurgeLane names the entries of one bucket whose slots have the same Actor.
type PurgeLane struct {
	Bucket hashring.BucketID
	Actor  version.Actor
}

// Timed reports whether the lane's ranks are times.
func (l PurgeLane) Timed() bool { return l.Actor == 0 }

// Compare orders lanes as the index does.
func (l PurgeLane) Compare(o PurgeLane) int {
	return cmp.Or(cmp.Compare(l.Bucket, o.Bucket), cmp.Compare(l.Actor, o.Actor))
}

// PurgePos is a position in a partition's purge index.
type PurgePos struct {
	PurgeLane
	Rank uint64
	Key  []byte
}

// Pos returns the position of the entry of a key whose record has this slot.
func (s PurgeSlot) Pos(b hashring.BucketID, key []byte) PurgePos {
	return PurgePos{PurgeLane: PurgeLane{Bucket: b, Actor: s.Actor}, Rank: s.Rank, Key: key}
}

// Slot undoes PurgeSlot.Pos.
func (p PurgePos) Slot() PurgeSlot { return PurgeSlot{Actor: p.Actor, Rank: p.Rank} }

// Compare orders positions as the index does.
func (p PurgePos) Compare(o PurgePos) int {
	return cmp.Or(p.PurgeLane.Compare(o.PurgeLane), cmp.Compare(p.Rank, o.Rank), bytes.Compare(p.Key, o.Key))
}

// PurgeEntry is one row of the purge index.
type PurgeEntry struct {
	PurgePos
	Context version.Vector // the record's; nil if the row is damaged
}

// StaleEntry removes an entry that has outlived its record.
type StaleEntry struct {
	Partition uint32
	PurgePos
}

// PurgeIndexQuery reads entries of the purge index, in order, into Loaded.Purge. MaxBytes does not apply.
type PurgeIndexQuery struct {
	From PurgePos // inclusive
	// UptoRank is the last rank to read in the lane of From. With 0, the query goes on through all later lanes.
	UptoRank uint64
}

func (PurgeIndexQuery) isQuery() {}

// Selects reports whether a position is within the query's bounds.
func (q PurgeIndexQuery) Selects(p PurgePos) bool {
	beforeEnd := q.UptoRank == 0 || p.PurgeLane == q.From.PurgeLane && p.Rank <= q.UptoRank
	return beforeEnd && p.Compare(q.From) >= 0
}
