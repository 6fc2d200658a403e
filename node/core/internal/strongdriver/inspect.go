package strongdriver

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// servesLocally reports whether this store can serve the request without forwarding it.
func (c *Driver) servesLocally(sp *partition, r *step.Request) bool {
	if r.Op == protocol.OpGet && r.Level >= protocol.LevelQuorum {
		return kernel.Contains(c.Ring().StrongMembers(sp.id), c.Self())
	}
	return c.Ring().Partitions[sp.id].Primary == c.Self()
}

// inspectRetry is the delay before asking again when a member's newest entry for the key is not
// known to be committed.
const inspectRetry = 20 * time.Millisecond

// inspectOp asks every member for its copy of a key. It never shows uncommitted entries (S9). A member
// that has one is asked again, and finally asked for its applied value, since there may be no primary to
// commit the entry.
type inspectOp struct {
	c       *Driver
	id      uint64
	peek    uint64
	epoch   uint64 // sent in peeks; 0 asks for the applied value
	again   bool   // a retry timer is set; one per answer would multiply the peeks
	origin  kernel.Origin
	sp      *partition
	bucket  hashring.BucketID
	key     []byte
	members []hashring.SID
	rows    []step.InspectRow
	answers []*strong.Message
}

func (c *Driver) startInspect(to kernel.Origin, r *step.Request, sp *partition, bucket *hashring.Bucket) {
	o := &inspectOp{c: c, origin: to, sp: sp, bucket: bucket.ID, key: r.Key, members: c.Ring().StrongMembers(sp.id)}
	o.id = c.Ops.Add(o)
	o.peek = c.newPeek(o)
	o.answers = make([]*strong.Message, len(o.members))
	cfg, _ := strong.ConfigOf(&c.Ring().Partitions[sp.id])
	o.epoch = cfg.Epoch
	until := c.InspectDeadlineOf(r)
	c.SetTimer(until-(until-c.Mono())/2, o.id, kernel.TimerLate)
	c.SetTimer(until, o.id, kernel.TimerDeadline)
	o.ask()
}

// ask sends a peek to each member that has not answered.
func (o *inspectOp) ask() {
	var sends []strong.Send
	for i, s := range o.members {
		if o.answers[i] == nil && o.c.Peers.NotGone(s) {
			sends = append(sends, strong.Send{
				To:  s,
				Msg: &strong.Message{Kind: strong.MsgPeek, Epoch: o.epoch, ID: o.peek, Bucket: o.bucket, Key: o.key},
			})
		}
	}
	if len(sends) == 0 {
		o.finish()
		return
	}
	o.c.sendAll(o.sp.id, sends)
}

func (o *inspectOp) peeked(from hashring.SID, m *strong.Message) {
	missing := 0
	for i, s := range o.members {
		switch {
		case s == from && m.Open && !o.again:
			o.again = true
			o.c.SetTimer(o.c.Mono()+inspectRetry, o.id, kernel.TimerRetry)
		case s == from && m.Open:
		case s == from:
			o.answers[i] = m
		}
		if o.answers[i] == nil && o.c.Peers.NotGone(s) {
			missing++
		}
	}
	if missing == 0 {
		o.finish()
	}
}

func (o *inspectOp) OnTimer(k kernel.TimerKind) {
	switch k {
	case kernel.TimerLate:
		o.epoch = 0
		o.ask()
	case kernel.TimerRetry:
		o.again = false
		o.ask()
	default:
		o.finish()
	}
}

func (o *inspectOp) OnMessage(step.Message) {}
func (o *inspectOp) Activity() string       { return "inspections" }

func (o *inspectOp) OnDurable() {}

func (o *inspectOp) OnDown(s hashring.SID) { o.ask() }

// finish compares every member's value with that of the member with the most advanced log.
func (o *inspectOp) finish() {
	if !o.c.Ops.Has(o.id) {
		return
	}
	o.c.Ops.Remove(o.id)
	delete(o.c.peeks, o.peek)
	var best *strong.Message
	for _, m := range o.answers {
		if m == nil || !m.LogIntact {
			continue
		}
		if best == nil || m.Last.Compare(best.Last) > 0 {
			best = m
		}
	}
	for i, m := range o.answers {
		o.rows = append(o.rows, inspectRow(o.members[i], m, best))
	}
	n := len(o.members)
	o.c.Answer(o.origin, &step.Reply{
		Partition: o.sp.id,
		Inspect:   o.rows,
		Strong:    &step.StrongReply{},
		Receipt:   protocol.Receipt{N: n, Need: 1},
	})
}

func inspectRow(s hashring.SID, m, best *strong.Message) step.InspectRow {
	row := step.InspectRow{Store: s, State: step.Unreachable}
	switch {
	case m == nil:
		return row
	case !m.LogIntact:
		row.State = step.Suspect
		return row
	case m.Value == nil:
		row.State = step.Absent
	case m.Value.Tombstone:
		row.State = step.TombstoneState
	default:
		row.State = step.Present
	}
	if m.Value != nil {
		row.Version = m.Value.Version
		row.Size = len(m.Value.Data)
	}
	row.InSync = m.Value.Live() == best.Value.Live() && (!m.Value.Live() || m.Value.Version == best.Value.Version)
	return row
}
