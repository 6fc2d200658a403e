package converge

import (
	"cmp"
	"slices"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// A healthy cluster compares about idlePartitions partitions in each turn of the schedule, and
// every partition at least once in maxIdleTurns.
const (
	idlePartitions = 64
	maxIdleTurns   = 4
)

// lead is an exchange that this shard leads.
type lead struct {
	id       uint64
	pair     antientropy.Pair
	exchange *antientropy.Exchange
	tree     *antientropy.Tree
	class    antientropy.Class
	wake     time.Duration // when the pending timer fires
	over     bool

	// For its agreement: the epoch, and the ends of both histories, when it began.
	epoch        uint64
	ours, theirs step.HistoryPosition
}

// leadNext starts the exchanges that are due.
func (c *repairer) leadNext() {
	c.due = false
	for {
		due, ok := c.sched.Next(c.Mono())
		if !ok {
			return
		}
		c.lead(due)
	}
}

func (c *repairer) lead(due antientropy.Due) {
	tree := c.Partition(due.Partition).TreeOf(due.N)
	if tree == nil {
		c.ended(due.Pair, antientropy.Result{Reason: antientropy.ReasonRebuilding, Resume: due.Resume})
		return
	}
	if c.mustWait(due.Pair) || !due.Thorough && c.leavesToCopy(due.Pair) {
		c.sched.End(c.Mono(), due.Pair, antientropy.Result{Reason: antientropy.ReasonRebuilding})
		return
	}
	if !due.Thorough && c.isPurging(due.Partition) {
		c.sched.End(c.Mono(), due.Pair, antientropy.Result{Reason: antientropy.ReasonBusy, Resume: due.Resume})
		return
	}
	if c.sched.SkipRoutine(c.Mono(), due.Pair, min(len(c.Ring().Partitions)/idlePartitions, maxIdleTurns)) {
		return
	}
	l := &lead{id: c.Ops.NewID(), pair: due.Pair, tree: tree, class: antientropy.ClassExchange}
	if _, building := c.Ring().Building(due.Partition, due.Peer); building {
		l.class = antientropy.ClassRefill
	}
	at := &c.Ring().Partitions[due.Partition]
	l.epoch = at.PlanEpoch()
	l.ours = c.HistoryEnd()
	cfg := antientropy.Config{
		Exchange:   l.id,
		Epoch:      at.PlanEpoch(),
		Generation: c.Ring().Purge(due.Partition).Generation,
		Thorough:   due.Thorough,
		Resume:     due.Resume,
	}
	x, do := antientropy.Start(cfg, tree, c.Mono())
	l.exchange = x
	c.leads = append(c.leads, l)
	c.Stats().Repair.Led++
	c.driveLead(l, do)
}

// leavesToCopy reports whether one store of the pair is being filled with the tree's records. A routine exchange would
// send them too, at many times the cost of the copy (E19).
func (c *repairer) leavesToCopy(pair antientropy.Pair) bool {
	partition := &c.Ring().Partitions[pair.Partition]
	if resize := partition.Resize; resize.Stage == hashring.ResizeFill {
		filled := partition.ResizeStore()
		return pair.N == resize.N+1 && (filled == pair.Peer || filled == c.Self())
	}
	return c.Ring().AwaitsCopy(pair.Partition, pair.Peer)
}

// leadsIn reports whether this shard is leading an exchange of p.
func (c *repairer) leadsIn(p uint32) bool {
	return slices.ContainsFunc(c.leads, func(l *lead) bool { return l.pair.Partition == p })
}

// keepLeadsAlive keeps the peers from abandoning the exchanges that wait here for the pacer or the disk.
func (c *repairer) keepLeadsAlive() {
	for _, l := range c.leads {
		if m := l.exchange.KeepAlive(c.Mono()); m != nil {
			c.sendExchange(l.pair, m)
		}
	}
}

// driveLead performs the action that an exchange asks for.
func (c *repairer) driveLead(l *lead, do antientropy.Do) {
	if l.over {
		return
	}
	if do.Wake != 0 && (l.wake == 0 || do.Wake < l.wake) {
		l.wake = do.Wake
		c.SetTimer(do.Wake, l.id, kernel.TimerExchange)
	}
	alive := func() bool { return !l.over }
	switch {
	case do.Done != nil:
		c.endLead(l, do)
	case do.Load != nil:
		c.exchangeLoad(l.pair, l.class, do.Load, alive, func(in *antientropy.Loaded) { c.driveLead(l, l.exchange.Loaded(c.Mono(), in)) })
	case do.Apply != nil:
		c.exchangeApply(l.pair, l.class, do.Apply, alive, func(why antientropy.Reason) {
			c.driveLead(l, l.exchange.Applied(c.Mono(), why))
		})
	case do.Send != nil:
		c.Pacer.Charge(l.class, shipCost(do.Send))
		c.sendExchange(l.pair, do.Send)
	}
}

// shipCost returns the pacer cost of sending m. Rows were paid for when they were read. A message does not wait
// for the pacer, since the peer would take that for silence. Its cost delays the next read instead.
func shipCost(m *antientropy.Message) int64 {
	if len(m.Rows) > 0 {
		return 0
	}
	return int64(m.Size())
}

// endLead ends an exchange. Its result counts once everything it covers is durable here, as it already is
// at the peer.
func (c *repairer) endLead(l *lead, do antientropy.Do) {
	l.over = true
	c.leads = slices.DeleteFunc(c.leads, func(o *lead) bool { return o == l })
	if do.Send != nil {
		c.sendExchange(l.pair, do.Send)
	}
	result := *do.Done
	if plant.Is(plant.ExchangeCutCounts) {
		result.Reason = antientropy.ReasonNone
		result.Complete = true
	}
	countExchange(&c.Stats().Repair, &result)
	c.WhenAllDurable(func() {
		c.noteAgreement(l, &result)
		c.ended(l.pair, result)
	})
}

func (c *repairer) ended(pair antientropy.Pair, result antientropy.Result) {
	c.sched.End(c.Mono(), pair, result)
	c.due = true
	c.onEnded(pair.Partition)
}

// leadChanged stops an exchange whose epoch, purge generation or tree is out of date.
func (c *repairer) leadChanged(l *lead) {
	switch {
	case int(l.pair.Partition) >= len(c.Ring().Partitions):
	case c.Partition(l.pair.Partition).TreeOf(l.pair.N) != l.tree:
		c.driveLead(l, l.exchange.Stop(antientropy.ReasonRebuilding))
	default:
		epoch := c.Ring().Partitions[l.pair.Partition].PlanEpoch()
		generation := c.Ring().Purge(l.pair.Partition).Generation
		c.driveLead(l, l.exchange.Changed(epoch, generation))
	}
}

// sendExchange sends m once everything it reveals, including digests, is durable. Otherwise two replicas
// could agree on data that one of them then loses.
func (c *repairer) sendExchange(pair antientropy.Pair, m *antientropy.Message) {
	c.Stats().Repair.OutBytes += m.Size()
	seq := c.LastSeq()
	if plant.Is(plant.ExchangeBeforeSync) {
		seq = 0
	}
	out := &step.Exchange{
		Header: step.Header{To: pair.Peer, Partition: pair.Partition, ID: m.Exchange},
		N:      uint8(pair.N),
		Body:   m,
	}
	if m.Kind == antientropy.MsgOpenReply { // its digests were taken in this step, from a tree that is ahead of the history
		out.History = c.HistoryEnd()
	}
	c.SendAfter(seq, out)
}

// onExchange handles an exchange message, whichever side leads.
func (c *repairer) onExchange(m *step.Exchange) {
	x := m.Body
	pair := antientropy.Pair{Partition: m.Partition, N: int(m.N), Peer: m.From}
	c.Stats().Repair.InBytes += x.Size()
	known, intact := c.hashRows(pair, x.Rows)
	if !x.Kind.IsReply() {
		c.serveRequest(pair, x, known, intact)
		return
	}
	for _, l := range c.leads {
		if l.id != x.Exchange || l.pair != pair {
			continue
		}
		switch {
		case !intact:
			c.driveLead(l, l.exchange.Stop(antientropy.ReasonGarbled))
		case !known:
			c.driveLead(l, l.exchange.Stop(antientropy.ReasonEpoch))
		default:
			l.theirs = cmp.Or(l.theirs, m.History)
			c.driveLead(l, l.exchange.Receive(c.Mono(), x))
			c.sched.Progress(pair, l.exchange.Estimate(), l.exchange.Result())
		}
		return
	}
}

// hashRows fills in the rows' placement hashes. It reports whether all their buckets are known, and
// whether the rows belong to the pair's tree.
func (c *repairer) hashRows(pair antientropy.Pair, rows []antientropy.Row) (known, intact bool) {
	known = true
	intact = true
	for i := range rows {
		r := &rows[i]
		bucket, ok := c.Ring().BucketByID(r.Bucket)
		if !ok {
			known = false
			continue
		}
		r.Hash = protocol.Hash(bucket.Name, r.Key)
		intact = intact && c.Ring().Width(bucket, pair.Partition) == pair.N && c.Ring().PartitionOf(r.Hash) == pair.Partition
	}
	return known, intact
}
