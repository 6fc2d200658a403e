package step

import (
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/progress"
)

// Stats holds a shard's gauges and its counters since the process started.
type Stats struct {
	Reads, Writes, Refused, Forwards uint64
	Hedges, Suspicions, ReadRepairs  uint64
	ReadsWaited                      uint64 // reads that waited for the memory budget
	Replans                          uint64 // requests planned again with a newer ring
	LWWDropped                       uint64 // concurrent siblings lost to last-write-wins
	HintsKept, HintsDelivered        uint64
	HintsRefused                     uint64 // over the budget
	Filled                           uint64 // fills completed with this store as the source (E13)
	Guarded                          uint64 // incoming objects with purged siblings (E6)
	SkewRefused                      uint64 // writes with a stamp too far ahead of the wall clock (E9)
	HintsDropped                     uint64 // evicted by budget or age, once the other owners had them
	HintsMoved                       uint64 // pushed to the current owners because their target left
	MarksMade, MarksCleared          uint64 // dirty marks (E3)
	ParkedDropped                    uint64
	Corrupt                          uint64 // reads of a record that failed its checksum
	Tasks                            progress.Reports
	Purge                            PurgeStats
	Strong                           StrongStats
	Hot                              HotStats
	Ops, OverlayBytes, Parked, Loads int // gauges
	Repair                           RepairStats
	Keys, Tombstones, Bytes          uint64 // gauges, over this shard's partitions
	Expiring                         uint64
	Hints, HintBytes                 uint64
	HintsByTarget                    map[hashring.SID]uint64
	Marks                            uint64           // gauge
	OldestHintMS                     int64            // wall clock; 0: there is none
	Owed                             []PartitionHints // hints and marks by partition; shared, read only
}

// PartitionHints are a partition's hint lines.
type PartitionHints struct {
	Partition uint32
	Lines     []antientropy.HintLine
}

// StrongStats holds the gauges of strong partitions and their counters since the process started.
type StrongStats struct {
	EpochChanges uint64        // summed over partitions
	Rounds       uint64        // confirmation rounds completed by local primaries
	Commits      uint64        // writes committed and answered by local primaries
	CommitTime   time.Duration // their total time from arrival to answer
	Expired      uint64        // expiries appended by local primaries
	Refused      uint64        // eventual messages about strong buckets (S15)
	NoRoom       uint64        // messages dropped or truncated for lack of capacity
	Broken       uint64        // damaged partitions and reads
	Scrubs       uint64        // completed partition scrubs
	Conflicts    uint64        // sums that did not match the values or the primary's sum
	Rebuilds     uint64        // partitions fetched again as a result

	// Gauges.
	Partitions int    // partitions that this store holds
	Led        int    // those whose primary it is in the ring state
	Active     int    // those that it leads with a committed barrier
	InFlight   int    // requests submitted to local replicas
	Waiting    int    // requests that wait for a primary or another store
	Installing int    // snapshots being installed
	Diverged   int    // partitions with wrong values that are being fetched again
	LogBytes   uint64 // of all logs
	Keys       uint64 // live keys
	Bytes      uint64 // of those keys and their values
	// Lags holds each other store's lag behind the local primaries.
	Lags map[hashring.SID]StrongLag
}

// StrongLag is how far a store is behind the primaries of one shard.
type StrongLag struct {
	Partitions int    // partitions that it follows
	Entries    uint64 // total unacked entries
	Snapshots  int    // partitions in which it needs a snapshot
}

// PurgeStats counts this shard's rounds and walks since the process started.
type PurgeStats struct {
	Begun, Committed   uint64
	Aborted            [antientropy.WhyCount]uint64
	Dropped, Converted uint64 // keys removed; expired keys turned into tombstones
	// Gauges: running rounds, and partitions led here whose round cannot start, by reason.
	Running int
	Blocked [antientropy.WhyCount]int
}

// Add adds another shard's statistics.
func (s *PurgeStats) Add(o *PurgeStats) {
	s.Begun += o.Begun
	s.Committed += o.Committed
	s.Dropped += o.Dropped
	s.Converted += o.Converted
	s.Running += o.Running
	for why := range s.Aborted {
		s.Aborted[why] += o.Aborted[why]
		s.Blocked[why] += o.Blocked[why]
	}
}

// Waits returns the number of partitions whose round cannot start.
func (s *PurgeStats) Waits() (n int) {
	for _, count := range s.Blocked {
		n += count
	}
	return n
}

// RepairStats holds repair counters since the process started, and the current backlog.
type RepairStats struct {
	Led, Served     uint64 // exchanges started here; exchange requests answered
	Results         [antientropy.ReasonCount]uint64
	Equal, Complete uint64 // among the finished exchanges
	Differed        uint64 // keys found to differ
	Sent, Received  uint64 // objects, in exchanges led here
	Merged          uint64 // rows merged here, led or served
	Replayed        uint64 // keys from the histories of other owners that were compared here (E24)
	ReadBytes       uint64 // leaf rows and records read for exchanges
	OutBytes        uint64 // size of exchange messages
	InBytes         uint64

	TreeChecks       uint64 // trees checked against their leaf rows
	Drift            uint64 // leaves that failed that check
	Mismatched       uint64 // misplaced leaf rows
	ReadErrors       uint64 // slices that could not be read
	Scrubs           uint64 // partitions scrubbed
	Scrubbed         uint64 // records and leaf rows scrubbed
	Damaged          uint64 // records that failed their checksum or did not match their leaf row
	Repaired         uint64 // damaged records repaired
	RepairedShort    uint64 // repaired from less than a read quorum, because other copies were damaged too
	RepairsPostponed uint64 // repairs postponed because too few owners answered
	Unrepairable     uint64 // attempts to repair a record that no other store has
	Recounted        uint64 // partitions whose counters the scrub corrected

	// Gauges.
	DebtKeys     uint64                        // estimated keys that differ and are not repaired yet
	Behind       time.Duration                 // the largest lag of any partition
	Partitions   int                           // partitions that are compared with other stores
	Lagging      int                           // those that differ, or have not been compared since the start
	Dirty        int                           // pairs for which a thorough exchange is wanted
	Running      int                           // exchanges led
	UnknownTrees int                           // trees whose tallies could not be read yet
	ScrubPass    time.Duration                 // how long a pass of the scrub takes at the pace that it gets; 0: not known yet
	Quarantined  int                           // records known to be damaged
	Lost         []LostRecord                  // those that cannot be repaired
	Rate         int64                         // bytes per second allowed for background work
	P99          time.Duration                 // client latency in the last second
	ClientsBusy  bool                          // background work that can wait should yield to them
	Granted      [antientropy.ClassCount]int64 // bytes, by antientropy.Class
}

// LostRecord locates a record of which no full owner has an intact copy. No exchange of its partition can
// complete, so fills and moves wait for an operator.
type LostRecord struct {
	Partition uint32
	Bucket    hashring.BucketID
}

// Add adds another shard's statistics.
func (s *RepairStats) Add(o *RepairStats) {
	for i, n := range o.Results {
		s.Results[i] += n
	}
	for i, n := range o.Granted {
		s.Granted[i] += n
	}
	for to, n := range map[*uint64]uint64{ // order-free: sums
		&s.Led:              o.Led,
		&s.Served:           o.Served,
		&s.Equal:            o.Equal,
		&s.Complete:         o.Complete,
		&s.Differed:         o.Differed,
		&s.Sent:             o.Sent,
		&s.Received:         o.Received,
		&s.Replayed:         o.Replayed,
		&s.Merged:           o.Merged,
		&s.ReadBytes:        o.ReadBytes,
		&s.OutBytes:         o.OutBytes,
		&s.InBytes:          o.InBytes,
		&s.TreeChecks:       o.TreeChecks,
		&s.Drift:            o.Drift,
		&s.Mismatched:       o.Mismatched,
		&s.ReadErrors:       o.ReadErrors,
		&s.Scrubs:           o.Scrubs,
		&s.Scrubbed:         o.Scrubbed,
		&s.Damaged:          o.Damaged,
		&s.Repaired:         o.Repaired,
		&s.RepairsPostponed: o.RepairsPostponed,
		&s.RepairedShort:    o.RepairedShort,
		&s.Unrepairable:     o.Unrepairable,
		&s.Recounted:        o.Recounted,
		&s.DebtKeys:         o.DebtKeys,
	} {
		*to += n
	}
	s.Lost = append(s.Lost, o.Lost...)
	s.Behind, s.P99 = max(s.Behind, o.Behind), max(s.P99, o.P99)
	s.ScrubPass = max(s.ScrubPass, o.ScrubPass)
	s.ClientsBusy = s.ClientsBusy || o.ClientsBusy
	s.Partitions += o.Partitions
	s.Lagging += o.Lagging
	s.Dirty += o.Dirty
	s.Running += o.Running
	s.UnknownTrees += o.UnknownTrees
	s.Quarantined += o.Quarantined
	s.Rate += o.Rate
}
