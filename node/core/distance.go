package core

import (
	"time"

	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

func (k *kernel) defaultDeadline() time.Duration { return step.DeadlineAt(k.now.RoundTrip) }

// defaultDeadlineOf adds the time for a large value to travel to an owner, and from there to the others.
func (k *kernel) defaultDeadlineOf(r *step.Request) time.Duration {
	if k.now.RoundTrip == 0 {
		return protocol.DefaultDeadline
	}
	return k.now.RoundTrip.Stretch(protocol.DefaultDeadline, step.DefaultDeadlineTrips+2*distance.TripsToSend(r.Carried()))
}

// lateAfter returns how long an owner has to answer before a spare or a fallback is asked, if so many
// bytes must travel to it or from it.
func (k *kernel) lateAfter(bytes int) time.Duration {
	return k.now.RoundTrip.Stretch(lateAfter, 3+distance.TripsToSend(bytes))
}

// parkedFor returns how long to wait for a newer ring, which takes a new connection to fetch.
func (k *kernel) parkedFor() time.Duration { return k.now.RoundTrip.Stretch(parkedFor, 12) }
