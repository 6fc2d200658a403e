package strongdriver

import (
	"fmt"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/strong"
)

// CurrentStats sums up the replicas of the shard.
func (c *Driver) CurrentStats() step.StrongStats {
	s := c.Stats().Strong
	s.InFlight = c.running
	s.Lags = map[hashring.SID]step.StrongLag{}
	for _, sp := range c.partitions { // order-free: sums
		s.Waiting += len(sp.ops)
		if sp.replica == nil {
			continue
		}
		st := sp.replica.Status()
		s.Rounds += sp.replica.Rounds()
		s.Expired += sp.replica.Expired()
		s.Bytes += sp.replica.Counts().Bytes()
		addReplica(&s, &st)
		if sp.replica.Config().Primary == c.Self() {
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

func (sp *partition) String() string {
	what := "no local replica"
	switch {
	case sp.broken:
		what = "the local replica is damaged"
	case sp.replica != nil:
		what = sp.replica.String()
	}
	return fmt.Sprintf("partition %d: %d requests waiting, %s", sp.id, len(sp.ops), what)
}

// Log describes the log of partition p. It returns false if the store has none.
func (c *Driver) Log(p uint32) (step.StrongLog, bool) {
	sp := c.partitions[p]
	if sp == nil || sp.replica == nil {
		return step.StrongLog{}, sp != nil && sp.broken
	}
	status := sp.replica.Status()
	return step.StrongLog{Last: status.Last, Commit: status.Commit, LogIntact: !status.Suspect}, true
}

// Commits calls tell with the commit index of each local replica, in the order of their partitions.
func (c *Driver) Commits(tell func(p uint32, commit uint64)) {
	for _, id := range c.ids {
		if sp := c.partitions[id]; sp.replica != nil {
			tell(id, sp.replica.Commit())
		}
	}
}

// Picture describes each partition that has a local replica or waiting requests, for debugging.
func (c *Driver) Picture() []string {
	return c.describe(func(sp *partition) bool { return sp.replica != nil || sp.broken || len(sp.ops) > 0 })
}

// Pending describes the unfinished requests and writes, for debugging a cluster that should be idle.
func (c *Driver) Pending() []string {
	out := c.describe(func(sp *partition) bool { return len(sp.ops) > 0 })
	if c.queue != (waitQueue{}) {
		out = append(out, fmt.Sprintf("%d clients of strong buckets wait with %d bytes", c.queue.count, c.queue.bytes))
	}
	if c.running+len(c.peeks)+len(c.unsynced) > 0 || !c.staged.Empty() {
		out = append(out, fmt.Sprintf("%d requests at replicas, %d peeks, %d partitions not synced, strong rows staged: %v",
			c.running, len(c.peeks), len(c.unsynced), !c.staged.Empty()))
	}
	return out
}

func (c *Driver) describe(wanted func(*partition) bool) (out []string) {
	for _, id := range c.ids {
		if sp := c.partitions[id]; wanted(sp) {
			out = append(out, sp.String())
		}
	}
	return out
}
