package step

import (
	"time"

	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/protocol"
)

// The waits in this file only decide when to give up or to try elsewhere, so they follow this node's own
// measurement (G1). Each names the round trips that healthy stores may need.

// defaultDeadlineTrips fits the longest request, an increment of a stripe with an id at a node that owns
// nothing: two forwarded writes of the counter's key, and between them a claim and the increment itself.
const DefaultDeadlineTrips = 16

// DeadlineAt returns the timeout of a request that names none, where nodes are that far apart.
func DeadlineAt(trip distance.RoundTrip) time.Duration {
	return trip.Stretch(protocol.DefaultDeadline, DefaultDeadlineTrips)
}

// carried returns the bytes of the values that a request carries to other nodes.
func (r *Request) Carried() int {
	if r.Restore != nil {
		return r.Restore.Values.Size()
	}
	return r.ValueBytes()
}
