package eventual

import (
	"bytes"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum"
)

const (
	// ShareFor is the longest that a write's messages wait for the key's earlier writes.
	ShareFor = 5 * time.Millisecond
	// ShareFrom is the number of unanswered writes from which a key that is not hot here shares messages. Its
	// writes may be forwarded, or the burst may be too young for the sketch.
	ShareFrom = 4
)

// sharedPut replicates several writes of one key with one message per store (K1).
//
// Each write is minted and staged on arrival and keeps its own putOp, with its own quorum, deadline and
// answer. Only its first messages are held back. Then the newest write's object goes out in their place, and
// every ack is passed to the writes that asked for it. That object contains or replaces all the earlier
// ones, so a replica ends up as if their messages had arrived after it.
//
// Holding back the requests themselves would save more work. But a forwarded write must be minted at once or
// never (late.go).
type sharedPut struct {
	c      *Requests
	id     uint64
	newest *putOp // nil once the messages are sent
	writes int
	sendBy time.Duration
	asks   []sharedAsk // unanswered
}

// sharedAsk is one message, and the ids of the putOps that wait for its ack.
type sharedAsk struct {
	quorum.Ask
	ops []uint64
}

// share lets a write that was just staged join its key's held messages, or begin them if the key is busy.
func (c *Requests) share(o *putOp, waiting int) {
	if waiting == 0 {
		return
	}
	for _, s := range c.held {
		if s.canCarry(o) {
			o.shared = s
			o.wasShared = true
			s.writes++
			if !plant.Is(plant.SharedOmitsWrite) {
				s.newest = o
			}
			return
		}
	}
	if waiting >= ShareFrom || c.Hot.Relievable(o.req) != nil {
		o.shared = &sharedPut{c: c, newest: o, writes: 1, sendBy: c.Mono() + ShareFor}
		o.wasShared = true
		o.shared.id = c.Ops.Add(o.shared)
		c.held = append(c.held, o.shared)
	}
}

// canCarry reports whether o's object can stand for the writes so far. It cannot if the record was dropped
// in between.
func (s *sharedPut) canCarry(o *putOp) bool {
	n := s.newest
	return n.plan.hash == o.plan.hash && n.plan.bucket.ID == o.plan.bucket.ID && bytes.Equal(n.key, o.key) &&
		o.object.Context.Dominates(n.object.Context)
}

// hold takes over a putOp's message, unless the shared ones have already left.
func (s *sharedPut) hold(a quorum.Ask, op uint64) bool {
	if s == nil || s.newest == nil {
		return false
	}
	i := s.find(a)
	if i < 0 {
		i = len(s.asks)
		s.asks = append(s.asks, sharedAsk{Ask: a})
	}
	s.asks[i].ops = append(s.asks[i].ops, op)
	return true
}

func (s *sharedPut) find(a quorum.Ask) int {
	return slices.IndexFunc(s.asks, func(x sharedAsk) bool { return x.Ask == a })
}

// SendHeld sends the held messages whose key has no earlier write left to answer, or that have waited for
// ShareFor. It returns when the next ones are due, or 0.
func (c *Requests) SendHeld() (next time.Duration) {
	c.held = slices.DeleteFunc(c.held, func(s *sharedPut) bool {
		if c.Mono() < s.sendBy && c.KeyQueues.Waiting(s.newest.plan.hash) > s.writes {
			next = kernel.Soonest(next, s.sendBy)
			return false
		}
		s.send()
		return true
	})
	return next
}

// SendAllHeld must precede a change of the ring: a message carries the epoch at which it is sent, and that
// must be the one it was planned under.
func (c *Requests) SendAllHeld() {
	for _, s := range c.held {
		s.send()
	}
	c.held = nil
}

func (s *sharedPut) send() {
	for i := range s.asks {
		m := s.newest.message(s.asks[i].Ask, s.c.Mono())
		m.Head().ID = s.id
		s.c.SendAfter(s.c.StampBound(), m)
	}
	s.newest = nil
	s.c.SetTimer(s.c.Mono()+kernel.FinishFor, s.id, kernel.TimerAbandon)
	s.endIfAnswered()
}

func (s *sharedPut) OnMessage(message step.Message) {
	m, ok := message.(*step.WriteAck)
	if !ok {
		return
	}
	i := s.find(quorum.Ask{To: m.From, Target: m.Target})
	if i < 0 {
		return
	}
	ops := s.asks[i].ops
	s.asks = slices.Delete(s.asks, i, i+1)
	s.endIfAnswered()
	for _, id := range ops {
		if o := s.c.Ops.Get(id); o != nil { // a write that was planned again has another id
			o.OnMessage(m)
		}
	}
}

func (s *sharedPut) endIfAnswered() {
	if len(s.asks) == 0 {
		s.c.Ops.Remove(s.id)
	}
}

func (s *sharedPut) OnTimer(kernel.TimerKind) { s.c.Ops.Remove(s.id) }

// The writes hear of syncs and lost connections themselves.
func (s *sharedPut) Activity() string { return "shared writes" }

func (s *sharedPut) OnDurable()          {}
func (s *sharedPut) OnDown(hashring.SID) {}
