package listing

import (
	"bytes"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
)

// ScanTimeout is how long to wait for an owner before trying the next. The last owner has until just before
// the deadline; then the page is returned without its partition.
const ScanTimeout = 700 * time.Millisecond

const (
	leastSlice = 8
	// Each slice of a partition is sliceGrowth times as long as the one before. A partition that holds most of
	// the page, or many tombstones, then takes only a few round trips (G3).
	sliceGrowth = 4
	// A page asks for no further slices once it has passed about MaxDeadKeys, and ends with a cursor.
	MaxDeadKeys = 128 << 10
)

// Listings coordinates the listings of a shard's clients. Each is an op of its own.
type Listings struct{ *kernel.Kernel }

// New returns the coordinator of a shard's listings.
func New(k *kernel.Kernel) *Listings { return &Listings{k} }

// listOp is a request for one page.
type listOp struct {
	c          *Listings
	id         uint64
	origin     kernel.Origin
	req        *step.Request
	bucket     *hashring.Bucket
	partitions []partition
	open       int // outstanding slice requests
	rows       []step.ListRow
	bytes      int // total size of rows
	dead       int // about how many dead keys the slices have passed
	complete   bool
	slice      int  // rows in each partition's first slice
	held       bool // some partitions wait until others have answered
	deadline   time.Duration

	askedAt    time.Duration // when the latest slices were asked for
	deadBefore int           // dead at that time
}

type partition struct {
	owners []hashring.SID // not tried
	from   hashring.SID   // the owner being asked; zero: none
	since  time.Duration
	rows   []step.Row
	slice  int // rows to ask for next
	cursor []byte
	more   bool

	behind   []*step.ScanReply // replies for the next slice from owners that are behind
	majority int               // of all owners
}

// Begin starts a client's request for one page.
func (c *Listings) Begin(to kernel.Origin, r *step.Request, bucket *hashring.Bucket) {
	o := &listOp{c: c, origin: to, req: r, bucket: bucket, complete: true, deadline: c.DeadlineOf(r)}
	n := len(c.Ring().Partitions)
	o.partitions = make([]partition, n)
	o.slice = firstSlice(r.List.Limit, n, c.Now().RoundTrip)
	o.id = c.Ops.Add(o)
	c.SetTimer(o.deadline, o.id, kernel.TimerDeadline)
	c.SetTimer(c.Mono()+c.scanTimeout(), o.id, kernel.TimerLate)
	for i := range o.partitions {
		p := &o.partitions[i]
		if bucket.Mode == hashring.Strong {
			p.owners = c.StrongOwners(uint32(i))
		} else {
			p.owners = c.listOrder(c.Ring().Filled(uint32(i), c.Ring().Counted(bucket, uint32(i))))
		}
		o.complete = o.complete && len(c.Ring().Missing(uint32(i), bucket)) == 0
		p.majority = hashring.Majority(len(p.owners))
		p.cursor = r.List.After
		p.more = true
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

// listOrder returns the owners nearest first, beginning with this store if it is one.
func (c *Listings) listOrder(owners []hashring.SID) []hashring.SID {
	out := make([]hashring.SID, 0, len(owners))
	for _, s := range owners {
		if s == c.Self() {
			out = append(out, s)
		}
	}
	for _, s := range owners {
		if s != c.Self() {
			out = append(out, s)
		}
	}
	c.Near.Sort(out)
	return out
}

// ask requests the partition's next slice. If no owner is left, it makes do with those that are behind, or
// marks the page incomplete.
func (o *listOp) ask(i int) {
	p := &o.partitions[i]
	if p.from.IsZero() {
		o.open++
	}
	next := o.c.Peers.Pick(p.owners)
	if next < 0 && len(p.behind) > 0 {
		o.complete = o.complete && len(p.behind) >= p.majority
		o.take(p, o.combineBehind(p.behind))
		return
	}
	if next < 0 {
		p.from = hashring.SID{}
		p.more = false
		o.complete = false
		o.open--
		return
	}
	p.owners[0], p.owners[next] = p.owners[next], p.owners[0]
	p.from = p.owners[0]
	p.since = o.c.Mono()
	l := &o.req.List
	m := &step.Scan{
		Header:  step.Header{To: p.from, ID: o.id, Partition: uint32(i)},
		Bucket:  o.bucket.ID,
		Prefix:  l.Prefix,
		Start:   l.Start,
		End:     l.End,
		Reverse: l.Reverse,
		Limit:   uint32(p.slice),
		Values:  l.Values,
	}
	switch {
	case !l.Reverse:
		m.After = p.cursor
	case p.cursor != nil && (len(l.End) == 0 || bytes.Compare(p.cursor, l.End) < 0):
		m.End = p.cursor
	}
	o.c.Send(m)
}

func (o *listOp) OnMessage(message step.Message) {
	m, ok := message.(*step.ScanReply)
	if !ok || int(m.Partition) >= len(o.partitions) {
		return
	}
	p := &o.partitions[m.Partition]
	if p.from != m.From {
		return
	}
	if m.Reason != quorum.ReasonNone {
		o.retry(int(m.Partition))
		o.settle()
		return
	}
	// A message that was delivered twice brings an earlier slice again.
	if len(m.Last) > 0 && o.seen(p, m.Last) {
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
func (o *listOp) seen(p *partition, key []byte) bool {
	return p.cursor != nil && step.CompareKeys(key, p.cursor, o.req.List.Reverse) <= 0
}

// take accepts m as the partition's next slice.
func (o *listOp) take(p *partition, m *step.ScanReply) {
	for _, passedOver := range p.behind {
		p.owners = append(p.owners, passedOver.From) // as a last resort for the next slice
	}
	p.behind = nil
	p.from = hashring.SID{}
	o.open--
	endsAtDeadKey := m.More && (len(m.Rows) == 0 || !bytes.Equal(m.Rows[len(m.Rows)-1].Key, m.Last))
	if endsAtDeadKey {
		o.dead += step.MaxDeadFor(p.slice)
	}
	rows := m.Rows
	for len(rows) > 0 && o.seen(p, rows[0].Key) {
		rows = rows[1:]
	}
	for i := range rows {
		if o.req.List.Values {
			o.c.Turns.Observe(rows[i].Size())
		}
	}
	if len(p.rows) > 0 {
		rows = slices.Concat(p.rows, rows)
	}
	p.rows = rows
	p.more = m.More
	if !plant.Is(plant.ListSlicesStaySmall) {
		p.slice = min(sliceGrowth*p.slice, protocol.MaxListLimit)
	}
	if len(m.Last) > 0 {
		p.cursor = m.Last
	}
	if _, _, ok := step.SplitStripeKey(p.cursor); ok { // reading through all stripes could take longer than any deadline
		p.cursor = step.StripeKey(nil, step.MaxStripes)
		if o.req.List.Reverse {
			p.cursor = []byte(protocol.StripePrefix)
		}
	}
}

// retry asks the partition's next owner, from the same cursor.
func (o *listOp) retry(i int) {
	o.partitions[i].owners = o.partitions[i].owners[1:]
	o.ask(i)
}

// settle merges what has arrived once no slice is awaited, and then ends the page or asks for more.
func (o *listOp) settle() {
	for o.open == 0 || o.held {
		if o.open == 0 {
			finished := o.merge()
			if finished || o.passedEnough() {
				o.finish()
				return
			}
			o.askedAt = o.c.Mono()
			o.deadBefore = o.dead
		}
		o.askShort()
		if o.open > 0 {
			return
		}
	}
}

// passedEnough reports whether a page should end among dead keys: it has passed many, or the next slices, which are longer,
// would probably come too late and only delay the client's next request.
func (o *listOp) passedEnough() bool {
	if o.dead == o.deadBefore {
		return false
	}
	nextTakes := sliceGrowth * (o.c.Mono() - o.askedAt)
	tooLate := o.c.Mono()+nextTakes > o.deadline
	return (tooLate || o.dead >= MaxDeadKeys) && o.end() != nil
}

// askShort asks the unfinished partitions that have no rows buffered.
// A listing with values asks a limited number at a time.
func (o *listOp) askShort() {
	width := len(o.partitions)
	if o.req.List.Values {
		width = o.c.Turns.Slices(o.slice)
	}
	enough := 1
	if o.topsUp(width) {
		enough = o.slice
	}
	o.held = false
	for i := range o.partitions {
		p := &o.partitions[i]
		switch {
		case len(p.rows) >= enough || !p.more || !p.from.IsZero():
		case o.open >= width:
			o.held = true
			return
		default:
			o.ask(i)
		}
	}
}

// topsUp reports whether the partitions that have only a few rows left are asked along with those that have
// none. Otherwise each would soon cost a round trip of its own. In one room that is cheaper than the extra rows.
func (o *listOp) topsUp(width int) bool {
	if o.c.Now().RoundTrip == 0 || width < len(o.partitions) || o.open > 0 {
		return false
	}
	return slices.ContainsFunc(o.partitions, func(p partition) bool { return len(p.rows) == 0 && p.more })
}

// merge moves the next keys to the page. It returns true when the page is finished, and false when a
// partition needs another slice.
func (o *listOp) merge() bool {
	for !o.full() {
		p := o.hindmost()
		if p == nil {
			return true
		}
		if len(p.rows) == 0 {
			return false
		}
		row := p.rows[0]
		p.rows = p.rows[1:]
		if step.IsStripe(row.Key) {
			continue
		}
		o.rows = append(o.rows, step.ListRow{Key: row.Key, Object: row.Object, Strong: row.Strong})
		o.bytes += row.Size()
	}
	return true
}

// hindmost returns the partition that may hold the listing's next key, or nil if all are finished.
func (o *listOp) hindmost() (least *partition) {
	for i := range o.partitions {
		p := &o.partitions[i]
		switch {
		case len(p.rows) == 0 && !p.more: // finished
		case p.position() == nil:
			return p
		case least == nil || step.CompareKeys(p.position(), least.position(), o.req.List.Reverse) < 0:
			least = p
		}
	}
	return least
}

// position returns the partition's next buffered key, or else the last key that its slices have covered.
func (p *partition) position() []byte {
	if len(p.rows) > 0 {
		return p.rows[0].Key
	}
	return p.cursor
}

// end returns the key up to which the merged page covers all partitions. It is nil if nothing follows, or the page has not
// got beyond its start.
func (o *listOp) end() []byte {
	p := o.hindmost()
	switch {
	case p == nil:
		return nil
	case o.full():
		return o.rows[len(o.rows)-1].Key
	case bytes.Equal(p.cursor, o.req.List.After):
		return nil
	}
	return p.cursor
}

func (o *listOp) full() bool {
	l := &o.req.List
	large := l.Values && len(o.rows) >= step.ListPageRows && o.bytes >= step.ListPageBytes
	return len(o.rows) >= l.Limit || large
}

func (o *listOp) finish() {
	o.c.Ops.Remove(o.id)
	page := &step.ListPage{Rows: o.rows, Next: o.end(), Complete: o.complete}
	o.c.Answer(o.origin, &step.Reply{List: page, Receipt: protocol.Receipt{N: len(o.partitions), Need: 1, Acks: 1, Owners: 1}})
}

func (o *listOp) OnDown(s hashring.SID) {
	for i := range o.partitions {
		if o.partitions[i].from == s {
			o.retry(i)
		}
	}
	o.settle()
}

func (o *listOp) OnTimer(k kernel.TimerKind) {
	if k == kernel.TimerDeadline {
		o.onDeadline()
		return
	}
	patience := o.c.scanTimeout()
	o.c.SetTimer(o.c.Mono()+patience, o.id, kernel.TimerLate)
	last := o.c.Mono()+patience >= o.deadline || plant.Is(plant.LateIsGone)
	for i := range o.partitions {
		p := &o.partitions[i]
		if p.from.IsZero() || o.c.Mono() < p.since+patience {
			continue
		}
		// The last owner keeps its turn until shortly before the deadline, unless the replies so far will do.
		if last || len(p.behind) >= p.majority || o.c.Peers.Pick(p.owners[1:]) >= 0 {
			o.askLast(p.from)
			o.retry(i)
		}
	}
	o.settle()
}

// askLast puts a silent store behind the other owners of the partitions that are not being asked. With large values they
// are asked a few at a time, and each would wait for it anew.
func (o *listOp) askLast(s hashring.SID) {
	if o.bucket.Mode == hashring.Strong {
		return // only the primary can answer
	}
	for i := range o.partitions {
		p := &o.partitions[i]
		if at := slices.Index(p.owners, s); at >= 0 && p.from.IsZero() {
			p.owners = append(slices.Delete(p.owners, at, at+1), s)
		}
	}
}

// onDeadline ends the page where it stands, so that the listing can go on. It fails only if it has got nowhere.
func (o *listOp) onDeadline() {
	finished := o.merge()
	if finished || o.end() != nil {
		o.finish()
		return
	}
	o.c.Ops.Remove(o.id)
	o.c.Answer(o.origin, &step.Reply{Code: protocol.ReadQuorumTimeout, Detail: "not every partition had answered by the deadline"})
}

func (o *listOp) Activity() string { return "listings" }

func (o *listOp) OnDurable() {}

// scanTimeout returns how long an owner has to answer a listing. TCP needs several round trips for a large
// reply on a connection that was idle.
func (c *Listings) scanTimeout() time.Duration { return c.Stretch(ScanTimeout, 7) }
