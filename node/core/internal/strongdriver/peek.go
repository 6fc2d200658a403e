package strongdriver

import (
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// A quorum read runs on the client's node, in the partition's shard. It sends peeks to the members,
// including the local replica, as ordinary strong messages, and matches the replies by id.

// peeker receives the replies to a peek.
type peeker interface {
	peeked(from hashring.SID, m *strong.Message)
}

// newPeek registers p under an id that this store has never used, even before a restart.
func (c *Driver) newPeek(p peeker) uint64 {
	c.lastPeek++
	c.peeks[c.lastPeek] = p
	return c.lastPeek
}

func (c *Driver) onPeekReply(from hashring.SID, m *strong.Message) {
	if p := c.peeks[m.ID]; p != nil {
		p.peeked(from, m)
	}
}

// ask starts a quorum read under the current configuration.
func (o *clientOp) ask() {
	o.register()
	cfg, _ := strong.ConfigOf(&o.c.Ring().Partitions[o.sp.id])
	read := strong.Read{Bucket: o.bucket, Key: o.req.Key, Deadline: o.deadline}
	o.quorumRead = strong.NewQuorumRead(cfg, read, o.c.Config().Strong, func() uint64 {
		o.c.forgetPeeks(o)
		o.peek = o.c.newPeek(o)
		return o.peek
	})
	o.stepRead()
}

// restartRead restarts the read after a configuration change.
func (o *clientOp) restartRead() {
	o.c.forgetPeeks(o)
	o.ask()
}

func (c *Driver) forgetPeeks(o *clientOp) {
	delete(c.peeks, o.peek)
	o.peek = 0
}

func (o *clientOp) peeked(from hashring.SID, m *strong.Message) {
	if o.quorumRead != nil {
		o.quorumRead.Receive(from, m)
		o.stepRead()
	}
}

// stepRead advances the quorum read.
func (o *clientOp) stepRead() {
	out := o.quorumRead.Step(o.c.Mono())
	switch {
	case out.WantRing != 0:
		o.c.forgetPeeks(o)
		o.quorumRead = nil
		o.c.WantNewerRing(hashring.SID{})
		o.wait()
		return
	case out.Reply != nil && (out.Reply.Code == strong.Redirect || o.mayBeOverdue(out.Reply)):
		o.c.forgetPeeks(o)
		o.quorumRead = nil
		o.level = protocol.LevelLeader
		o.try()
		return
	case out.Reply != nil:
		o.c.forgetPeeks(o)
		o.quorumRead = nil
		o.end(o.outcome(out.Reply))
		return
	}
	o.c.sendAll(o.sp.id, out.Sends)
	needsTimer := o.wake <= o.c.Mono() || out.Wake < o.wake // the last one has fired, or comes too late
	if o.quorumRead != nil && out.Wake != 0 && needsTimer {
		o.wake = out.Wake
		o.c.SetTimer(out.Wake, o.id, kernel.TimerHedge)
	}
}
