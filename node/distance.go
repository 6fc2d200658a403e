package node

import (
	"sync/atomic"

	"github.com/quoratedb/quorate/internal/distance"
)

// farthestPeer is the longest round trip to a connected peer, which timeouts follow (G1).
type farthestPeer struct {
	trip     atomic.Int64 // a distance.RoundTrip
	measured atomic.Bool  // some peer is connected and has been measured
}

// measureDistance takes over the transport's latest measurements.
func (n *Node) measureDistance() {
	trip, measured := n.peers.LongestRoundTrip()
	n.farthest.trip.Store(int64(distance.Of(trip)))
	n.farthest.measured.Store(measured)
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
