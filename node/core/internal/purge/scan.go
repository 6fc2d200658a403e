package purge

import (
	"slices"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
)

// maxGatheredBytes bounds the keys that a scan holds, if they are long.
const maxGatheredBytes = 1 << 20

// visitor is what a scan reads the index for.
type visitor interface {
	// limit returns the last rank to visit in a lane, or 0 for none.
	limit(lane step.PurgeLane) uint64
	// visit handles some entries of one lane, and then calls next. It tells the scan which of them stay.
	visit(entries []step.PurgeEntry, next func())
	// finish is called once, when the scan has ended or was stopped.
	finish(err error)
}

// scan visits the beginning of each lane of a partition's purge index.
type scan struct {
	c         *Purger
	partition *partition
	visitor   visitor
	gather    int    // entries to read before they are visited; 0: those of one slice
	turn      uint64 // chooses the first lane, so that scans which end early pass none over for ever
	// raises is set if the scan moves the heads past the entries that do not stay. A partition has one such scan at most.
	raises  bool
	stopped bool // set by the visitor, to end the scan at its next step

	lanes  []step.PurgeLane // the first is being read
	upto   uint64           // its limit
	lowest uint64           // the least rank that stays in it

	gathered      []step.PurgeEntry // read from it, and not visited yet
	gatheredBytes int               // of their keys
}

func (s *scan) begin() {
	if !s.partition.lanesKnown {
		s.findLanes(step.PurgeLane{})
		return
	}
	if s.raises {
		s.partition.PurgeHeads.BeginRead()
	}
	lanes := s.partition.PurgeHeads.Lanes()
	first := s.turn % uint64(max(len(lanes), 1))
	s.lanes = slices.Concat(lanes[first:], lanes[:first])
	s.c.WhenAllDurable(s.beginLane) // loads see only durable rows
}

// findLanes reads the first entry of each lane. This is needed once after a start.
func (s *scan) findLanes(from step.PurgeLane) {
	s.load(step.PurgeIndexQuery{From: step.PurgePos{PurgeLane: from}}, 1, func(l *step.Loaded) {
		if len(l.Purge) == 0 {
			s.partition.lanesKnown = true
			s.begin()
			return
		}
		first := l.Purge[0]
		s.partition.PurgeHeads.Note(first.PurgePos)
		next := first.PurgeLane
		next.Actor++
		if next.Actor == 0 {
			next.Bucket++
		}
		s.findLanes(next)
	})
}

// beginLane starts on the next lane that may have something to visit.
func (s *scan) beginLane() {
	for ; len(s.lanes) > 0 && !s.stopped; s.lanes = s.lanes[1:] {
		lane := s.lanes[0]
		s.upto = s.visitor.limit(lane)
		s.lowest = step.LastRank
		head, ok := s.partition.PurgeHeads.Head(lane)
		if ok && head <= s.upto {
			s.read(step.PurgePos{PurgeLane: lane, Rank: head})
			return
		}
	}
	s.end(nil)
}

// read reads one slice. An actor's lane is read beyond its limit, so that the lanes of dead actors are found empty and
// forgotten. A timed one is not: the markers of values that were overwritten before their time lie there.
func (s *scan) read(from step.PurgePos) {
	q := step.PurgeIndexQuery{From: from, UptoRank: step.LastRank}
	if from.Timed() {
		q.UptoRank = s.upto
	}
	s.load(q, s.sliceRows(), func(l *step.Loaded) {
		entries, more := l.Purge, l.More
		rest := min(q.UptoRank, step.LastRank-1) + 1 // the least rank of the entries after these
		beyond := slices.IndexFunc(entries, func(e step.PurgeEntry) bool { return e.Rank > s.upto })
		switch {
		case beyond >= 0:
			rest = entries[beyond].Rank
			entries = entries[:beyond]
			more = false
		case more:
			last := entries[len(entries)-1]
			rest = last.Rank
			from.Rank = last.Rank
			from.Key = append(slices.Clip(last.Key), 0)
		}
		if enough := s.add(entries); more && !enough {
			s.read(from)
			return
		}
		entries = s.gathered
		s.gathered = nil
		s.gatheredBytes = 0
		s.visitor.visit(entries, func() { s.advance(from, rest, more) })
	})
}

func (s *scan) sliceRows() int {
	rows := indexSlices * s.c.Config().PurgeRows
	if s.gather > 0 {
		return min(rows, s.gather)
	}
	return rows
}

// add gathers entries, and reports whether there are enough for a visit.
func (s *scan) add(entries []step.PurgeEntry) (enough bool) {
	s.gathered = append(s.gathered, entries...)
	for i := range entries {
		s.gatheredBytes += len(entries[i].Key)
	}
	return len(s.gathered) >= s.gather || s.gatheredBytes >= maxGatheredBytes
}

// stays records that a visited entry is still in the index.
func (s *scan) stays(e *step.PurgeEntry) { s.lowest = min(s.lowest, e.Rank) }

// advance goes on after a slice has been visited: at from if the lane has more, and otherwise with the next lane.
func (s *scan) advance(from step.PurgePos, rest uint64, more bool) {
	if s.raises {
		s.partition.PurgeHeads.Raise(from.PurgeLane, min(s.lowest, rest))
	}
	if more && !s.stopped {
		s.read(from)
		return
	}
	s.lanes = s.lanes[1:]
	s.beginLane()
}

func (s *scan) end(err error) {
	if s.raises {
		s.partition.PurgeHeads.EndRead()
	}
	s.visitor.finish(err)
}

// load reads a slice when the pacer allows it. An error ends the scan, and then is not called.
func (s *scan) load(q step.PurgeIndexQuery, rows int, then func(*step.Loaded)) {
	s.c.Pacer.Pay(antientropy.ClassPurge, step.LookupCost, func() {
		if s.c.LoadsFull() {
			s.end(kernel.ErrLoadsFull)
			return
		}
		s.c.Load(step.Load{Partition: s.partition.ID(), MaxRows: rows, Query: q}, func(l *step.Loaded) {
			size := 0
			for i := range l.Purge {
				size += step.ScanCost + len(l.Purge[i].Key)
			}
			s.c.Pacer.Charge(antientropy.ClassPurge, int64(size))
			if l.Err != nil {
				s.end(l.Err)
				return
			}
			then(l)
		})
	})
}

// dueNow is the limit of what a round that began now could drop.
func (c *Purger) dueNow(lane step.PurgeLane) uint64 {
	switch {
	case c.Ring().Deleted(lane.Bucket):
		return 0
	case lane.Timed():
		return uint64(max(c.Now().Cluster.EarliestMS, 0))
	}
	return step.LastRank
}
