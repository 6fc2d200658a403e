package watch

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

const (
	// watchBytes is the size of unpulled changes at which a watch stops polling.
	watchBytes = 256 << 10
	// updateBytes is what an Update or a Row counts for, besides keys and values.
	updateBytes = 128
	// watchIdle is how long a watch is kept without a pull.
	watchIdle = 30 * time.Second
)

// Watches holds the watches of this shard's clients.
type Watches struct {
	*kernel.Kernel
	byID  map[uint64]*watch
	due   []*watch // to be advanced at the end of the step
	bytes int      // of all unpulled changes
}

// New returns a shard's set of watches, which is empty.
func New(k *kernel.Kernel) *Watches { return &Watches{Kernel: k, byID: map[uint64]*watch{}} }

// Len returns the number of watches. Each is one of the kernel's ops.
func (c *Watches) Len() int { return len(c.byID) }

// watch follows one prefix of one bucket for one client.
type watch struct {
	c          *Watches
	id         uint64 // key in ops
	req        step.WatchRequest
	strong     bool
	partitions []partition
	next       int // the partition whose turn is next
	polls      uint64
	due        bool
	wake       time.Duration // when its timer fires; 0: none is set
	stalled    time.Duration // since when it has waited for the position of an unavailable partition; 0: it does not
	out        step.Changes
	bytes      int  // of out
	news       bool // out has something that must not wait
	pull       *kernel.Origin
	pullEnd    time.Duration // the deadline of pull or, without one, the end of the watch
}

// OnPull handles an OpWatch.
func (c *Watches) OnPull(to kernel.Origin, r *step.Request) {
	o := c.byID[r.Watch.ID]
	bucket, found := c.Ring().BucketByID(r.Watch.Bucket)
	switch {
	case r.Watch.Close:
		if o != nil {
			o.end(protocol.Draining, "the watch was closed")
		}
		c.Answer(to, &step.Reply{})
		return
	case o != nil && o.pull != nil, r.Watch.From != nil && len(r.Watch.From) != len(c.Ring().Partitions):
		c.Refuse(to, r, 0, protocol.InvalidArgument, "the watch is already being read, or its positions do not match the ring")
		return
	case o != nil:
	case !found && c.Ring().Version < uint64(r.Watch.Bucket):
		c.Refuse(to, r, 0, protocol.Starting, "this node does not know the bucket yet")
		return
	case !found:
		c.Refuse(to, r, 0, protocol.BucketNotFound, "the bucket was deleted")
		return
	default:
		o = &watch{c: c, req: *r.Watch, strong: bucket.Mode == hashring.Strong}
		o.id = c.Ops.Add(o)
		o.req.From = nil
		c.byID[o.req.ID] = o
		o.partitions = make([]partition, len(c.Ring().Partitions))
		o.begin(r.Watch.From)
		if r.Watch.From != nil && !c.InHistory(r.Watch.History) {
			o.reset()
		}
	}
	o.pull = &to
	o.pullEnd = c.DeadlineOf(r)
	o.touch()
}

// begin starts all partitions at their positions in from, or anew if it is nil.
func (o *watch) begin(from []step.Position) {
	o.out = step.Changes{}
	o.charge(-o.bytes)
	for i := range o.partitions {
		p := &o.partitions[i]
		*p = partition{
			behind:    true,
			served:    p.served, // a reset does not change which partitions are available
			following: pollTrack{limit: kernel.BriefBytes, held: p.following.held},
			scanning:  pollTrack{limit: kernel.BriefBytes},
		}
		if from != nil && from[i].Open {
			p.at = from[i]
		} else if o.req.Initial {
			p.at.Scan = step.ScanLive
		}
	}
	if from == nil { // it will be shown nothing that is older than itself, except current values
		o.req.SinceMS = 0
	}
}

// reset begins the watch anew. Answers to earlier polls no longer match.
func (o *watch) reset() {
	o.begin(nil)
	o.out.Reset = true
}

// add queues an update for the next pull.
func (o *watch) add(u step.Update) {
	o.out.Updates = append(o.out.Updates, u)
	o.charge(updateBytes)
	for i := range u.Rows {
		o.charge(updateBytes + len(u.Rows[i].Key) + u.Rows[i].Size())
	}
	o.news = o.news || len(u.Rows) > 0 || o.bytes >= watchBytes
}

func (o *watch) charge(bytes int) { o.bytes, o.c.bytes = o.bytes+bytes, o.c.bytes+bytes }

// touch has the watch advanced at the end of the step, once for all of the step's events.
func (o *watch) touch() {
	if !o.due {
		o.due = true
		o.c.due = append(o.c.due, o)
	}
}

// AdvanceDue advances the watches that this step has touched.
func (c *Watches) AdvanceDue() {
	for _, o := range c.due {
		o.due = false
		if c.Ops.Has(o.id) {
			o.advance()
		}
	}
	clear(c.due)
	c.due = c.due[:0]
}

// advance answers the pull if that is due, sends the polls that are due, and sets the timer.
func (o *watch) advance() {
	now := o.c.Mono()
	// When memory is short, watches that are not being pulled are dropped. Their next pull begins them again.
	inTheWay := o.bytes > 0 && o.c.bytes > o.c.Config().WatchBytes/o.c.Config().Shards
	if o.pull == nil && (now >= o.pullEnd || inTheWay) {
		o.end(protocol.OK, "")
		return
	}
	s := o.survey()
	availabilityChanged := (s.unavailable == 0) != (o.out.Unavailable == 0)
	opened := s.open && !o.out.Open
	caughtUp := s.synced && !o.out.Synced
	o.news = o.news || opened || caughtUp || availabilityChanged
	o.out.Open = s.open
	o.out.Synced = s.synced
	o.out.Unavailable = s.unavailable
	// Until every partition has been tried, the count of the unavailable ones means little.
	settled := s.open && s.tried
	urgent := o.out.Reset || o.news && settled
	if o.pull != nil && (urgent || now >= o.pullEnd) {
		out := o.out
		out.History = o.c.History()
		o.c.Answer(*o.pull, &step.Reply{Changes: &out})
		o.pull = nil
		o.pullEnd = now + watchIdle
		o.out.Reset = false
		o.out.Updates = nil
		o.news = false
		o.charge(-o.bytes)
	}
	if wake := kernel.Soonest(o.pullEnd, o.pollDue(s)); o.wake <= now || wake < o.wake {
		o.wake = wake
		o.c.SetTimer(wake, o.id, kernel.TimerRetry)
	}
}

// end forgets the watch, and refuses its pull if there is one.
func (o *watch) end(code protocol.Code, detail string) {
	o.c.Ops.Remove(o.id)
	delete(o.c.byID, o.req.ID)
	o.charge(-o.bytes)
	if o.pull != nil {
		o.c.Refuse(*o.pull, o.pull.Request(), 0, code, detail)
	}
}

// each calls f for every watch.
func (c *Watches) each(f func(*watch)) {
	for _, id := range kernel.SortedKeys(c.byID) {
		f(c.byID[id])
	}
}

// Drain ends all watches.
func (c *Watches) Drain() {
	c.each(func(o *watch) { o.end(protocol.Draining, "this node is stopping") })
}

// OnRing ends the watches of deleted buckets, and gives up the polls of stores that are no longer sources.
func (c *Watches) OnRing(old *hashring.Ring) {
	c.each(func(o *watch) {
		if _, ok := c.Ring().BucketByID(o.req.Bucket); !ok {
			o.end(protocol.BucketNotFound, "the bucket was deleted")
			return
		}
		o.giveUp(func(p uint32, s hashring.SID) bool {
			return !c.Ring().Kept(p, old) && !slices.Contains(o.sources(p), s)
		})
	})
}

// OnView gives up the polls of stores that gossip has declared dead.
func (c *Watches) OnView() {
	c.each(func(o *watch) { o.giveUp(func(_ uint32, s hashring.SID) bool { return !c.Peers.Alive(s) }) })
}

func (o *watch) OnDown(store hashring.SID) {
	o.giveUp(func(_ uint32, s hashring.SID) bool { return s == store })
}

func (o *watch) OnTimer(kernel.TimerKind) { o.touch() }
func (o *watch) Activity() string         { return "watches" }

func (o *watch) OnDurable() {}
