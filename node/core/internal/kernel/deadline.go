package kernel

import (
	"time"

	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// The waits in this file only decide when to give up or to try elsewhere, so they follow this node's own
// measurement of the distance (G1). Each names the round trips that healthy stores may need.

const (
	MinParkedFor   = 2 * time.Second // how long a message or a request waits for a newer ring
	InspectTimeout = time.Second     // how long an inspection waits for a store
)

// Stretch returns a wait of at least d, in which the given number of round trips fit.
func (k *Kernel) Stretch(d time.Duration, trips int) time.Duration {
	return k.now.RoundTrip.Stretch(d, trips)
}

// DeadlineOf returns the time at which the client of a request that begins now stops waiting.
func (k *Kernel) DeadlineOf(r *step.Request) time.Duration {
	timeout := r.Timeout
	if timeout <= 0 {
		timeout = k.defaultTimeoutOf(r)
	}
	return k.now.Mono + min(timeout, protocol.MaxDeadline)
}

// InspectDeadlineOf returns the time at which an inspection shows the stores that have not answered as unreachable.
func (k *Kernel) InspectDeadlineOf(r *step.Request) time.Duration {
	return min(k.DeadlineOf(r), k.now.Mono+k.Stretch(InspectTimeout, 8))
}

// TimeLeft returns the Timeout for a request that starts again and keeps its deadline. It is never 0, which would
// select the default.
func (k *Kernel) TimeLeft(deadline time.Duration) time.Duration {
	return max(deadline-k.now.Mono, time.Millisecond)
}

// DefaultTimeout returns the timeout of a request that names none and carries no value.
func (k *Kernel) DefaultTimeout() time.Duration { return step.DeadlineAt(k.now.RoundTrip) }

// defaultTimeoutOf adds the time for a large value to travel to an owner, and from there to the others.
func (k *Kernel) defaultTimeoutOf(r *step.Request) time.Duration {
	if k.now.RoundTrip == 0 {
		return protocol.DefaultDeadline
	}
	return k.Stretch(protocol.DefaultDeadline, step.DefaultDeadlineTrips+2*distance.TripsToSend(r.Carried()))
}

// ParkedFor returns how long to wait for a newer ring, which takes a new connection to fetch.
func (k *Kernel) ParkedFor() time.Duration { return k.Stretch(MinParkedFor, 12) }

// Soonest returns the earlier of two times, where 0 means never.
func Soonest(a, b time.Duration) time.Duration {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}
