package core

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/strong"
)

// servesLocally reports whether this store can serve the request without forwarding it.
func (c *strongDriver) servesLocally(sp *strongPart, r *step.Request) bool {
	if r.Op == protocol.OpGet && r.Level >= protocol.LevelQuorum {
		return isIn(c.ring.StrongMembers(sp.id), c.cfg.Self)
	}
	return c.ring.Partitions[sp.id].Primary == c.cfg.Self
}

// strongInspectRetry is the delay before asking again when a member's newest entry for the key is not
// known to be committed.
const strongInspectRetry = 20 * time.Millisecond

// strongInspect asks every member for its copy of a key. It never shows uncommitted entries (S9). A member
// that has one is asked again, and finally asked for its applied value, since there may be no primary to
// commit the entry.
type strongInspect struct {
	c       *strongDriver
	id      uint64
	peek    uint64
	epoch   uint64 // sent in peeks; 0 asks for the applied value
	again   bool   // a retry timer is set; one per answer would multiply the peeks
	origin  origin
	sp      *strongPart
	bucket  hashring.BucketID
	key     []byte
	members []hashring.SID
	rows    []step.InspectRow
	answers []*strong.Message
}

func (c *strongDriver) startInspect(to origin, r *step.Request, sp *strongPart, bucket *hashring.Bucket) {
	o := &strongInspect{c: c, origin: to, sp: sp, bucket: bucket.ID, key: r.Key, members: c.ring.StrongMembers(sp.id)}
	o.id = c.addOp(o)
	o.peek = c.newPeek(o)
	o.answers = make([]*strong.Message, len(o.members))
	cfg, _ := strong.ConfigOf(&c.ring.Partitions[sp.id])
	o.epoch = cfg.Epoch
	until := min(c.deadlineOf(r), c.now.Mono+c.now.RoundTrip.Stretch(inspectTimeout, 8))
	c.timers.add(until-(until-c.now.Mono)/2, o.id, timerLate)
	c.timers.add(until, o.id, timerDeadline)
	o.ask()
}

// ask sends a peek to each member that has not answered.
func (o *strongInspect) ask() {
	var sends []strong.Send
	for i, s := range o.members {
		if o.answers[i] == nil && o.c.notGone(s) {
			sends = append(sends, strong.Send{To: s, Msg: &strong.Message{Kind: strong.MsgPeek, Epoch: o.epoch, ID: o.peek, Bucket: o.bucket, Key: o.key}})
		}
	}
	if len(sends) == 0 {
		o.finish()
		return
	}
	o.c.sendAll(o.sp.id, sends)
}

func (o *strongInspect) peeked(from hashring.SID, m *strong.Message) {
	missing := 0
	for i, s := range o.members {
		switch {
		case s == from && m.Open && !o.again:
			o.again = true
			o.c.timers.add(o.c.now.Mono+strongInspectRetry, o.id, timerRetry)
		case s == from && m.Open:
		case s == from:
			o.answers[i] = m
		}
		if o.answers[i] == nil && o.c.notGone(s) {
			missing++
		}
	}
	if missing == 0 {
		o.finish()
	}
}

func (o *strongInspect) onTimer(k timerKind) {
	switch k {
	case timerLate:
		o.epoch = 0
		o.ask()
	case timerRetry:
		o.again = false
		o.ask()
	default:
		o.finish()
	}
}

func (o *strongInspect) onMessage(*step.Message) {}
func (o *strongInspect) onDurable()              {}

func (o *strongInspect) onDown(s hashring.SID) { o.ask() }

// finish compares every member's value with that of the member with the most advanced log.
func (o *strongInspect) finish() {
	if o.c.ops[o.id] == nil {
		return
	}
	delete(o.c.ops, o.id)
	delete(o.c.peeks, o.peek)
	var best *strong.Message
	for _, m := range o.answers {
		if m != nil && m.Full && (best == nil || m.Last.Compare(best.Last) > 0) {
			best = m
		}
	}
	for i, m := range o.answers {
		o.rows = append(o.rows, strongRow(o.members[i], m, best))
	}
	n := len(o.members)
	o.c.answer(o.origin, &step.Reply{Partition: o.sp.id, Inspect: o.rows, Strong: &step.StrongReply{}, Receipt: quorum.Receipt{N: n, Need: 1}})
}

func strongRow(s hashring.SID, m, best *strong.Message) step.InspectRow {
	row := step.InspectRow{Store: s, State: step.Unreachable}
	switch {
	case m == nil:
		return row
	case !m.Full:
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
		row.Version, row.Size = m.Value.Version, len(m.Value.Data)
	}
	row.InSync = m.Value.Live() == best.Value.Live() && (!m.Value.Live() || m.Value.Version == best.Value.Version)
	return row
}
