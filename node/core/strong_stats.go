package core

import (
	"fmt"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/strong"
)

// currentStats sums up the replicas of the shard.
func (c *strongDriver) currentStats() step.StrongStats {
	s := c.stats.Strong
	s.InFlight, s.Lags = c.running, map[hashring.SID]step.StrongLag{}
	for _, sp := range c.partitions { // order-free: sums
		s.Waiting += len(sp.ops)
		if sp.r == nil {
			continue
		}
		st := sp.r.Status()
		s.Rounds += sp.r.Rounds()
		s.Expired += sp.r.Expired()
		addReplica(&s, &st)
		if sp.r.Config().Primary == c.cfg.Self {
			s.Led++
		}
	}
	return s
}

func addReplica(s *step.StrongStats, st *strong.Status) {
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
