package admin

import (
	"fmt"
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/protocol"
)

// partitionState is one of the classes that protocol.PartitionHealth counts.
type partitionState uint8

const (
	partitionOK partitionState = iota
	partitionDegraded
	partitionBelowQuorum
	partitionLost
)

// Lags reports whether a member of strong partition p may lack committed entries (E18).
type Lags func(p uint32, member hashring.SID) bool

// IgnoreLag is the Lags of a caller that only asks who is reachable.
func IgnoreLag(uint32, hashring.SID) bool { return false }

// Health classifies the partitions of a ring, which may be nil. serves reports whether a store answers as an owner.
func Health(ring *hashring.Ring, serves func(hashring.SID) bool, lags Lags) protocol.PartitionHealth {
	if ring == nil {
		return protocol.PartitionHealth{}
	}
	health := protocol.PartitionHealth{Total: len(ring.Partitions)}
	for p := range uint32(len(ring.Partitions)) {
		switch partitionStateOf(ring, p, serves, lags) {
		case partitionOK:
			health.OK++
		case partitionDegraded:
			health.Degraded++
		case partitionBelowQuorum:
			health.BelowQuorum++
		case partitionLost:
			health.Lost++
		}
	}
	return health
}

func partitionStateOf(ring *hashring.Ring, p uint32, serves func(hashring.SID) bool, lags Lags) partitionState {
	owners := len(ring.Partitions[p].Replicas)
	serving := countWhere(ring.Filled(p, owners), serves)
	read, write := ring.Quorum(p, owners)
	memberLags := slices.ContainsFunc(ring.StrongMembers(p), func(sid hashring.SID) bool { return lags(p, sid) })
	switch {
	case serving == 0:
		return partitionLost
	case serving == owners && !memberLags:
		return partitionOK
	case serving >= max(read, write):
		return partitionDegraded
	}
	return partitionBelowQuorum
}

// maxInactive limits the inactive partitions that are listed. Their total follows from the active ones.
const maxInactive = 64

// StrongHealthOf summarises the strong partitions, or returns nil if there are none. serves reports whether a store
// answers as a member, and name returns the name of its node.
func StrongHealthOf(ring *hashring.Ring, serves func(hashring.SID) bool, lags Lags, name func(hashring.SID) string) *protocol.StrongHealth {
	if ring == nil {
		return nil
	}
	health := &protocol.StrongHealth{Inactive: []protocol.InactivePartition{}}
	for p := range ring.Partitions {
		partition := &ring.Partitions[p]
		if partition.Strong == nil {
			continue
		}
		health.Partitions++
		why := whyInactive(ring, uint32(p), serves, lags)
		if why == "" {
			health.Active++
			continue
		}
		if len(health.Inactive) == maxInactive {
			continue
		}
		inactive := protocol.InactivePartition{ID: p, Epoch: partition.Strong.Epoch, Why: why}
		if !partition.Primary.IsZero() {
			inactive.Primary = new(name(partition.Primary))
		}
		health.Inactive = append(health.Inactive, inactive)
	}
	if health.Partitions == 0 {
		return nil
	}
	return health
}

// whyInactive returns why a partition's strong buckets are not served, or "" if they are.
func whyInactive(ring *hashring.Ring, p uint32, serves func(hashring.SID) bool, lags Lags) string {
	partition := &ring.Partitions[p]
	for _, set := range partition.Strong.Sets {
		serving := countWhere(set, serves)
		need := hashring.Majority(len(set))
		if serving < need {
			return fmt.Sprintf("%d of its %d members are reachable; it needs %d", serving, len(set), need)
		}
	}
	switch {
	case partition.Primary.IsZero():
		return "it has no primary yet"
	case !serves(partition.Primary):
		return "its primary is not reachable; a new one will be chosen"
	case !partition.Strong.Activated:
		return "its primary is taking over"
	}
	for _, set := range partition.Strong.Sets {
		// If all members serve and most seem to lag, they have more likely all been paused for a moment.
		oneIsAway := countWhere(set, serves) < len(set)
		current := countWhere(set, func(sid hashring.SID) bool { return serves(sid) && !lags(p, sid) })
		if need := hashring.Majority(len(set)); oneIsAway && current < need {
			return fmt.Sprintf("%d of its %d members are reachable and have caught up; it needs %d", current, len(set), need)
		}
	}
	return ""
}

// PossibleLossOf returns the losses that the ring records, or nil if there are none.
func PossibleLossOf(ring *hashring.Ring) *protocol.PossibleLoss {
	if ring == nil {
		return nil
	}
	loss := &protocol.PossibleLoss{Eventual: []int{}, Strong: []int{}}
	for p := range ring.Partitions {
		partition := &ring.Partitions[p]
		if partition.Loss != 0 {
			loss.Eventual = append(loss.Eventual, p)
		}
		if partition.Strong != nil && partition.Strong.PossibleLoss {
			loss.Strong = append(loss.Strong, p)
		}
	}
	if len(loss.Eventual) == 0 && len(loss.Strong) == 0 {
		return nil
	}
	return loss
}

func countWhere(stores []hashring.SID, meets func(hashring.SID) bool) int {
	count := 0
	for _, sid := range stores {
		if meets(sid) {
			count++
		}
	}
	return count
}
