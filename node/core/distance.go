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

// lateAfter returns how long an owner has to answer before a spare or a fallback is asked.
func (k *kernel) lateAfter() time.Duration { return k.now.RoundTrip.Stretch(lateAfter, 3) }

// parkedFor returns how long to wait for a newer ring, which takes a new connection to fetch.
func (k *kernel) parkedFor() time.Duration { return k.now.RoundTrip.Stretch(parkedFor, 12) }
