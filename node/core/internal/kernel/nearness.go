package kernel

import (
	"cmp"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
)

// Nearness orders stores by their distance from this one: first those of its own zone, then the others, and each group by
// round trip (Z1). The zone comes first because traffic between zones costs money even where it takes no time.
//
// Like Peers, it decides whom to ask first, and never which answers count.
type Nearness struct {
	k     *Kernel
	trips step.Distances
	ranks map[hashring.SID]time.Duration // of the stores that are not near; lower is nearer
}

// otherZone is added to the rank of a store in another zone. It exceeds every round trip.
const otherZone = 2 * distance.Limit

// SetDistances replaces the measured round trips.
func (c Control) SetDistances(trips step.Distances) {
	c.k.Near.trips = trips
	c.k.Near.rank()
}

// rank must follow every change of the ring or of the round trips.
func (n *Nearness) rank() {
	n.ranks = nil
	ring := n.k.ring
	if ring == nil || !ring.HasZones() && len(n.trips) == 0 || plant.Is(plant.AllEquallyNear) {
		return
	}
	n.ranks = map[hashring.SID]time.Duration{}
	ownZone := ring.ZoneOf(n.k.cfg.Self)
	for i := range ring.Stores {
		store := &ring.Stores[i]
		rank := n.RoundTrip(store.SID)
		if store.Zone != ownZone {
			rank += otherZone
		}
		if rank > 0 && store.State != hashring.StoreRetired {
			n.ranks[store.SID] = rank
		}
	}
}

// AllNear reports whether every store is near, so that no order matters.
func (n *Nearness) AllNear() bool { return len(n.ranks) == 0 }

// IsNear reports whether a store is in the same zone and the same room as this one.
func (n *Nearness) IsNear(s hashring.SID) bool { return n.ranks[s] == 0 }

// RoundTrip returns the coarse time to a store and back. It is 0 in one room, and without a connection.
func (n *Nearness) RoundTrip(s hashring.SID) time.Duration { return time.Duration(n.trips[s]) }

// Sort puts the nearest stores first. Equally near ones keep their order, by which the caller spreads its load.
func (n *Nearness) Sort(stores []hashring.SID) {
	if !n.AllNear() {
		slices.SortStableFunc(stores, func(a, b hashring.SID) int { return cmp.Compare(n.ranks[a], n.ranks[b]) })
	}
}

// Sorted is Sort for a list that must not be modified. The result may be that list.
func (n *Nearness) Sorted(stores []hashring.SID) []hashring.SID {
	if n.AllNear() {
		return stores
	}
	stores = slices.Clone(stores)
	n.Sort(stores)
	return stores
}
