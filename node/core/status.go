package core

import (
	"fmt"
	"strings"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
)

// Stats returns the shard's statistics. It is cheap enough to call once a second.
func (c *Core) Stats() step.Stats {
	s := c.stats
	s.Purge, s.Strong = c.purge.currentStats(), c.strong.currentStats()
	s.Ops, s.OverlayBytes, s.Parked, s.Loads = c.inFlight(), c.overlay.bytes, len(c.parked), len(c.loads)
	s.Repair, s.Hot = c.repair.currentStats(), c.hot.stats
	s.HintsByTarget = map[hashring.SID]uint64{}
	for _, id := range sortedKeys(c.parts) {
		n := &c.parts[id].counters
		s.Keys += n.Keys
		s.Tombstones += n.Tombstones
		s.Bytes += n.Bytes
		s.Expiring += n.Expiring
	}
	s.Keys += s.Strong.Keys
	for _, id := range c.hintIndex.Partitions() {
		lines := c.hintIndex.Lines(id)
		s.Owed = append(s.Owed, step.PartitionHints{Partition: id, Lines: lines})
		for i := range lines {
			addHints(&s, &lines[i])
		}
	}
	return s
}

// Behind counts the shard's partitions in which this store may lack acknowledged writes, in either mode (E18).
// now is in Now.Mono. known is false if the shard cannot tell, because it does not serve yet or was just paused.
func (c *Core) Behind(now time.Duration) (partitions int, known bool) {
	if c.ring == nil || !c.confirmed || c.lag.pausedUntil(now) {
		return 0, false
	}
	for p := uint32(c.cfg.Shard); int(p) < len(c.ring.Partitions); p += uint32(c.cfg.Shards) {
		if c.eventualBehind(p) || c.strong.isBehind(p, now) {
			partitions++
		}
	}
	return partitions, true
}

// eventualBehind reports whether this store has yet to compare p, or to fetch hints of it.
func (c *Core) eventualBehind(p uint32) bool { return c.lag.isBehind(p) || c.handoff.owed[p] > 0 }

// RepairStatus returns the state of the shard's exchanges. It is too slow for the hot path.
func (c *Core) RepairStatus() step.RepairStatus { return c.repair.status() }

// PurgeStatus returns the state of the shard's purge rounds. It is too slow for the hot path.
func (c *Core) PurgeStatus() step.PurgeStatus { return c.purge.status() }

// CompareNow requests a new, thorough exchange with every other full owner of a partition (-1: of all the
// shard's partitions) and returns the number requested. It is for operators; routine exchanges run without
// it.
func (c *Core) CompareNow(partition int) (pairs int) {
	if c.ring == nil || !c.ring.HasRing() || !c.confirmed {
		return 0
	}
	for p := range c.ring.Partitions {
		if partition >= 0 && p != partition || p%c.cfg.Shards != c.cfg.Shard {
			continue
		}
		full := c.ring.Full(uint32(p), len(c.ring.Partitions[p].Replicas))
		if !isIn(full, c.cfg.Self) {
			continue
		}
		for _, s := range full {
			if s != c.cfg.Self {
				pairs += len(c.repair.wantExchange(uint32(p), s))
			}
		}
	}
	return pairs
}

// StrongLog describes the log of partition p. It returns false if the store has none.
func (c *Core) StrongLog(p uint32) (step.StrongLog, bool) {
	sp := c.strong.partitions[p]
	if sp == nil || sp.r == nil {
		return step.StrongLog{}, sp != nil && sp.broken
	}
	st := sp.r.Status()
	return step.StrongLog{Last: st.Last, Commit: st.Commit, Full: !st.Suspect}, true
}

// StrongCommits calls tell with each strong partition's commit index as this store knows it. The batches
// reveal it only later.
func (c *Core) StrongCommits(tell func(p uint32, commit uint64)) {
	for _, id := range sortedKeys(c.strong.partitions) {
		if sp := c.strong.partitions[id]; sp.r != nil {
			tell(id, sp.r.Commit())
		}
	}
}

// StrongPicture returns one line of debugging output per strong partition in this shard.
func (c *Core) StrongPicture() (out []string) {
	for _, id := range sortedKeys(c.strong.partitions) {
		if sp := c.strong.partitions[id]; sp.r != nil || sp.broken || len(sp.ops) > 0 {
			out = append(out, sp.String())
		}
	}
	return out
}

// Pending describes the shard's unfinished work, for debugging a cluster that should be idle.
func (c *Core) Pending() string {
	kinds := map[string]int{}
	for _, id := range sortedKeys(c.ops) {
		kinds[opKind(c.ops[id])]++
	}
	var out []string
	for _, kind := range sortedKeys(kinds) {
		out = append(out, fmt.Sprintf("%d %s", kinds[kind], kind))
	}
	for _, id := range sortedKeys(c.parts) {
		for _, h := range c.hintIndex.Lines(id) {
			out = append(out, fmt.Sprintf("partition %d: %d hints and mark %d for %s (reachable %v)", id, h.Hints, h.Dirty, h.Target.Short(), c.reachable(h.Target)))
		}
	}
	for _, id := range sortedKeys(c.strong.partitions) {
		if sp := c.strong.partitions[id]; len(sp.ops) > 0 {
			out = append(out, sp.String())
		}
	}
	out = append(out, fmt.Sprintf("%d loads, %d parked, %d bytes staged, %d batches behind, %d suspected",
		len(c.loads), len(c.parked), c.overlay.bytes, c.lastSeq-c.durable, len(c.suspects)))
	return strings.Join(out, ", ")
}

func opKind(o op) string {
	switch o.(type) {
	case *strongOp:
		return "requests to strong buckets"
	case *putOp:
		return "writes"
	case *sharedPut:
		return "shared writes"
	case *readRound:
		return "shared reads"
	case *getOp:
		return "reads"
	case *forwardOp:
		return "forwards"
	case *turn:
		return "queued reads"
	case *listOp:
		return "listings"
	case *inspectOp:
		return "inspections"
	case *pullOp:
		return "hint pulls"
	case *hintWalk:
		return "hint walks"
	case *pushOp:
		return "hint pushes"
	}
	return "others"
}

func addHints(s *step.Stats, l *antientropy.HintLine) {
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
