package core

import (
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/quorum/strong"
)

// A quorum read runs on the client's node, in the partition's shard. It sends peeks to the members,
// including the local replica, as ordinary strong messages, and matches the replies by id.

// peeker receives the replies to a peek.
type peeker interface {
	peeked(c *Core, from hashring.SID, m *strong.Message)
}

// newPeek registers p under an id that this store has never used, even before a restart.
func (c *Core) newPeek(p peeker) uint64 {
	s := &c.strong
	s.lastPeek++
	s.peeks[s.lastPeek] = p
	return s.lastPeek
}

func (c *Core) strongPeeked(from hashring.SID, m *strong.Message) {
	if p := c.strong.peeks[m.ID]; p != nil {
		p.peeked(c, from, m)
	}
}

// ask starts a quorum read under the current configuration.
func (o *strongOp) ask(c *Core) {
	o.enlist(c)
	cfg, _ := strong.ConfigOf(&c.ring.Partitions[o.sp.id])
	read := strong.Read{Bucket: o.bucket, Key: o.req.Key, Deadline: o.deadline}
	o.q = strong.NewQuorumRead(cfg, read, c.cfg.Strong, func() uint64 {
		c.forgetPeeks(o)
		o.peek = c.newPeek(o)
		return o.peek
	})
	o.stepRead(c)
}

// askAnew restarts the read after a configuration change.
func (o *strongOp) askAnew(c *Core) {
	c.forgetPeeks(o)
	o.ask(c)
}

func (c *Core) forgetPeeks(o *strongOp) {
	delete(c.strong.peeks, o.peek)
	o.peek = 0
}

func (o *strongOp) peeked(c *Core, from hashring.SID, m *strong.Message) {
	if o.q != nil {
		o.q.Receive(from, m)
		o.stepRead(c)
	}
}

// stepRead advances the quorum read.
func (o *strongOp) stepRead(c *Core) {
	out := o.q.Step(c.now.Mono)
	switch {
	case out.WantRing != 0:
		c.forgetPeeks(o)
		o.q = nil
		c.want(c.ring.Version+1, hashring.SID{})
		o.wait(c)
		return
	case out.Reply != nil && out.Reply.Code == strong.Redirect:
		c.forgetPeeks(o)
		o.q, o.level = nil, LevelLeader
		o.try(c)
		return
	case out.Reply != nil:
		c.forgetPeeks(o)
		o.q = nil
		o.end(c, o.outcome(out.Reply))
		return
	}
	c.strongSend(o.sp.id, out.Sends)
	if o.q != nil && out.Wake != 0 && (o.wake <= c.now.Mono || out.Wake < o.wake) {
		o.wake = out.Wake
		c.timers.add(out.Wake, o.id, timerHedge)
	}
}
