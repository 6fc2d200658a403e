package eventual

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/version"
)

// scanOp asks a read quorum of an eventual partition (R1), or the primary of a strong one (R2).
type scanOp struct {
	c       *Requests
	id      uint64
	origin  kernel.Origin
	req     *step.Request
	bucket  *hashring.Bucket
	epoch   uint64 // of the plan; 0 in a strong bucket
	joint   quorum.Joint
	untried []hashring.SID
	asked   []hashring.SID // they have not replied yet
	sender  hashring.SID   // the one that is asked for values
	replies []*step.Slice

	late      []hashring.SID // asked although they are late, or have missed their last slice
	impatient bool           // half of the time has passed, so bookmarks no longer count
}

// BeginScan starts a backup's request for one slice of a partition, in either mode.
func (c *Requests) BeginScan(to kernel.Origin, r *step.Request, b *hashring.Bucket) {
	p := r.Scan.Partition
	if int(p) >= len(c.Ring().Partitions) {
		c.Refuse(to, r, 0, protocol.InvalidArgument, "there is no such partition")
		return
	}
	o := &scanOp{c: c, origin: to, req: r, bucket: b}
	need := 1
	if b.Mode == hashring.Strong {
		o.untried = []hashring.SID{c.Ring().StrongPrimary(p)}
	} else {
		pl := c.planPartition(b, p)
		policy, err := c.readPolicy(&pl, r)
		if err != nil {
			c.impossible(to, r, &pl, err)
			return
		}
		o.untried = bookmarkedFirst(c.readOrder(&pl), r.Scan.Bookmarks)
		o.epoch = pl.epoch
		o.joint = pl.joint
		need = policy.Need
	}
	o.id = c.Ops.Add(o)
	c.SetTimer(c.DeadlineOf(r), o.id, kernel.TimerDeadline)
	c.SetTimer(c.Mono()+c.TimeLeft(c.DeadlineOf(r))/2, o.id, kernel.TimerLate)
	for i := 0; i < need && o.askNext(); i++ {
	}
}

// bookmarkedFirst returns a copy of order that begins with the stores that the backup has read so far.
func bookmarkedFirst(order []hashring.SID, bookmarks []step.Bookmark) []hashring.SID {
	var first, rest []hashring.SID
	for _, s := range order {
		if bookmarkOf(s, bookmarks) != nil {
			first = append(first, s)
		} else {
			rest = append(rest, s)
		}
	}
	return append(first, rest...)
}

// askNext asks one more place, or fails the request and returns false.
func (o *scanOp) askNext() bool {
	i := o.pick()
	if i < 0 {
		o.finish(&step.Reply{
			Code:       protocol.QuorumUnavailable,
			Detail:     "too few of the partition's replicas can be read",
			RetryAfter: kernel.RetryAfter,
		})
		return false
	}
	s := o.untried[i]
	o.untried = slices.Delete(o.untried, i, i+1)
	if o.c.missedSlice[s] {
		o.late = append(o.late, s)
	}
	if o.sender.IsZero() {
		o.sender = s
	}
	o.ask(s)
	if s == o.joint.From { // a place that is moving counts only with both of its stores (E4)
		o.ask(o.joint.To)
	}
	return true
}

// pick returns the index of the store to ask next, or -1. A store with a bookmark is worth waiting for: one slice from
// another store costs a comparison of all the partition's keys (R10).
func (o *scanOp) pick() int {
	for i, s := range o.untried {
		if !o.impatient && bookmarkOf(s, o.req.Scan.Bookmarks) != nil && o.c.Peers.IsLate(s) {
			o.late = append(o.late, s)
			return i
		}
	}
	return o.c.Peers.Pick(o.untried)
}

// giveUpLate replaces the late stores that have not replied, as far as there are others.
func (o *scanOp) giveUpLate() {
	o.impatient = true
	for _, s := range o.late {
		if o.c.Peers.Pick(o.untried) >= 0 {
			o.OnDown(s)
		}
	}
}

func (o *scanOp) ask(s hashring.SID) {
	q := o.req.Scan
	o.asked = append(o.asked, s)
	o.c.Send(&step.SliceRead{
		Header: step.Header{To: s, ID: o.id, Partition: q.Partition},
		Bucket: o.bucket.ID,
		Scan:   q,
		Values: s == o.sender && len(q.Known) == 0,
	})
}

func (o *scanOp) OnMessage(message step.Message) {
	m, ok := message.(*step.SliceReply)
	if !ok {
		return
	}
	delete(o.c.missedSlice, m.From)
	switch {
	case m.Reason != quorum.ReasonNone:
		o.OnDown(m.From)
	case !o.replied(m.From):
	case m.Slice == nil:
		o.finish(&step.Reply{
			Code:   protocol.Conflict,
			Detail: "the partition's history does not reach back to the backup's position; compare its keys instead",
		})
	default:
		o.replies = append(o.replies, m.Slice)
		if len(o.asked) == 0 {
			o.finish(o.combined())
		}
	}
}

// replied reports whether the op was waiting for s, and stops waiting.
func (o *scanOp) replied(s hashring.SID) bool {
	i := slices.Index(o.asked, s)
	if i >= 0 {
		o.asked = slices.Delete(o.asked, i, i+1)
	}
	return i >= 0
}

func (o *scanOp) OnDown(s hashring.SID) {
	if !o.replied(s) {
		return
	}
	if s == o.sender {
		o.sender = hashring.SID{}
	}
	o.askNext()
}

func (o *scanOp) OnTimer(kind kernel.TimerKind) {
	if kind == kernel.TimerLate {
		o.giveUpLate()
		return
	}
	for _, s := range o.asked {
		o.c.missedSlice[s] = true // a suspicion is over before the backup has tried the other nodes
		if s != o.c.Self() {
			o.c.Peers.Suspect(s) // so that a retry prefers another
		}
	}
	o.finish(&step.Reply{Code: protocol.ReadQuorumTimeout, Detail: kernel.DetailReadTimeout})
}

func (o *scanOp) Activity() string { return "slices of backups" }

func (o *scanOp) OnDurable() {}

func (o *scanOp) finish(r *step.Reply) {
	o.c.Ops.Remove(o.id)
	r.Partition = o.req.Scan.Partition
	o.c.Answer(o.origin, r)
}

// combined returns the answer that the replies give together.
func (o *scanOp) combined() *step.Reply {
	if o.bucket.Mode == hashring.Strong {
		return &step.Reply{Slice: o.replies[0]}
	}
	var out *step.Slice
	switch q := o.req.Scan; {
	case q.Changes:
		out = &step.Slice{}
		for _, s := range o.replies {
			out.Rows = append(out.Rows, s.Rows...)
		}
	case len(q.Keys) > 0:
		out = o.joined()
	default:
		out = agreed(o.replies)
	}
	if out == nil || o.c.Ring().Partitions[o.req.Scan.Partition].PlanEpoch() != o.epoch {
		return &step.Reply{
			Code:       protocol.QuorumUnavailable,
			Detail:     "the partition was purged or changed its owners while they were being read",
			RetryAfter: kernel.RetryAfter,
		}
	}
	for _, s := range o.replies {
		out.Bookmarks = append(out.Bookmarks, s.Bookmarks...)
		out.Live.Keys = max(out.Live.Keys, s.Live.Keys)
		out.Live.Bytes = max(out.Live.Bytes, s.Live.Bytes)
	}
	return &step.Reply{Slice: out}
}

// joined joins the owners' records of the keys that all of them have read. It returns nil if records differ across a
// purge round: the earlier reply may hold a deleted value, of which the later one no longer has the tombstone (E6).
func (o *scanOp) joined() *step.Slice {
	first := o.replies[0]
	rows := slices.Clone(first.Rows)
	for _, s := range o.replies[1:] {
		rows = rows[:min(len(rows), len(s.Rows))]
		samePurges := slices.EqualFunc(first.Bookmarks, s.Bookmarks, func(a, b step.Bookmark) bool { return a.Purges == b.Purges })
		for i := range rows {
			if version.Same(rows[i].Object, s.Rows[i].Object) {
				continue
			}
			if !samePurges {
				return nil
			}
			rows[i].Object = o.c.Records.Resolve(o.bucket, version.Join(rows[i].Object, s.Rows[i].Object))
		}
	}
	return &step.Slice{Rows: rows}
}

// agreed combines the replies up to the key at which the first of them ends, or until it has step.MaxSliceKeys rows. A row
// keeps its value only if all replies have it in the same version.
func agreed(replies []*step.Slice) *step.Slice {
	out := &step.Slice{}
	for _, s := range replies {
		if s.More && (!out.More || bytes.Compare(s.End, out.End) < 0) {
			out.End = s.End
			out.More = true
			out.Walked = s.Walked
		} else if !out.More {
			out.Walked = max(out.Walked, s.Walked)
		}
		out.Missing = append(out.Missing, s.Missing...)
	}
	slices.Sort(out.Missing)
	out.Missing = slices.Compact(out.Missing)
	rest := make([][]step.Row, len(replies))
	for i, s := range replies {
		rest[i] = s.Rows
	}
	for {
		row, ok := takeLeast(rest)
		if !ok || out.More && bytes.Compare(row.Key, out.End) > 0 {
			return out
		}
		if len(out.Rows) == step.MaxSliceKeys { // owners that have missed different writes have more keys than any one
			out.End = out.Rows[len(out.Rows)-1].Key
			out.More = true
			return out
		}
		out.Rows = append(out.Rows, row)
	}
}

// takeLeast removes the least key from the front of each list that has it, and returns its row.
func takeLeast(lists [][]step.Row) (row step.Row, ok bool) {
	for _, l := range lists {
		if len(l) > 0 && (!ok || bytes.Compare(l[0].Key, row.Key) < 0) {
			row = l[0]
			ok = true
		}
	}
	same := 0
	for i, l := range lists {
		if len(l) == 0 || !bytes.Equal(l[0].Key, row.Key) {
			continue
		}
		lists[i] = l[1:]
		if l[0].Gen == row.Gen {
			same++
			row.Object = cmp.Or(row.Object, l[0].Object)
		}
	}
	if same < len(lists) {
		row.Object = nil
	}
	return row, ok
}

// OnScan replies with one slice of the partition's live keys.
func (c *Requests) OnScan(m *step.Scan) {
	reply := &step.ScanReply{Header: m.ReplyHeader()}
	bucket, why := c.admit(&m.Header, m.Bucket, false)
	if why == quorum.ReasonNone {
		why = c.checkOwner(m.Partition, bucket)
	}
	switch {
	case why != quorum.ReasonNone:
	case c.LoadsFull():
		why = quorum.ReasonOverloaded
	}
	if why != quorum.ReasonNone {
		reply.Reason = why
		c.Send(reply)
		return
	}
	behind := c.convergence.IsBehind(m.Partition)
	query := step.RecordsQuery{Listing: kernel.ScanListing(m)}
	if !behind { // otherwise its tombstones are joined with the slices of other owners
		query.LiveAtMS = c.Now().Cluster.EarliestMS
	}
	c.Load(kernel.ScanLoad(m, query), func(l *step.Loaded) {
		if l.Err != nil {
			reply.Reason = quorum.ReasonCorrupt
			c.Send(reply)
			return
		}
		reply.Rows = l.Rows
		reply.Last = l.Last.Key
		reply.More = l.More
		reply.Behind = behind
		c.Send(reply)
	})
}
