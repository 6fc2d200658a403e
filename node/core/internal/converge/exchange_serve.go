package converge

import (
	"slices"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
)

// serving is a request being served for an exchange that another store leads.
type serving struct {
	pair  antientropy.Pair
	req   *antientropy.Message
	state *antientropy.Serving
	class antientropy.Class
	over  bool
}

// serveRequest handles a message from the leading end. It answers the repeat of a request in progress with MsgWorking.
func (c *repairer) serveRequest(pair antientropy.Pair, m *antientropy.Message, known, intact bool) {
	if !c.enabled {
		return
	}
	if m.Kind == antientropy.MsgEnd {
		c.dropServing(pair)
		c.sched.Served(pair)
		return
	}
	if m.Kind == antientropy.MsgStay {
		c.sched.Serves(c.Mono(), pair)
		return
	}
	for _, v := range c.serving {
		if v.pair == pair && v.req.Exchange == m.Exchange && v.req.Step == m.Step {
			c.sched.Serves(c.Mono(), pair)
			c.sendExchange(pair, v.state.Working())
			return
		}
	}
	view := c.exchangeView(pair)
	if plant.Is(plant.ExchangeOtherStage) {
		view.Epoch = m.Epoch
		view.Generation = m.Generation
	}
	switch {
	case !intact:
		view.Refuse = antientropy.ReasonGarbled
	case !known:
		view.Refuse = antientropy.ReasonEpoch
	case view.Refuse != antientropy.ReasonNone:
	case m.Kind == antientropy.MsgOpen && !m.Thorough && c.isPurging(pair.Partition):
		view.Refuse = antientropy.ReasonBusy
	case m.Kind == antientropy.MsgOpen:
		view.Refuse = c.admitExchange(pair)
	case !c.sched.Serves(c.Mono(), pair):
		view.Refuse = antientropy.ReasonStopped
	}
	c.dropServing(pair)
	v := &serving{pair: pair, req: m, class: antientropy.ClassExchange}
	if _, building := c.Ring().Building(pair.Partition, c.Self()); building {
		v.class = antientropy.ClassRefill
	}
	s, do := antientropy.Serve(view, m)
	v.state = s
	c.serving = append(c.serving, v)
	c.Stats().Repair.Served++
	c.driveServing(v, do)
}

// admitExchange decides whether a peer may lead. If both sides have started, this one may have to yield.
func (c *repairer) admitExchange(pair antientropy.Pair) antientropy.Reason {
	if c.mustWait(pair) {
		return antientropy.ReasonBusy
	}
	why, yield := c.sched.Admit(c.Mono(), pair)
	if yield {
		for _, l := range slices.Clone(c.leads) {
			if l.pair == pair {
				c.driveLead(l, l.exchange.Stop(antientropy.ReasonYielded))
			}
		}
	}
	return why
}

// exchangeView returns this store's current view of the partition.
func (c *repairer) exchangeView(pair antientropy.Pair) antientropy.View {
	v := antientropy.View{
		Epoch:      c.Ring().Partitions[pair.Partition].PlanEpoch(),
		Generation: c.Ring().Purge(pair.Partition).Generation,
		Tree:       c.Partition(pair.Partition).TreeOf(pair.N),
	}
	role, owns := c.OwnRole(pair.Partition, pair.N)
	peer, ok := c.Ring().Role(pair.Partition, pair.Peer)
	switch {
	case !owns || role == hashring.Out || !c.Confirmed():
		v.Refuse = antientropy.ReasonNotFull
	case !ok || peer != hashring.Filled || !c.Ring().Owns(pair.Partition, pair.N, pair.Peer):
		v.Refuse = antientropy.ReasonNotFull // a building store leads no exchange (E13)
	}
	return v
}

func (c *repairer) dropServing(pair antientropy.Pair) {
	c.serving = slices.DeleteFunc(c.serving, func(v *serving) bool {
		gone := v.pair == pair
		v.over = v.over || gone
		return gone
	})
}

func (c *repairer) driveServing(v *serving, do antientropy.Do) {
	if v.over {
		return
	}
	alive := func() bool { return !v.over }
	switch {
	case do.Load != nil:
		c.exchangeLoad(v.pair, v.class, do.Load, alive, func(in *antientropy.Loaded) {
			c.driveServing(v, v.state.Loaded(c.exchangeView(v.pair), in))
		})
	case do.Apply != nil:
		c.exchangeApply(v.pair, v.class, do.Apply, alive, func(why antientropy.Reason) { c.driveServing(v, v.state.Applied(why)) })
	case do.Send != nil:
		c.Pacer.Charge(v.class, shipCost(do.Send))
		c.sendServed(v, do.Send)
	}
}

// sendServed sends the reply. If the open was refused or found no difference, this also ends the exchange
// on this side.
func (c *repairer) sendServed(v *serving, m *antientropy.Message) {
	c.Stats().Repair.ReadBytes += v.state.Read
	v.over = true
	c.serving = slices.DeleteFunc(c.serving, func(o *serving) bool { return o == v })
	if m.Kind == antientropy.MsgOpenReply && (m.Reason != antientropy.ReasonNone || len(m.Digests) == 1) {
		c.sched.Served(v.pair)
	}
	c.sendExchange(v.pair, m)
}
