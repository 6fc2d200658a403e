package core

import (
	"time"

	"github.com/quoratedb/quorate/internal/distance"
)

// The waits in this file only decide when to give up or to try elsewhere, so they follow this node's own
// measurement (G1). Each names the round trips that healthy stores may need.

// defaultDeadlineTrips fits the longest request, an increment of a stripe with an id at a node that owns
// nothing: two forwarded writes of the counter's key, and between them a claim and the increment itself.
const defaultDeadlineTrips = 16

// DeadlineAt returns the timeout of a request that names none, where nodes are that far apart.
func DeadlineAt(trip distance.RoundTrip) time.Duration {
	return trip.Stretch(DefaultDeadline, defaultDeadlineTrips)
}

func (k *kernel) defaultDeadline() time.Duration { return DeadlineAt(k.now.RoundTrip) }

// defaultDeadlineOf adds the time for a large value to travel to an owner, and from there to the others.
func (k *kernel) defaultDeadlineOf(r *Request) time.Duration {
	if k.now.RoundTrip == 0 {
		return DefaultDeadline
	}
	return k.now.RoundTrip.Stretch(DefaultDeadline, defaultDeadlineTrips+2*distance.TripsToSend(r.carried()))
}

// lateAfter returns how long an owner has to answer before a spare or a fallback is asked, if so many
// bytes must travel to it or from it.
func (k *kernel) lateAfter(bytes int) time.Duration {
	return k.now.RoundTrip.Stretch(lateAfter, 3+distance.TripsToSend(bytes))
}

// parkedFor returns how long to wait for a newer ring, which takes a new connection to fetch.
func (k *kernel) parkedFor() time.Duration { return k.now.RoundTrip.Stretch(parkedFor, 12) }

// carried returns the bytes of the values that a request carries to other nodes.
func (r *Request) carried() int {
	if r.Restore != nil {
		return r.Restore.Values.Size()
	}
	return r.valueBytes()
}
