package node

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/admin"
	"github.com/quoratedb/quorate/node/core"
)

// Health checks that ask more than plain /readyz: can this node reach a quorum, and has it caught up?

const (
	// quorumGrace is how long a node may be without a quorum before health checks fail. It covers a reconnect.
	quorumGrace = 3 * time.Second
	// quorumEvery is the time between two looks at the connections.
	quorumEvery = 500 * time.Millisecond
)

// reaches reports whether this node has a connection to a store. The transport pings idle connections and closes
// silent ones, so this needs neither traffic, gossip nor Raft, and it notices frozen peers.
func (n *Node) reaches(sid hashring.SID) bool {
	if sid == n.self {
		return true
	}
	connected, _ := n.peers.Reach(sid)
	return connected
}

// lacksQuorum returns why this node has no quorum at this moment, or "" if it has one.
//
// It has one if it reaches a quorum of the replicas of most partitions. To ask that for all partitions would take
// every node out of a load balancer when two of five fail. To count nodes would do so when one large zone fails.
func (n *Node) lacksQuorum() string {
	ring := n.ring.Load()
	if ring == nil || !ring.HasRing() {
		return "this node does not know the ring yet"
	}
	health := admin.Health(ring, n.reaches, admin.IgnoreLag)
	served := health.OK + health.Degraded
	if served >= hashring.Majority(health.Total) {
		return ""
	}
	return fmt.Sprintf("this node reaches no majority of the replicas of %d of the %d partitions", health.Total-served, health.Total)
}

// watchQuorum records when this node last had a quorum.
func (n *Node) watchQuorum(ctx context.Context) {
	tick := time.NewTicker(quorumEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			if n.lacksQuorum() == "" {
				n.quorumAt.Store(new(time.Now()))
			}
		case <-ctx.Done():
			return
		}
	}
}

// NoQuorum returns why this node has had no quorum for quorumGrace, or "" if it has had one. It is the rule of
// both /readyz?quorum and PING.
func (b backend) NoQuorum() string {
	last := b.n.quorumAt.Load()
	if last != nil && time.Since(*last) < quorumGrace {
		return ""
	}
	return b.n.lacksQuorum()
}

// Behind counts the partitions in which this node's replica may lack acknowledged writes (E18).
func (b backend) Behind(ctx context.Context) int {
	partitions, _ := b.n.behind(ctx)
	return partitions
}

// behind returns that count, and lists in order the strong partitions among them. It asks the shards, because their
// published statistics date from before a pause. If a shard does not answer, all its partitions count.
func (n *Node) behind(ctx context.Context) (partitions int, lagging []uint32) {
	ring := n.ring.Load()
	if ring == nil {
		return 0, nil
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	for _, s := range n.router.shards {
		var behind int
		var strong []uint32
		known := false
		s.ask(ctx, func(c *core.Core) {
			now := n.now().Mono
			behind, known = c.Behind(now)
			strong = c.Lagging(now)
		})
		if !known {
			behind, strong = n.heldInShard(ring, s.id)
		}
		partitions += behind
		lagging = append(lagging, strong...)
	}
	slices.Sort(lagging)
	return partitions, lagging
}

// heldInShard counts the partitions that this node owns in a shard, and lists the strong ones of which it is a member.
func (n *Node) heldInShard(ring *hashring.Ring, shard int) (owned int, strong []uint32) {
	for p := uint32(shard); int(p) < len(ring.Partitions); p += uint32(len(n.router.shards)) {
		if _, owns := ring.Role(p, n.self); owns {
			owned++
		}
		if slices.Contains(ring.StrongMembers(p), n.self) {
			strong = append(strong, p)
		}
	}
	return owned, strong
}

// answers reports whether a store is alive and connected. /v1/cluster also probes each node, which a scrape must
// not wait for.
func (n *Node) answers(sid hashring.SID) bool { return backend{n}.Alive(sid) && n.reaches(sid) }
