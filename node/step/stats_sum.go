package step

import "github.com/quoratedb/quorate/hashring"

// SumStats adds up the statistics of a node's shards. The sum leaves out the lists of hints owed and of hot keys.
func SumStats(shards []*Stats) Stats {
	sum := Stats{
		HintsByTarget: map[hashring.SID]uint64{},
		Strong:        StrongStats{Lags: map[hashring.SID]StrongLag{}},
	}
	for _, s := range shards {
		sum.add(s)
	}
	return sum
}

func (t *Stats) add(s *Stats) {
	t.Reads += s.Reads
	t.Writes += s.Writes
	t.Refused += s.Refused
	t.Forwards += s.Forwards
	t.Hedges += s.Hedges
	t.Suspicions += s.Suspicions
	t.Replans += s.Replans
	t.ReadsWaited += s.ReadsWaited
	t.ReadRepairs += s.ReadRepairs
	t.LWWDropped += s.LWWDropped
	t.Guarded += s.Guarded
	t.Filled += s.Filled
	t.SkewRefused += s.SkewRefused
	t.HintsKept += s.HintsKept
	t.HintsDelivered += s.HintsDelivered
	t.HintsRefused += s.HintsRefused
	t.HintsDropped += s.HintsDropped
	t.HintsMoved += s.HintsMoved
	t.MarksMade += s.MarksMade
	t.MarksCleared += s.MarksCleared
	t.Marks += s.Marks
	t.Expiring += s.Expiring
	t.Repair.Add(&s.Repair)
	t.Strong.add(&s.Strong)
	if s.OldestHintMS != 0 && (t.OldestHintMS == 0 || s.OldestHintMS < t.OldestHintMS) {
		t.OldestHintMS = s.OldestHintMS
	}
	t.ParkedDropped += s.ParkedDropped
	t.Corrupt += s.Corrupt
	t.Tasks.Add(&s.Tasks)
	t.Purge.Add(&s.Purge)
	t.Hot.add(&s.Hot)
	t.Ops += s.Ops
	t.OverlayBytes += s.OverlayBytes
	t.Parked += s.Parked
	t.Keys += s.Keys
	t.Tombstones += s.Tombstones
	t.Bytes += s.Bytes
	t.Hints += s.Hints
	t.HintBytes += s.HintBytes
	for target, hints := range s.HintsByTarget { // order-free: sums
		t.HintsByTarget[target] += hints
	}
}

// add adds one shard's statistics to t.
func (t *StrongStats) add(s *StrongStats) {
	t.EpochChanges += s.EpochChanges
	t.Rounds += s.Rounds
	t.Expired += s.Expired
	t.Commits += s.Commits
	t.CommitTime += s.CommitTime
	t.Refused += s.Refused
	t.NoRoom += s.NoRoom
	t.Broken += s.Broken
	t.Partitions += s.Partitions
	t.Led += s.Led
	t.Active += s.Active
	t.InFlight += s.InFlight
	t.Waiting += s.Waiting
	t.Installing += s.Installing
	t.Diverged += s.Diverged
	t.Scrubs += s.Scrubs
	t.Conflicts += s.Conflicts
	t.Rebuilds += s.Rebuilds
	t.LogBytes += s.LogBytes
	t.Bytes += s.Bytes
	t.Keys += s.Keys
	for sid, lag := range s.Lags { // order-free: sums
		sum := t.Lags[sid]
		sum.Add(lag)
		t.Lags[sid] = sum
	}
}

// Add adds the lag l to t.
func (t *StrongLag) Add(l StrongLag) {
	t.Partitions += l.Partitions
	t.Entries += l.Entries
	t.Snapshots += l.Snapshots
}

// add adds a shard's figures to the total, but not its lists.
func (t *HotStats) add(s *HotStats) {
	t.Heated += s.Heated
	t.Cooled += s.Cooled
	t.Partitions += s.Partitions
	t.Busiest = max(t.Busiest, s.Busiest)
	for by, n := range s.Relieved {
		t.Relieved[by] += n
	}
}
