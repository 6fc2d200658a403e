package node

import (
	"maps"
	"sync/atomic"

	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/node/step"
)

// farthestPeer is the longest round trip to a connected peer, which timeouts follow (G1).
type farthestPeer struct {
	trip     atomic.Int64 // a distance.RoundTrip
	measured atomic.Bool  // some peer is connected and has been measured

	told step.Distances // what the shards know; used only by measureDistance
}

// measureDistance takes over the transport's latest measurements.
func (n *Node) measureDistance() {
	trips := n.peers.RoundTrips()
	distances, longest := step.DistancesOf(trips)
	n.farthest.trip.Store(int64(longest))
	n.farthest.measured.Store(len(trips) > 0)
	if !maps.Equal(distances, n.farthest.told) {
		n.farthest.told = distances
		n.router.tell(distances)
	}
}

func (n *Node) roundTrip() distance.RoundTrip { return distance.RoundTrip(n.farthest.trip.Load()) }

// roundTripForCalls is roundTrip for control calls. A node makes those before it has any peer to measure, to
// join, and must then assume the worst. A silent address still fails soon, because its handshake times out.
func (n *Node) roundTripForCalls() distance.RoundTrip {
	if !n.farthest.measured.Load() {
		return distance.Of(distance.Limit)
	}
	return n.roundTrip()
}
