package kernel

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
)

// Origin says who waits for a request, and what the request holds until it is answered. It travels with the request
// by value, from op to op.
type Origin struct {
	// MaybeApplied is set if an earlier forward may have applied the write, which rules out not_applied.
	MaybeApplied bool
	// ClaimUpToMS, for an increment, is how far to claim if it needs another claim (E14b).
	ClaimUpToMS int64

	// One of these four says where the reply goes.
	req   *step.Request     // to a local client, which sent this
	from  hashring.SID      // to a store that has forwarded the request
	round Round             // to the local clients that share a read
	done  func(*step.Reply) // to a component of this shard

	waiter   any           // with req
	id       uint64        // with from
	began    time.Duration // 0: the pacer ignores this request's latency
	reserved reservation   // a local read's share of the memory budget
	queued   queuedWrite   // a write's place among those of its key
}

// Round is one read that is made on behalf of several local clients.
type Round interface {
	Clients() int          // how many wait for it
	Number() uint64        // counts the rounds of its key
	StartedAs(read Reader) // tells it which op carries it out
	Answered(r *step.Reply)
}

// Reader is a read in progress.
type Reader interface {
	// TimeoutReply returns the read's reply if its deadline were now.
	TimeoutReply() *step.Reply
}

// FromClient returns the origin of a request from one of this node's ports.
func FromClient(r *step.Request) Origin { return Origin{req: r, waiter: r.Waiter} }

// FromPeer returns the origin of a request that another store has forwarded.
func FromPeer(m *step.Forward) Origin { return Origin{from: m.From, id: m.ID} }

// FromRound returns the origin of a shared read.
func FromRound(r Round) Origin { return Origin{round: r} }

// FromShard returns the origin of a request that the shard makes itself. done receives the reply.
func FromShard(done func(*step.Reply)) Origin { return Origin{done: done} }

// Measure makes the request's latency, from now on, count towards the pace of background work.
func (to *Origin) Measure(now time.Duration) { to.began = now }

// IsPeer reports whether another store has forwarded the request.
func (to *Origin) IsPeer() bool { return !to.from.IsZero() }

// IsShard reports whether the shard has made the request itself.
func (to *Origin) IsShard() bool { return to.done != nil }

// Request returns the request as a local client sent it, or nil for other origins.
func (to *Origin) Request() *step.Request { return to.req }

// Round returns the shared read that the request stands for, or nil.
func (to *Origin) Round() Round { return to.round }

// Clients returns how many clients wait for the request.
func (to *Origin) Clients() int {
	if to.round != nil {
		return to.round.Clients()
	}
	return 1
}

// StartedAs records the op that carries out a read.
func (to *Origin) StartedAs(read Reader) {
	if to.round != nil {
		to.round.StartedAs(read)
	}
}
