package converge

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/version"
)

// Two kinds of hints are removed before their target pulls them: the oldest when the budget is exceeded,
// and orphans, whose target is no longer an owner. A hint may be the only copy of an acked write, so a
// mark alone could lose it. Each hint is therefore first pushed to current owners as an ordinary write,
// and dropped once they have synced it (E3).
//
//	over budget   pushed to the other full owners; the target gets a mark
//	orphaned      pushed to all current owners; counts as delivered
//
// If one of them is unreachable, the hint stays. A store over its budget then refuses new hints, which
// endangers no acked write.
const (
	maxPushes     = 32 // hints being pushed at a time
	pushTimeout   = 5 * time.Second
	HintWalkRetry = 30 * time.Second       // retry delay after a walk that could not move every hint
	sweepRetry    = 100 * time.Millisecond // delay after finding nothing to sweep
)

// hintWalk walks one target's hints in one partition and pushes them to owners.
type hintWalk struct {
	antientropy.Place
	c       *handoff
	id      uint64
	sweep   bool
	picker  *antientropy.Picker
	rows    []step.Row // hints still to push
	more    bool       // more slices follow
	cursor  []byte
	open    int // pushes in flight
	pushing bool
	failed  int   // hints that could not be moved
	oldest  int64 // time of the oldest remaining hint, in unix ms
}

// sweep starts evicting hints if they exceed the budget and no walk is running.
func (c *handoff) sweep() {
	if c.walk != nil || c.Mono() < max(c.walkAfter, c.sweepAfter) || !c.HasPartitions() {
		return
	}
	s, ok := c.Hints.Index().Sweep(c.Now().Cluster.BestMS(), func(p uint32, target hashring.SID) bool {
		to := c.keepers(p, target)
		return len(to) > 0 && c.allReachable(to) || plant.Is(plant.SweptUnheld)
	})
	if !ok {
		c.sweepAfter = c.Mono() + sweepRetry
		return
	}
	c.startWalk(&hintWalk{
		c:      c,
		Place:  antientropy.Place{Partition: s.Partition, Target: s.Target},
		sweep:  true,
		picker: antientropy.NewPicker(s),
	})
}

// keepers returns the full owners other than target. They must hold a hint before it is evicted.
func (c *handoff) keepers(p uint32, target hashring.SID) (out []hashring.SID) {
	recipient, _ := c.recipient(p, target)
	for _, s := range c.Ring().Filled(p, len(c.Ring().Partitions[p].Replicas)) {
		if s != target && s != recipient {
			out = append(out, s)
		}
	}
	return out
}

// adopt passes the mark and hints of a target that has no successor to all current owners.
func (c *handoff) adopt(p uint32, l *antientropy.HintLine) {
	owners := c.serving(p, len(c.Ring().Partitions[p].Replicas))
	if l.Dirty != 0 && len(owners) > 0 {
		c.Hints.PassMark(p, l.Target, owners)
	}
	if l.Hints > 0 && c.walk == nil && c.Mono() >= c.walkAfter && len(owners) > 0 && c.allReachable(owners) {
		c.startWalk(&hintWalk{c: c, Place: antientropy.Place{Partition: p, Target: l.Target}})
	}
}

// serving returns those of the first n owners that accept writes.
func (c *handoff) serving(p uint32, n int) (out []hashring.SID) {
	roles := c.Ring().Roles(p, n)
	for i, s := range c.Ring().Owners(p, n) {
		if roles[i] != hashring.Out {
			out = append(out, s)
		}
	}
	return out
}

func (c *handoff) allReachable(stores []hashring.SID) bool {
	return !slices.ContainsFunc(stores, func(s hashring.SID) bool { return !c.Peers.Reachable(s) })
}

func (c *handoff) startWalk(o *hintWalk) {
	o.id = c.Ops.Add(o)
	c.walk = o
	o.load()
}

// load reads the next slice. A sweep reads the whole line first, to find the oldest hints.
func (o *hintWalk) load() {
	if o.c.LoadsFull() {
		o.failed++
		o.end()
		return
	}
	o.c.Pacer.Pay(antientropy.ClassHandOff, PullCost, func() {
		o.c.Load(step.Load{
			Partition: o.Partition,
			MaxRows:   pullRows,
			MaxBytes:  step.LoadSliceBytes,
			Query:     step.HintsQuery{Target: o.Target, After: o.cursor},
		}, o.loaded())
	})
}

func (o *hintWalk) loaded() func(l *step.Loaded) {
	return func(l *step.Loaded) {
		o.c.Pacer.Charge(antientropy.ClassHandOff, kernel.SizeOf(l.Rows)-PullCost)
		o.more = l.More
		if len(l.Rows) > 0 {
			o.cursor = l.Rows[len(l.Rows)-1].Cursor
			l.Rows = o.c.Hints.KeepIntact(o.c.Partition(o.Partition), l.Rows)
		}
		switch {
		case l.Err != nil:
			o.failed++
			o.end()
		case o.sweep:
			o.pick(l.Rows)
		default:
			o.rows = l.Rows
			o.push()
		}
	}
}

func (o *hintWalk) pick(rows []step.Row) {
	for i := range rows {
		r := &rows[i]
		o.picker.Offer(antientropy.Hint{
			Bucket: r.Bucket,
			Key:    r.Key,
			Gen:    r.Gen,
			Size:   uint64(r.Object.Size()),
			KeptMS: version.HLC(r.Gen).MS(),
		})
	}
	if o.more {
		o.load()
		return
	}
	var drop []antientropy.Hint
	drop, o.oldest = o.picker.Picked()
	o.more = false
	o.picker = nil
	for _, h := range drop {
		o.rows = append(o.rows, step.Row{Bucket: h.Bucket, Key: h.Key, Gen: h.Gen, Target: o.Target})
	}
	o.push()
}

// push starts pushes, up to maxPushes at a time.
func (o *hintWalk) push() {
	if o.pushing {
		return // re-entered by a push that finished immediately
	}
	o.pushing = true
	for o.open < maxPushes && len(o.rows) > 0 {
		r := o.rows[0]
		o.rows = o.rows[1:]
		o.give(&r)
	}
	o.pushing = false
	switch {
	case o.open > 0:
	case o.more:
		o.load()
	default:
		o.end()
	}
}

// give sends one hint to the owners that must hold it.
func (o *hintWalk) give(r *step.Row) {
	p := o.c.Partition(o.Partition)
	bucket, gone := o.c.bucketOf(r)
	dropsUnsent := plant.Is(plant.OrphansDropped) && !o.sweep || plant.Is(plant.SweptUnheld) && o.sweep
	if gone || dropsUnsent {
		o.c.Hints.Drop(p, r, o.sweep && !gone)
		return
	}
	object, gen, _, err := o.c.Hints.Get(p.ID(), r.Bucket, r.Key, r.Target)
	if err != nil || bucket == nil {
		o.stays(r)
		return
	}
	if object == nil || gen != r.Gen {
		return // pulled or rewritten in the meantime
	}
	to := o.c.serving(p.ID(), o.c.Ring().N(bucket, p.ID()))
	if o.sweep {
		full := o.c.keepers(p.ID(), o.Target)
		to = slices.DeleteFunc(to, func(s hashring.SID) bool { return !slices.Contains(full, s) })
	}
	if len(to) == 0 || o.sweep && slices.ContainsFunc(to, func(s hashring.SID) bool { return o.c.mayDrop(p.ID(), s) }) {
		o.stays(r)
		return
	}
	o.c.Pacer.Charge(antientropy.ClassHandOff, int64(len(to))*kernel.SizeOf([]step.Row{{Key: r.Key, Object: object}}))
	h := &pushOp{c: o.c, walk: o, row: *r, wait: to}
	h.id = o.c.Ops.Add(h)
	o.open++
	o.c.SetTimer(o.c.Mono()+pushTimeout, h.id, kernel.TimerDeadline)
	hash := protocol.Hash(bucket.Name, r.Key)
	for _, s := range slices.Clone(to) {
		if s != o.c.Self() {
			o.c.Send(&step.Write{
				Header: step.Header{To: s, ID: h.id, Partition: p.ID()},
				Bucket: bucket.ID,
				Key:    r.Key,
				Hash:   hash,
				Object: object,
			})
			continue
		}
		seq, why := o.c.Records.Merge(p.ID(), bucket, r.Key, hash, object)
		if why != quorum.ReasonNone {
			h.fail()
			return
		}
		h.seq = seq
		o.c.AwaitSync(seq, h.id)
	}
}

// stays records that a hint could not be moved.
func (o *hintWalk) stays(r *step.Row) {
	o.failed++
	if at := version.HLC(r.Gen).MS(); o.oldest == 0 || at < o.oldest {
		o.oldest = at
	}
}

func (o *hintWalk) end() {
	o.c.Ops.Remove(o.id)
	o.c.walk = nil
	if o.failed > 0 {
		o.c.walkAfter = o.c.Mono() + HintWalkRetry
	}
	if o.sweep {
		if o.picker != nil {
			o.oldest = 0
		}
		o.c.Hints.Index().Swept(o.Partition, o.Target, o.oldest)
	}
	o.c.sweep()
}

func (o *hintWalk) OnMessage(step.Message)   {}
func (o *hintWalk) OnTimer(kernel.TimerKind) {}
func (o *hintWalk) OnDown(hashring.SID)      {}
func (o *hintWalk) Activity() string         { return "hint walks" }

func (o *hintWalk) OnDurable() {}

// pushOp is one hint being pushed to owners.
type pushOp struct {
	c    *handoff
	id   uint64
	walk *hintWalk
	row  step.Row
	wait []hashring.SID // owners that have not synced it yet
	seq  uint64         // the batch that holds the local copy
}

func (h *pushOp) OnMessage(message step.Message) {
	m, ok := message.(*step.WriteAck)
	if !ok {
		return
	}
	switch {
	case !slices.Contains(h.wait, m.From):
	case m.Reason != quorum.ReasonNone:
		h.fail()
	default:
		h.acked(m.From)
	}
}

func (h *pushOp) acked(store hashring.SID) {
	h.wait = slices.DeleteFunc(h.wait, func(s hashring.SID) bool { return s == store })
	if len(h.wait) > 0 {
		return
	}
	if h.c.Hints.Drop(h.c.Partition(h.walk.Partition), &h.row, h.walk.sweep) && !h.walk.sweep {
		h.c.Stats().HintsMoved++
	}
	h.end()
}

func (h *pushOp) fail() {
	h.walk.stays(&h.row)
	h.end()
}

func (h *pushOp) end() {
	h.c.Ops.Remove(h.id)
	h.walk.open--
	h.walk.push()
}

func (h *pushOp) OnTimer(_ kernel.TimerKind) { h.fail() }

func (h *pushOp) OnDown(store hashring.SID) {
	if slices.Contains(h.wait, store) {
		h.fail()
	}
}

func (h *pushOp) Activity() string { return "hint pushes" }

func (h *pushOp) OnDurable() {
	if h.seq <= h.c.Durable() {
		h.acked(h.c.Self())
	}
}
