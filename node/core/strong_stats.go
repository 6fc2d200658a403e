package core

import (
	"fmt"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/quorum/strong"
)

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
	// Lags holds each other store's lag behind the local primaries.
	Lags map[hashring.SID]StrongLag
}

// StrongLag is how far a store is behind the primaries of one shard.
type StrongLag struct {
	Partitions int    // partitions that it follows
	Entries    uint64 // total unacked entries
	Snapshots  int    // partitions in which it needs a snapshot
}

// currentStats sums up the replicas of the shard.
func (c *strongDriver) currentStats() StrongStats {
	s := c.stats.Strong
	s.InFlight, s.Lags = c.running, map[hashring.SID]StrongLag{}
	for _, sp := range c.partitions { // order-free: sums
		s.Waiting += len(sp.ops)
		if sp.r == nil {
			continue
		}
		st := sp.r.Status()
		s.Rounds += sp.r.Rounds()
		s.Expired += sp.r.Expired()
		s.add(&st)
		if sp.r.Config().Primary == c.cfg.Self {
			s.Led++
		}
	}
	return s
}

func (s *StrongStats) add(st *strong.Status) {
	s.Partitions++
	s.LogBytes += uint64(st.LogBytes)
	s.Keys += st.Keys
	s.Scrubs += st.Scrubs
	s.Conflicts += st.Conflicts
	s.Rebuilds += st.Rebuilds
	if st.Diverged {
		s.Diverged++
	}
	if st.Installing {
		s.Installing++
	}
	if st.Role == "active" {
		s.Active++
	}
	for _, l := range st.Lags {
		lag := s.Lags[l.Store]
		lag.Partitions++
		lag.Entries += l.Entries
		if l.Behind {
			lag.Snapshots++
		}
		s.Lags[l.Store] = lag
	}
}

func (sp *strongPart) String() string {
	what := "no local replica"
	switch {
	case sp.broken:
		what = "the local replica is damaged"
	case sp.r != nil:
		what = sp.r.String()
	}
	return fmt.Sprintf("partition %d: %d requests waiting, %s", sp.id, len(sp.ops), what)
}
