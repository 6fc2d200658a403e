package eventual

import (
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/version"
)

// inspectOp asks every owner and possible fallback for its copy of a key. It repairs nothing.
type inspectOp struct {
	c       *Requests
	id      uint64
	origin  kernel.Origin
	plan    plan
	rows    []step.InspectRow
	objects []*version.Object
	open    []bool
	own     *version.Object // staged here, shown once it is durable
}

func (c *Requests) startInspect(to kernel.Origin, r *step.Request, pl plan) {
	o := &inspectOp{c: c, origin: to, plan: pl}
	o.id = c.Ops.Add(o)
	stores := append(append([]hashring.SID{}, pl.owners...), c.fallbackOrder.Of(pl.partition, pl.n)...)
	for i, s := range stores {
		o.rows = append(o.rows, step.InspectRow{Store: s, Fallback: i >= len(pl.owners), State: step.Unreachable})
		o.objects = append(o.objects, nil)
		o.open = append(o.open, true)
	}
	c.SetTimer(c.InspectDeadlineOf(r), o.id, kernel.TimerDeadline)
	for i, s := range stores {
		switch {
		case i < len(pl.roles) && pl.roles[i] == hashring.Out:
			o.set(i, nil, quorum.ReasonSuspect)
		case s == c.Self():
			obj, seq, why := c.replicaRead(pl.partition, pl.bucket, r.Key, o.rows[i].Fallback, 0)
			if seq > c.Durable() {
				o.own = obj
				c.AwaitSync(seq, o.id)
			} else {
				o.set(i, obj, why)
			}
		case c.Peers.NotGone(s):
			c.Send(&step.Read{
				Header:   step.Header{To: s, ID: o.id, Partition: pl.partition},
				Bucket:   pl.bucket.ID,
				Key:      r.Key,
				Hash:     pl.hash,
				Fallback: o.rows[i].Fallback,
			})
		default:
			o.open[i] = false
		}
	}
	o.settle()
}

func (o *inspectOp) set(i int, obj *version.Object, why quorum.Reason) {
	row := &o.rows[i]
	o.objects[i] = obj
	o.open[i] = false
	switch {
	case why == quorum.ReasonCorrupt, why == quorum.ReasonSuspect:
		row.State = step.Suspect
	case why == quorum.ReasonBuilding:
		row.State = step.Building
	case why != quorum.ReasonNone:
		row.State = step.Unreachable
	case obj == nil:
		row.State = step.Absent
	default:
		row.State = step.Present
		if kernel.OnlyTombstones(obj) {
			row.State = step.TombstoneState
		}
		row.Hash = obj.Hash()
		row.HLC = obj.MaxHLC()
		for j := range obj.Siblings {
			row.Dots = append(row.Dots, obj.Siblings[j].Dot)
			row.Size += len(obj.Siblings[j].Value) + obj.Siblings[j].Counter.Size()
		}
	}
}

func (o *inspectOp) find(s hashring.SID) int {
	for i := range o.rows {
		if o.rows[i].Store == s {
			return i
		}
	}
	return -1
}

func (o *inspectOp) OnMessage(message step.Message) {
	m, ok := message.(*step.ReadReply)
	if !ok {
		return
	}
	if i := o.find(m.From); i >= 0 && o.open[i] {
		o.set(i, m.Object, m.Reason)
		o.settle()
	}
}

func (o *inspectOp) OnDown(s hashring.SID) {
	if i := o.find(s); i >= 0 && o.open[i] {
		o.open[i] = false
		o.settle()
	}
}

func (o *inspectOp) Activity() string { return "inspections" }

func (o *inspectOp) OnDurable() {
	if i := o.find(o.c.Self()); i >= 0 {
		o.set(i, o.own, quorum.ReasonNone)
	}
	o.settle()
}

func (o *inspectOp) OnTimer(_ kernel.TimerKind) { o.finish() }

func (o *inspectOp) settle() {
	for _, open := range o.open {
		if open {
			return
		}
	}
	o.finish()
}

// finish compares every owner with the join of the full owners that answered. It omits fallbacks that hold
// nothing.
func (o *inspectOp) finish() {
	if !o.c.Ops.Has(o.id) {
		return
	}
	o.c.Ops.Remove(o.id)
	var all *version.Object
	for i := range o.rows {
		if !o.rows[i].Fallback {
			all = version.Join(all, o.objects[i])
		}
	}
	if o.plan.bucket.Conflict == hashring.LWW {
		all, _ = version.ReduceLWW(all)
	}
	rows := make([]step.InspectRow, 0, len(o.rows))
	for _, row := range o.rows {
		if row.Fallback && kernel.Contains(o.plan.missing, row.Store) { // it may have the only copy, but does not serve it yet
			row.Fallback = false
			row.State = step.Unreachable
		}
		answered := row.State == step.Present || row.State == step.TombstoneState || row.State == step.Absent
		row.InSync = answered && row.Hash == all.Hash()
		if !row.Fallback || row.State == step.Present || row.State == step.TombstoneState {
			rows = append(rows, row)
		}
	}
	o.c.Answer(o.origin, &step.Reply{Partition: o.plan.partition, Inspect: rows})
}
