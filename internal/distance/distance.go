// Package distance fits timeouts and concurrency to the round trip between nodes (G1, G2).
//
// A timeout that is right in one room ends healthy work between continents, and one that is right there makes
// every failure in the room slow. So each timeout names the round trips that its work needs, and grows only
// when they take longer than its usual value.
//
// Nodes measure for themselves, and may disagree. A time that safety rests on must therefore never come from a
// RoundTrip: it is a constant that leaves room for Limit.
package distance

import (
	"math/bits"
	"time"
)

// Limit is the longest round trip between two nodes at which everything works with the default settings.
const Limit = 300 * time.Millisecond

// room is the longest round trip that counts as none.
const room = 10 * time.Millisecond

// RoundTrip is the time to the farthest peer and back, from 0 to Limit. The zero value means one room.
type RoundTrip time.Duration

// Of returns the RoundTrip for a measured time. It stops at Limit, so that a peer which is overloaded or stuck
// cannot stretch the timeouts without bound.
func Of(measured time.Duration) RoundTrip {
	if measured <= room {
		return 0
	}
	return RoundTrip(min(measured, Limit))
}

// Coarse rounds r down to a multiple of 10 ms, so that most jitter does not change which peer is the nearer one.
func (r RoundTrip) Coarse() RoundTrip { return r - r%RoundTrip(room) }

// None stands in for a measurement where there are no peers.
func None() RoundTrip { return 0 }

// Stretch returns the usual timeout, or the time of so many round trips if that is longer.
func (r RoundTrip) Stretch(usual time.Duration, trips int) time.Duration {
	return max(usual, time.Duration(r)*time.Duration(trips))
}

// firstWindow is what TCP sends before it waits for an answer, on a connection that is new or was idle.
const firstWindow = 14 << 10

// TripsToSend returns the round trips that a value of so many bytes may take longer than a small message. TCP
// doubles its window with each round trip, and a large value may first need a connection of its own.
func TripsToSend(bytes int) int {
	if bytes <= firstWindow {
		return 0
	}
	const toConnect = 3
	return toConnect + bits.Len(uint(bytes/firstWindow))
}

// Widen returns how many requests to keep in flight: usual in one room, most at Limit, and in proportion between.
// The time for a given number of requests then hardly depends on the distance.
func (r RoundTrip) Widen(usual, most int) int {
	return usual + int(int64(most-usual)*int64(r)/int64(Limit))
}
