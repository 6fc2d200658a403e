package peer

import "time"

// roundTrips holds a connection's two latest round trips.
type roundTrips struct {
	latest, before time.Duration
	measured       bool
}

func (r *roundTrips) add(trip time.Duration) {
	r.before = r.latest
	if !r.measured {
		r.before = trip
	}
	r.latest = trip
	r.measured = true
}

// present returns the shorter of the two, so that one ping which waited in a queue does not count as distance.
func (r *roundTrips) present() time.Duration { return min(r.latest, r.before) }

// LongestRoundTrip returns the longest round trip to a connected peer, as the last pings have measured it. A
// change shows within about five seconds. It returns false if there is no such peer.
func (t *Transport) LongestRoundTrip() (longest time.Duration, measured bool) {
	for _, p := range *t.peers.Load() {
		p.small.mu.Lock()
		c := p.small.best()
		p.small.mu.Unlock()
		if c == nil {
			continue
		}
		c.clock.mu.Lock()
		trips := c.clock.trips
		c.clock.mu.Unlock()
		longest = max(longest, trips.present())
		measured = measured || trips.measured
	}
	return longest, measured
}
