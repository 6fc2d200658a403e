package peer

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
)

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

// RoundTrips returns the round trip to each connected peer that the pings have measured. A change shows within about five
// seconds.
func (t *Transport) RoundTrips() map[hashring.SID]time.Duration {
	all := map[hashring.SID]time.Duration{}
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
		if trips.measured {
			all[p.sid] = trips.present()
		}
	}
	return all
}
