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

// forwardAfter returns how long an owner has to answer a forwarded write before the next one is tried.
func (k *kernel) forwardAfter(r *Request) time.Duration {
	if r.identified() { // it may wait for a running claim and then for its own, and two owners would spoil each other's
		return k.now.RoundTrip.Stretch(forwardAfter, 10)
	}
	return k.now.RoundTrip.Stretch(forwardAfter, 6) // its own round trip, lateAfter, and one to a fallback
}

// scanTimeout returns how long an owner has to answer a listing. TCP needs several round trips for a large
// reply on a connection that was idle.
func (k *kernel) scanTimeout() time.Duration { return k.now.RoundTrip.Stretch(scanTimeout, 7) }

// strongResendAfter returns how long a primary has to answer a forward, which may wait for a running
// confirmation round and then for its own.
func (k *kernel) strongResendAfter() time.Duration {
	return k.now.RoundTrip.Stretch(strongResendAfter, 6)
}

// strongMargin returns by how much a forward's deadline precedes the request's, given the time that is left.
// The forward's way there and the way back of the primary's own timeout reply must both fit.
func (k *kernel) strongMargin(left time.Duration) time.Duration {
	return min(left/8, k.now.RoundTrip.Stretch(strongMargin, 2))
}
