package core

import (
	"bytes"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
)

// A listing merges a bucket's partitions into one ordered page. Keys are spread by hash, so any partition
// may hold the next key. The listing asks one full owner per partition for a slice (R=1), merges the
// slices, and asks again when one runs out. Frames are coalesced, so asking per partition costs little
// more than asking per node. An owner that says that it is behind is passed over (list_behind.go).

// scanTimeout is how long to wait for an owner before trying the next. The last owner has until just before
// the deadline; then the page is returned without its partition.
const scanTimeout = 700 * time.Millisecond

const (
	leastSlice = 8
	// Each slice of a partition is sliceGrowth times as long as the one before. A partition that holds most of
	// the page, or many tombstones, then takes only a few round trips (G3).
	sliceGrowth = 4
)

type listOp struct {
	c        *requests
	id       uint64
	origin   origin
	req      *step.Request
	bucket   *hashring.Bucket
	parts    []listPart
	open     int // outstanding slice requests
	rows     []step.ListRow
	bytes    int // total size of rows
	complete bool
	slice    int  // rows in each partition's first slice
	held     bool // some partitions wait until others have answered
	deadline time.Duration
}

type listPart struct {
	owners []hashring.SID // not tried
	from   hashring.SID   // the owner being asked; zero: none
	since  time.Duration
	rows   []step.Row
	slice  int // rows to ask for next
	cursor []byte
	more   bool

	behind   []*step.Message // replies for the next slice from owners that are behind
	majority int             // of all owners
}

func (c *requests) startList(to origin, r *step.Request, bucket *hashring.Bucket) {
	if r.List.Ranged() && c.ring.Feature < hashring.FeatureExpiry {
		c.refuse(to, r, 0, protocol.NotSupported, "lists with an end or in reverse are not supported until all nodes are upgraded")
		return
	}
	o := &listOp{c: c, origin: to, req: r, bucket: bucket, complete: true, deadline: c.deadlineOf(r)}
	n := len(c.ring.Partitions)
	o.parts = make([]listPart, n)
	o.slice = firstSlice(r.List.Limit, n, c.now.RoundTrip)
	o.id = c.addOp(o)
	c.timers.add(o.deadline, o.id, timerDeadline)
	c.timers.add(c.now.Mono+c.scanTimeout(), o.id, timerLate)
	for i := range o.parts {
		p := &o.parts[i]
		if bucket.Mode == hashring.Strong {
			p.owners = c.strongOwners(uint32(i))
		} else {
			p.owners = c.listOrder(c.ring.Full(uint32(i), c.ring.Counted(bucket, uint32(i))))
		}
		o.complete = o.complete && len(c.ring.Missing(uint32(i), bucket)) == 0
		p.majority = hashring.Majority(len(p.owners))
		p.cursor, p.more = r.List.After, true
		p.slice = o.slice
	}
	o.settle()
}

// firstSlice returns how many rows to ask each of so many partitions for: twice its share of the page. Where round
// trips are long it adds a margin, so that hardly any partition has more of the page's keys than that.
func firstSlice(limit, partitions int, trip distance.RoundTrip) int {
	rows := 2*limit/partitions + 1
	if trip > 0 {
		rows += leastSlice
	}
	return max(leastSlice, rows)
}

// listOrder returns owners with this store, if present, moved to the front.
func (c *requests) listOrder(owners []hashring.SID) []hashring.SID {
	out := make([]hashring.SID, 0, len(owners))
	for _, s := range owners {
		if s == c.cfg.Self {
			out = append(out, s)
		}
	}
	for _, s := range owners {
		if s != c.cfg.Self {
			out = append(out, s)
		}
	}
	return out
}

// ask requests the partition's next slice. If no owner is left, it makes do with those that are behind, or
// marks the page incomplete.
func (o *listOp) ask(i int) {
	p := &o.parts[i]
	if p.from.IsZero() {
		o.open++
	}
	next := o.c.pickStore(p.owners)
	if next < 0 && len(p.behind) > 0 {
		o.complete = o.complete && len(p.behind) >= p.majority
		o.take(p, o.combineBehind(p.behind))
		return
	}
	if next < 0 {
		p.from, p.more, o.complete = hashring.SID{}, false, false
		o.open--
		return
	}
	p.owners[0], p.owners[next] = p.owners[next], p.owners[0]
	p.from, p.since = p.owners[0], o.c.now.Mono
	l := &o.req.List
	m := &step.Message{Kind: step.MsgScan, To: p.from, ID: o.id, Partition: uint32(i), Bucket: o.bucket.ID, Prefix: l.Prefix, Key: l.Start,
		End: l.End, Reverse: l.Reverse, Limit: uint32(p.slice), Values: l.Values}
	switch {
	case !l.Reverse:
		m.Cursor = p.cursor
	case p.cursor != nil && (len(l.End) == 0 || bytes.Compare(p.cursor, l.End) < 0):
		m.End = p.cursor
	}
	o.c.send(m)
}

// onScan replies with one slice of the partition's live keys.
func (c *requests) onScan(m *step.Message) {
	reply := &step.Message{Kind: step.MsgScanReply, To: m.From, ID: m.ID, Partition: m.Partition}
	bucket, why := c.admit(m)
	if why == quorum.ReasonNone {
		why = c.checkOwner(m.Partition, bucket)
	}
	switch {
	case why != quorum.ReasonNone:
	case len(c.loads) >= MaxLoads:
		why = quorum.ReasonOverloaded
	}
	if why != quorum.ReasonNone {
		reply.Reason = why
		c.send(reply)
		return
	}
	behind := c.behind(m.Partition)
	c.load(scanLoad(step.LoadRecords, m), func(l *step.Loaded) {
		if l.Err != nil {
			reply.Reason = quorum.ReasonCorrupt
			c.send(reply)
			return
		}
		if n := len(l.Rows); n > 0 {
			reply.Cursor = l.Rows[n-1].Key
		}
		for _, row := range l.Rows {
			if behind || row.Object.IsLive(c.now.Cluster.EarliestMS) {
				reply.Rows = append(reply.Rows, row)
			}
		}
		reply.More = l.More
		reply.Behind = behind
		c.send(reply)
	})
}

func (o *listOp) onMessage(m *step.Message) {
	if m.Kind != step.MsgScanReply || int(m.Partition) >= len(o.parts) {
		return
	}
	p := &o.parts[m.Partition]
	if p.from != m.From {
		return
	}
	if m.Reason != quorum.ReasonNone {
		o.retry(int(m.Partition))
		o.settle()
		return
	}
	// A message that was delivered twice brings an earlier slice again.
	if len(m.Cursor) > 0 && o.seen(p, m.Cursor) {
		return
	}
	if m.Behind {
		p.behind = append(p.behind, m)
		o.retry(int(m.Partition))
	} else {
		o.take(p, m)
	}
	o.settle()
}

// seen reports whether the partition's earlier slices have covered key.
func (o *listOp) seen(p *listPart, key []byte) bool {
	return p.cursor != nil && step.CompareKeys(key, p.cursor, o.req.List.Reverse) <= 0
}

// take accepts m as the partition's next slice.
func (o *listOp) take(p *listPart, m *step.Message) {
	for _, passedOver := range p.behind {
		p.owners = append(p.owners, passedOver.From) // as a last resort for the next slice
	}
	p.behind = nil
	p.from = hashring.SID{}
	o.open--
	rows := m.Rows
	for len(rows) > 0 && o.seen(p, rows[0].Key) {
		rows = rows[1:]
	}
	for i := range rows {
		if o.req.List.Values {
			o.c.turns.observe(rows[i].Size())
		}
	}
	if len(p.rows) > 0 {
		rows = slices.Concat(p.rows, rows)
	}
	p.rows, p.more = rows, m.More
	if !plant.Is(plant.ListSlicesStaySmall) {
		p.slice = min(sliceGrowth*p.slice, protocol.MaxListLimit)
	}
	if len(m.Cursor) > 0 {
		p.cursor = m.Cursor
	}
	if _, _, ok := step.SplitStripeKey(p.cursor); ok { // reading through all stripes could take longer than any deadline
		p.cursor = step.StripeKey(nil, step.MaxStripes)
		if o.req.List.Reverse {
			p.cursor = []byte(step.StripePrefix)
		}
	}
}

// retry asks the partition's next owner, from the same cursor.
func (o *listOp) retry(i int) {
	o.parts[i].owners = o.parts[i].owners[1:]
	o.ask(i)
}

// settle merges as long as every unfinished partition has rows buffered.
func (o *listOp) settle() {
	for o.open == 0 || o.held {
		short := o.askShort()
		switch {
		case o.open > 0:
			return
		case short: // no owner was left to ask
		case o.merge():
			o.finish()
			return
		}
	}
}

// askShort asks the unfinished partitions that have no rows buffered, and reports whether there were any.
// A listing with values asks a limited number at a time.
func (o *listOp) askShort() (short bool) {
	width := len(o.parts)
	if o.req.List.Values {
		width = o.c.turns.slices(o.slice)
	}
	enough := 1
	if o.topsUp(width) {
		enough = o.slice
	}
	o.held = false
	for i := range o.parts {
		p := &o.parts[i]
		switch {
		case len(p.rows) >= enough || !p.more || !p.from.IsZero():
		case o.open >= width:
			o.held = true
			return true
		default:
			o.ask(i)
			short = true
		}
	}
	return short
}

// topsUp reports whether the partitions that have only a few rows left are asked along with those that have
// none. Otherwise each would soon cost a round trip of its own. In one room that is cheaper than the extra rows.
func (o *listOp) topsUp(width int) bool {
	if o.c.now.RoundTrip == 0 || width < len(o.parts) || o.open > 0 {
		return false
	}
	return slices.ContainsFunc(o.parts, func(p listPart) bool { return len(p.rows) == 0 && p.more })
}

// merge moves the next keys to the page. It returns true when the page is finished, and false when a
// partition needs another slice.
func (o *listOp) merge() bool {
	for !o.full() {
		next := -1
		for i := range o.parts {
			p := &o.parts[i]
			switch {
			case len(p.rows) == 0 && p.more:
				return false
			case len(p.rows) > 0 && (next < 0 || step.CompareKeys(p.rows[0].Key, o.parts[next].rows[0].Key, o.req.List.Reverse) < 0):
				next = i
			}
		}
		if next < 0 {
			return true
		}
		row := o.parts[next].rows[0]
		o.parts[next].rows = o.parts[next].rows[1:]
		if step.IsStripe(row.Key) {
			continue
		}
		o.rows = append(o.rows, step.ListRow{Key: row.Key, Object: row.Object, Strong: row.Strong})
		o.bytes += row.Size()
	}
	return true
}

func (o *listOp) full() bool {
	l := &o.req.List
	return len(o.rows) >= l.Limit || l.Values && len(o.rows) >= step.ListPageRows && o.bytes >= step.ListPageBytes
}

func (o *listOp) finish() {
	delete(o.c.ops, o.id)
	page := &step.ListPage{Rows: o.rows, Complete: o.complete}
	for i := range o.parts {
		if (len(o.parts[i].rows) > 0 || o.parts[i].more) && len(o.rows) > 0 {
			page.Next = o.rows[len(o.rows)-1].Key
		}
	}
	o.c.answer(o.origin, &step.Reply{List: page, Receipt: quorum.Receipt{N: len(o.parts), Need: 1, Acks: 1, Owners: 1}})
}

func (o *listOp) onDown(s hashring.SID) {
	for i := range o.parts {
		if o.parts[i].from == s {
			o.retry(i)
		}
	}
	o.settle()
}

func (o *listOp) onTimer(k timerKind) {
	if k == timerDeadline && len(o.rows) > 0 { // a short page lets the listing go on
		o.finish()
		return
	}
	if k == timerDeadline {
		delete(o.c.ops, o.id)
		o.c.answer(o.origin, &step.Reply{Code: protocol.ReadQuorumTimeout, Detail: "not every partition had answered by the deadline"})
		return
	}
	patience := o.c.scanTimeout()
	o.c.timers.add(o.c.now.Mono+patience, o.id, timerLate)
	last := o.c.now.Mono+patience >= o.deadline || plant.Is(plant.LateIsGone)
	for i := range o.parts {
		p := &o.parts[i]
		late := !p.from.IsZero() && o.c.now.Mono >= p.since+patience
		if late && (last || len(p.behind) >= p.majority || o.c.pickStore(p.owners[1:]) >= 0) {
			o.retry(i)
		}
	}
	o.settle()
}

func (o *listOp) onDurable() {}

// scanTimeout returns how long an owner has to answer a listing. TCP needs several round trips for a large
// reply on a connection that was idle.
func (c *requests) scanTimeout() time.Duration { return c.now.RoundTrip.Stretch(scanTimeout, 7) }
