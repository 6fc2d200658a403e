package node

import (
	"context"
	"time"

	"github.com/quoratedb/quorate/hashring"
)

const (
	// handOverTimeout allows for one Raft commit, one round among the partitions' stores, and a Raft
	// election. Partitions not handed over by then fail over as after a crash.
	handOverTimeout = 4 * time.Second
	// handOverPoll is the interval between checks of the ring.
	handOverPoll = 10 * time.Millisecond
)

// handOver waits until this node's strong partitions have active primaries elsewhere, so that a planned
// stop does not cost a failure timeout. The shards must already be draining.
func (n *Node) handOver(ctx context.Context) {
	waiting := ledBy(n.ring.Load(), n.self, n.alive)
	if len(waiting) == 0 {
		return
	}
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, n.roundTrip().Stretch(handOverTimeout, 28))
	defer cancel()
	voters := n.membership.Voters(ctx)
	poll := time.NewTicker(handOverPoll)
	defer poll.Stop()
	left := waiting
	for len(left) > 0 {
		if !canElect(voters, n.self, n.alive) {
			n.log.Warn("stopping while primary of strong partitions: the Raft group has no majority to appoint another primary",
				"partitions", len(left), "of", len(waiting))
			return
		}
		select {
		case <-ctx.Done():
			n.log.Warn("stopping while still primary of strong partitions; they will fail over after a timeout",
				"partitions", len(left), "of", len(waiting))
			return
		case <-poll.C:
		}
		left = notTakenOver(n.ring.Load(), left, n.self)
	}
	n.log.Info("handed over all strong partitions", "partitions", len(waiting), "took_ms", time.Since(began).Milliseconds())
}

// ledBy returns the partitions that have sid as primary and another live member.
func ledBy(r *hashring.Ring, sid hashring.SID, alive func(hashring.SID) bool) (out []uint32) {
	if r == nil {
		return nil
	}
	for p := range uint32(len(r.Partitions)) {
		if r.StrongPrimary(p) != sid {
			continue
		}
		for _, other := range r.StrongMembers(p) {
			if other != sid && alive(other) {
				out = append(out, p)
				break
			}
		}
	}
	return out
}

// notTakenOver returns the partitions that have no other active primary yet.
func notTakenOver(r *hashring.Ring, partitions []uint32, self hashring.SID) (left []uint32) {
	for _, p := range partitions {
		if c := r.Strong(p); c != nil && (r.StrongPrimary(p) == self || !c.Activated) {
			left = append(left, p)
		}
	}
	return left
}

// canElect reports whether the live voters can elect a Raft leader, which is needed to appoint new
// primaries. If the voters are unknown it assumes they can.
func canElect(voters []hashring.SID, self hashring.SID, alive func(hashring.SID) bool) bool {
	up := 0
	for _, v := range voters {
		if v == self || alive(v) {
			up++
		}
	}
	return len(voters) == 0 || up >= hashring.Majority(len(voters))
}
