package stripes

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/node/loop"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// MaxKey is the longest key of a striped counter, in bytes.
const MaxKey = protocol.MaxKey - len(protocol.StripePrefix) - 1

// width is how many stripes one request asks at a time in one room. At a distance it asks them all.
const width = 16

// Counters serves one node's requests for striped counters. It is safe for concurrent use.
type Counters struct {
	// Shards hands a request to its shard and waits for the reply, which is never nil.
	Shards func(context.Context, *step.Request) *step.Reply
	// Ring returns the node's newest ring, or nil.
	Ring func() *hashring.Ring
	// RoundTrip returns the distance to the farthest peer. It may be nil.
	RoundTrip func() distance.RoundTrip

	mu     sync.Mutex
	leases map[leaseKey]lease
}

// Do serves any request and waits for its reply.
func (c *Counters) Do(ctx context.Context, req *step.Request) *step.Reply {
	switch {
	case forges(req):
		return refusal(protocol.InvalidArgument,
			`keys that begin with the bytes FF FF and "stripe" are reserved for the stripes of counters`)
	case Spread(req):
		return c.increment(ctx, req)
	}
	rep := c.Shards(ctx, req)
	if Unfinished(req, rep) {
		return c.Finish(ctx, req, rep)
	}
	return rep
}

// Spread reports whether a client's request is for a stripe. It must then go to Do, not to a shard.
func Spread(req *step.Request) bool { return req.Stripes != 0 || forges(req) }

// forges reports whether a client's request would store something under a stripe's key. Reads and deletes
// may name such a key: a restore may have brought it.
func forges(req *step.Request) bool {
	return req.Op.Writes() && req.Op != protocol.OpDelete && step.IsStripe(req.Key) && req.Restore == nil
}

// Unfinished reports whether a shard's reply has met a striped counter. It must then go to Finish, not to
// the client.
func Unfinished(req *step.Request, rep *step.Reply) bool {
	switch req.Op {
	case protocol.OpGet:
		return rep.Code == protocol.OK && !req.Backup && rowOf(req, rep).Stripes() != 0
	case protocol.OpList:
		striped := func(r step.ListRow) bool { return r.Stripes() != 0 }
		return req.List.Values && rep.List != nil && slices.ContainsFunc(rep.List.Rows, striped)
	case protocol.OpDelete: // a context or a condition tells nothing about the stripes, so the refusal stands
		unconditional := !req.HasContext && req.If.IsZero()
		return unconditional && (rep.Code == protocol.Conflict || deletedHead(rep))
	}
	return false
}

// deletedHead reports whether a delete in an eventual bucket has found that an earlier one removed the head.
// That one may have stopped there. In a strong bucket its retry is refused again, because of its id.
func deletedHead(rep *step.Reply) bool {
	state := rep.Object.Counter()
	return rep.Code == protocol.OK && state != nil && state.Stripes != 0
}

// Finish returns the client's reply, given a shard's reply that is Unfinished.
func (c *Counters) Finish(ctx context.Context, req *step.Request, rep *step.Reply) *step.Reply {
	switch req.Op {
	case protocol.OpDelete:
		return c.delete(ctx, req)
	case protocol.OpList:
		return c.sumRows(ctx, req, rep)
	}
	return c.read(ctx, req, rep)
}

// call is a client's request in progress.
type call struct {
	*Counters
	ctx      context.Context
	req      *step.Request
	deadline time.Time
	ageMS    int // of the oldest cached stripe in a sum
}

func (c *Counters) roundTrip() distance.RoundTrip {
	if c.RoundTrip == nil {
		return 0
	}
	return c.RoundTrip()
}

func (c *Counters) begin(ctx context.Context, req *step.Request) *call {
	loop.StepAside(ctx) // it waits for several shards at once
	timeout := req.Timeout
	if timeout == 0 {
		timeout = step.DeadlineAt(c.roundTrip())
	}
	return &call{Counters: c, ctx: ctx, req: req, deadline: time.Now().Add(timeout)}
}

// ask sends the client's request for another key, with the time that is left. change may be nil.
func (c *call) ask(key []byte, change func(*step.Request)) *step.Reply {
	r := *c.req
	r.Key = key
	r.Stripes = 0
	r.OwnerOnly = false
	if r.HasAfter { // the token says nothing about this key, but such a read must not come from the cache (H3)
		r.After = version.Context{Bucket: r.After.Bucket, KeyHash: protocol.Hash(r.Bucket, key)}
	}
	r.Timeout = max(time.Until(c.deadline), time.Millisecond)
	if change != nil {
		change(&r)
	}
	ctx, cancel := context.WithTimeout(c.ctx, r.Timeout+protocol.DefaultDeadline) // a shard that has stopped never answers
	defer cancel()
	return c.Shards(ctx, &r)
}

// askAll asks the first n stripes and returns their replies, or else one that failed.
func (c *call) askAll(n uint8, change func(r *step.Request, stripe uint8)) (all []*step.Reply, failed *step.Reply) {
	all = make([]*step.Reply, n)
	var wg sync.WaitGroup
	atOnce := uint8(width)
	if c.roundTrip() > 0 {
		atOnce = step.MaxStripes
	}
	for first := range min(n, atOnce) {
		wg.Go(func() {
			for i := first; i < n; i += atOnce {
				all[i] = c.ask(step.StripeKey(c.req.Key, i), func(r *step.Request) { change(r, i) })
			}
		})
	}
	wg.Wait()
	if i := slices.IndexFunc(all, func(r *step.Reply) bool { return !r.Answered() }); i >= 0 {
		return nil, all[i]
	}
	return all, nil
}

// rowOf returns what a read has found.
func rowOf(req *step.Request, rep *step.Reply) step.ListRow {
	row := step.ListRow{Key: req.Key, Object: rep.Object}
	if rep.Strong != nil {
		row.Strong = rep.Strong.Value
	}
	return row
}

// refusal returns the reply to a write that has changed nothing.
func refusal(code protocol.Code, detail string) *step.Reply {
	return &step.Reply{Code: code, Outcome: protocol.NotApplied, Detail: detail}
}

// failure returns the reply for a request of which one step has failed.
func failure(failed *step.Reply, outcome protocol.Outcome) *step.Reply {
	r := &step.Reply{
		Code:        failed.Code,
		Outcome:     outcome,
		Detail:      failed.Detail,
		Receipt:     failed.Receipt,
		Failed:      failed.Failed,
		RetryAfter:  failed.RetryAfter,
		RingVersion: failed.RingVersion,
		Epoch:       failed.Epoch,
		Partition:   failed.Partition,
		ServedBy:    failed.ServedBy,
	}
	switch {
	case outcome == protocol.Unknown && failed.Outcome != protocol.Unknown:
		r.Code = protocol.ReplicaFailure
	case outcome == protocol.NotApplied && (failed.Outcome == protocol.Unknown || failed.Code == protocol.ReadQuorumTimeout):
		r.Code = protocol.QuorumUnavailable
	}
	return r
}
