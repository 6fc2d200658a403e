package stripes

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/loop"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
)

// An increment counts only if the head lists its stripe, and a delete removes the head. So a node writes
// the head from time to time, which gives it a lease, and acknowledges increments only within the lease.
// A delete removes the head, waits until all leases have ended, and then clears the stripes. An increment
// is thus either before that and deleted, or has written the head again.
//
// The incrementing and the deleting node must agree on these times, so they follow no measurement (G2). Where a
// write of the head takes longer than the lease, every increment writes it again after its stripe.
const (
	leaseFor  = 400 * time.Millisecond
	leaseOver = 500 * time.Millisecond // leaseFor on a clock that is 20 % slower
	// maxLeases limits the counters whose leases a node remembers. Forgetting one costs a write.
	maxLeases = 4096
)

// leaseKey includes the quorum, because the head must be as durable as the increments that rely on it.
type leaseKey struct {
	bucket  hashring.BucketID
	key     string
	stripes uint8
	w, pw   protocol.Count
	sloppy  protocol.Tri
}

// lease holds when the newest write of a head was sent, and when the newest successful one was.
type lease struct{ asked, granted time.Time }

func (c *Counters) increment(ctx context.Context, req *step.Request) *step.Reply {
	bucket, refused := c.check(req)
	if refused != nil {
		return refused
	}
	call := c.begin(ctx, req)
	key := leaseKey{bucket: bucket, key: string(req.Key), stripes: req.Stripes, w: req.W, pw: req.PW, sloppy: req.Sloppy}
	if failed := call.keepLease(key, true); failed != nil {
		return failure(failed, protocol.NotApplied)
	}
	rep := *call.ask(step.StripeKey(req.Key, stripeOf(req)), nil)
	if rep.Code != protocol.OK {
		return &rep
	}
	if failed := call.keepLease(key, false); failed != nil {
		return failure(failed, protocol.Unknown)
	}
	if !rep.Context.IsZero() { // the stripe's context does not fit the client's key
		rep.Context = version.Context{Bucket: uint64(bucket), KeyHash: protocol.Hash(req.Bucket, req.Key)}
	}
	return &rep
}

// check returns the id of the increment's bucket, or a refusal.
func (c *Counters) check(req *step.Request) (hashring.BucketID, *step.Reply) {
	ring := c.Ring()
	if ring == nil {
		return 0, refusal(protocol.Starting, "the node does not know the ring yet")
	}
	bucket, ok := ring.Bucket(req.Bucket)
	switch {
	case !ok:
		return 0, refusal(protocol.BucketNotFound, "there is no such bucket")
	case len(req.Key) > MaxKey:
		return 0, refusal(protocol.InvalidArgument, fmt.Sprintf("the key of a striped counter must be at most %d bytes", MaxKey))
	case req.TTL != 0 && req.TTL != step.Forever:
		return 0, refusal(protocol.InvalidArgument, "a striped counter cannot expire, so it takes no ttl")
	case !req.If.IsZero():
		return 0, refusal(protocol.InvalidArgument, "a striped counter has no single version, so it takes no condition")
	}
	return bucket.ID, nil
}

// stripeOf picks an increment's stripe. With an id it depends on nothing but the request, so that a retry
// reaches the same stripe through every node and at any time.
func stripeOf(req *step.Request) uint8 {
	if req.StrongID.IsZero() {
		return rand.N(req.Stripes)
	}
	return uint8(binary.BigEndian.Uint32(req.StrongID.Nonce[:]) % uint32(req.Stripes))
}

// keepLease writes the head unless the node has a lease, and returns the reply if that fails. With early,
// one of the callers renews a lease that is half over, so that the others need not wait.
func (c *call) keepLease(key leaseKey, early bool) (failed *step.Reply) {
	c.mu.Lock()
	now := time.Now()
	l := c.leases[key]
	valid := now.Sub(l.granted) < leaseFor
	renewalDue := early && now.Sub(l.asked) >= leaseFor/2
	if valid && !renewalDue {
		c.mu.Unlock()
		return nil
	}
	c.setLease(key, lease{asked: now, granted: l.granted})
	c.mu.Unlock()

	rep := c.ask(c.req.Key, func(r *step.Request) {
		r.Delta = 0
		r.Stripes = key.stripes
		r.StrongID = strong.RequestID{}
	})
	if rep.Code != protocol.OK {
		return rep
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	l = c.leases[key]
	if now.After(l.granted) {
		c.setLease(key, lease{asked: l.asked, granted: now})
	}
	return nil
}

func (c *Counters) setLease(key leaseKey, l lease) {
	if c.leases == nil || len(c.leases) >= maxLeases {
		c.leases = map[leaseKey]lease{}
	}
	c.leases[key] = l
}

// delete removes a striped counter. It clears the stripes before the head too, so that the retry of a delete
// that stopped halfway still finds them.
func (c *Counters) delete(ctx context.Context, req *step.Request) *step.Reply {
	loop.StepAside(ctx) // begin cannot find the fiber in a derived context
	call := c.begin(context.WithoutCancel(ctx), req)
	// Stopping before the last step would leave increments behind, so that step gets as much time again.
	last := *call
	last.deadline = call.deadline.Add(leaseOver + time.Until(call.deadline))
	head := call.ask(req.Key, func(r *step.Request) {
		*r = step.Request{Request: protocol.Request{Op: protocol.OpGet, Bucket: r.Bucket, Key: r.Key, Sloppy: r.Sloppy, Timeout: r.Timeout}}
	})
	if !head.Answered() {
		return failure(head, protocol.NotApplied)
	}
	listed := rowOf(req, head).Stripes()
	stripes := listed
	// Without a head the number is unknown. And a retry may find a new counter with more stripes, each of which
	// must know its id.
	if listed == 0 || !req.StrongID.IsZero() {
		stripes = step.MaxStripes
	}
	done := alreadyDeleted(head)
	if listed != 0 {
		done = call.deleteHead(listed, stripes)
		if done.Code != protocol.OK {
			return failure(done, protocol.Unknown)
		}
	}
	time.Sleep(leaseOver)
	if time.Now().After(last.deadline) { // the node was paused, and the stripes may hold a new counter
		return &step.Reply{
			Code:    protocol.WriteQuorumTimeout,
			Outcome: protocol.Unknown,
			Detail:  "the stripes had not been cleared by the deadline",
		}
	}
	if _, failed := last.askAll(stripes, asStep(3)); failed != nil {
		return failure(failed, protocol.Unknown)
	}
	return done
}

// deleteHead clears the first stripes and then removes the head, which lists some of them. It returns the reply of
// the head, or of a stripe that failed.
func (c *call) deleteHead(listed, stripes uint8) *step.Reply {
	if _, failed := c.askAll(stripes, asStep(1)); failed != nil {
		return failed
	}
	return c.ask(c.req.Key, func(r *step.Request) {
		asStep(2)(r, 0)
		r.ID = c.req.ID // in an eventual bucket, the head recognizes a retry before any step is taken
		r.Stripes = listed
	})
}

// alreadyDeleted returns the reply to a delete whose head another delete, or an earlier attempt, has removed. head is
// the read that found so.
func alreadyDeleted(head *step.Reply) *step.Reply {
	done := *head
	done.Code = protocol.OK
	done.Detail = ""
	done.Outcome = protocol.Applied
	done.Object = nil
	done.Strong = nil
	done.Context = version.Context{Bucket: head.Context.Bucket, KeyHash: head.Context.KeyHash}
	return &done
}

// asStep gives each write of a delete an id of its own, which is the same in a retry.
func asStep(number byte) func(*step.Request, uint8) {
	return func(r *step.Request, stripe uint8) {
		r.ID[0] ^= number
		if !r.StrongID.IsZero() {
			r.StrongID.Nonce[0] ^= number
			r.StrongID.Nonce[1] ^= stripe
		}
	}
}
