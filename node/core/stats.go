package core

import (
	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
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

func (s *Stats) addHints(l *antientropy.HintLine) {
	s.Hints += l.Hints
	s.HintBytes += l.Bytes
	s.HintsByTarget[l.Target] += l.Hints
	if l.Dirty != 0 {
		s.Marks++
	}
	if l.Hints > 0 && (s.OldestHintMS == 0 || l.OldestMS < s.OldestHintMS) {
		s.OldestHintMS = l.OldestMS
	}
}
