package eventual

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
)

// Why a forwarded write is never minted late.
//
// A forward can sit in a stalled connection while the write is resent to another owner (E16), acked, read
// and overwritten. Minting it then would undo the newer write, because a PUT without a context replaces
// what its coordinator holds. Two rules prevent this:
//
//  1. An owner mints only forwards that are provably recent. A forward echoes a reading of the owner's
//     monotonic clock, which must be no older than ForwardFor or two thirds of the remaining timeout.
//  2. A forwarder resends, acts as a fallback or answers its client only when every copy is answered,
//     declined, or older than ForwardOver.
//
// An echo is older than the forward that carries it, so a copy that passes rule 1 is minted before rule 2
// gives up on it. The two clock rates must agree within 20%; offsets do not matter. Without a recent echo
// the owner declines, and the retry carries the echo from that answer.
//
// An echo is a round trip old when it returns, so ForwardFor must exceed the longest one. Owner and forwarder
// must agree on both times, so they are constants and follow no measurement (G2).
//
// The alternative was to timestamp the forward and keep newer siblings. Any clock skew would then turn
// sequential writes into siblings.
const (
	ForwardFor  = distance.Limit + 150*time.Millisecond
	ForwardOver = ForwardFor * 4 / 3
)

// late reports whether the sender of forward m may have given up on it.
func (c *Requests) late(m *step.Forward) bool {
	limit := min(ForwardFor, m.Timeout*2/3)
	if plant.Is(plant.ForwardsInOneRoom) {
		limit = min(limit, distance.Limit*2/3)
	}
	age := c.Mono() - m.Echo.At
	recent := m.Echo.Boot == c.Config().Boot && age >= 0 && age <= limit
	return !recent && !plant.Is(plant.LateForward)
}

// forwardCopy is one copy of a forwarded write, sent to one owner.
type forwardCopy struct {
	to        hashring.SID
	sent      time.Duration
	echo      step.Echo // the echo it carried
	done      bool      // answered or declined
	lost      bool      // its connection was lost
	repeat    bool      // it was sent without its value (late_values.go)
	lateOnce  bool      // declined as late once before
	lateTwice bool      // declined as late twice in a row
}

// before reports whether an answer with echo e predates this copy, and so duplicates an earlier answer.
func (f *forwardCopy) before(e step.Echo) bool { return e.Boot == f.echo.Boot && e.At <= f.echo.At }

// over reports whether the copy can no longer be minted.
func (f *forwardCopy) over(now time.Duration) bool { return f.done || now >= f.sent+ForwardOver }
