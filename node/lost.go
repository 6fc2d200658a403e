package node

import (
	"fmt"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/limitlog"
)

// lostNote describes the damaged records that no replica can repair, or returns "" if there are none.
func (n *Node) lostNote(ring *hashring.Ring) string {
	count, example := 0, ""
	for _, s := range n.router.shards {
		stats := s.stats.Load()
		if stats == nil || ring == nil {
			continue
		}
		for _, r := range stats.Repair.Lost {
			if b, ok := ring.BucketByID(r.Bucket); ok {
				if count++; example == "" {
					example = fmt.Sprintf("bucket %s, partition %d", b.Name, r.Partition)
				}
			}
		}
	}
	if count == 0 {
		return ""
	}
	return fmt.Sprintf(`damaged records without an intact copy: %d (first in %s); moves and rebuilds of their partitions wait, see "A record has no intact copy" in docs/OPERATIONS.md`, count, example)
}

// watchLost logs a warning while such records exist.
func (n *Node) watchLost(log *limitlog.Logger) {
	if note := n.lostNote(n.ring.Load()); note != "" {
		log.Warn("lost", "damaged records cannot be repaired", "detail", note)
	}
}
