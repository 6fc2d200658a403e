package step

import (
	"time"

	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/protocol"
)

// DefaultDeadlineTrips fits the longest request, an increment of a stripe with an id at a node that owns
// nothing: two forwarded writes of the counter's key, and between them a claim and the increment itself.
const DefaultDeadlineTrips = 16

// DeadlineAt returns the timeout of a request that names none, where nodes are that far apart.
func DeadlineAt(trip distance.RoundTrip) time.Duration {
	return trip.Stretch(protocol.DefaultDeadline, DefaultDeadlineTrips)
}
