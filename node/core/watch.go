package core

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// A watch lives at the node that its client is connected to. The front end pulls its changes with one OpWatch
// after another, and the watch polls its sources only while it has room for their answers (N6). It keeps nothing
// that its positions do not imply, so any node can continue it.

const (
	// watchBytes is the size of unpulled changes at which a watch stops polling.
	watchBytes = 256 << 10
	// updateBytes is what an Update or a Row counts for, besides keys and values.
	updateBytes = 128
	// maxUnpulled limits the unpulled changes of a node. Above it, watches that are not being pulled are dropped.
	// Their next pull begins them again.
	maxUnpulled = 64 << 20
	// watchIdle is how long a watch is kept without a pull.
	watchIdle = 30 * time.Second
)

// watchers holds the watches of this shard's clients.
type watchers struct {
	*kernel
	byID  map[uint64]*watchOp
	due   []*watchOp // to be advanced at the end of the step
	bytes int        // of all unpulled changes
}

type watchOp struct {
	c       *watchers
	id      uint64 // key in ops
	req     step.WatchRequest
	strong  bool
	parts   []watchPart
	next    int // the partition whose turn is next
	polls   uint64
	due     bool
	wake    time.Duration // when its timer fires; 0: none is set
	out     step.Changes
	bytes   int  // of out
	news    bool // out has something that must not wait
	pull    *origin
	pullEnd time.Duration // the deadline of pull or, without one, the end of the watch
}

// onPull handles an OpWatch.
func (c *watchers) onPull(to origin, r *step.Request) {
	o := c.byID[r.Watch.ID]
	bucket, found := c.ring.BucketByID(r.Watch.Bucket)
	switch {
	case r.Watch.Close:
		if o != nil {
			o.end(protocol.Draining, "the watch was closed")
		}
		c.answer(to, &step.Reply{})
		return
	case o != nil && o.pull != nil, r.Watch.From != nil && len(r.Watch.From) != len(c.ring.Partitions):
		c.refuse(to, r, 0, protocol.InvalidArgument, "the watch is already being read, or its positions do not match the ring")
		return
	case o != nil:
	case c.ring.Feature < hashring.FeatureExpiry:
		c.refuse(to, r, 0, protocol.NotSupported, "watches are not supported until all nodes are upgraded")
		return
	case !found && c.ring.Version < uint64(r.Watch.Bucket):
		c.refuse(to, r, 0, protocol.Starting, "this node does not know the bucket yet")
		return
	case !found:
		c.refuse(to, r, 0, protocol.BucketNotFound, "the bucket was deleted")
		return
	default:
		o = &watchOp{c: c, req: *r.Watch, strong: bucket.Mode == hashring.Strong}
		o.id, o.req.From, c.byID[o.req.ID] = c.addOp(o), nil, o
		o.parts = make([]watchPart, len(c.ring.Partitions))
		o.begin(r.Watch.From)
		if r.Watch.From != nil && !c.inHistory(r.Watch.History) {
			o.reset()
		}
	}
	o.pull, o.pullEnd = &to, c.deadlineOf(r)
	o.touch()
}

// begin starts all partitions at their positions in from, or anew if it is nil.
func (o *watchOp) begin(from []step.Position) {
	o.out = step.Changes{}
	o.charge(-o.bytes)
	for i := range o.parts {
		p := &o.parts[i]
		*p = watchPart{
			behind:    true,
			served:    p.served, // a reset does not change which partitions are available
			following: pollTrack{limit: briefBytes, held: p.following.held},
			scanning:  pollTrack{limit: briefBytes},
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
func (o *watchOp) reset() {
	o.begin(nil)
	o.out.Reset = true
}

// add queues an update for the next pull.
func (o *watchOp) add(u step.Update) {
	o.out.Updates = append(o.out.Updates, u)
	o.charge(updateBytes)
	for i := range u.Rows {
		o.charge(updateBytes + len(u.Rows[i].Key) + u.Rows[i].Size())
	}
	o.news = o.news || len(u.Rows) > 0 || o.bytes >= watchBytes
}

func (o *watchOp) charge(bytes int) { o.bytes, o.c.bytes = o.bytes+bytes, o.c.bytes+bytes }

// touch has the watch advanced at the end of the step, once for all of the step's events.
func (o *watchOp) touch() {
	if !o.due {
		o.due, o.c.due = true, append(o.c.due, o)
	}
}

// advanceDue advances the watches that this step has touched.
func (c *watchers) advanceDue() {
	for _, o := range c.due {
		if o.due = false; c.ops[o.id] != nil {
			o.advance()
		}
	}
	clear(c.due)
	c.due = c.due[:0]
}

// advance answers the pull if that is due, sends the polls that are due, and sets the timer.
func (o *watchOp) advance() {
	now := o.c.now.Mono
	if o.pull == nil && (now >= o.pullEnd || o.bytes > 0 && o.c.bytes > maxUnpulled/o.c.cfg.Shards) {
		o.end(protocol.OK, "")
		return
	}
	s := o.survey()
	availabilityChanged := (s.unavailable == 0) != (o.out.Unavailable == 0)
	o.news = o.news || s.open && !o.out.Open || s.synced && !o.out.Synced || availabilityChanged
	o.out.Open = s.open
	o.out.Synced = s.synced
	o.out.Unavailable = s.unavailable
	// Until every partition has been tried, the count of the unavailable ones means little.
	urgent := o.out.Reset || o.news && s.open && s.tried
	if o.pull != nil && (urgent || now >= o.pullEnd) {
		out := o.out
		out.History = o.c.history()
		o.c.answer(*o.pull, &step.Reply{Changes: &out})
		o.pull, o.pullEnd, o.out.Reset, o.out.Updates, o.news = nil, now+watchIdle, false, nil, false
		o.charge(-o.bytes)
	}
	if wake := soonest(o.pullEnd, o.pollDue(s)); o.wake <= now || wake < o.wake {
		o.wake = wake
		o.c.timers.add(wake, o.id, timerRetry)
	}
}

// end forgets the watch, and refuses its pull if there is one.
func (o *watchOp) end(code protocol.Code, detail string) {
	delete(o.c.ops, o.id)
	delete(o.c.byID, o.req.ID)
	o.charge(-o.bytes)
	if o.pull != nil {
		o.c.refuse(*o.pull, o.pull.req, 0, code, detail)
	}
}

// each calls f for every watch.
func (c *watchers) each(f func(*watchOp)) {
	for _, id := range sortedKeys(c.byID) {
		f(c.byID[id])
	}
}

// drain ends all watches.
func (c *watchers) drain() {
	c.each(func(o *watchOp) { o.end(protocol.Draining, "this node is stopping") })
}

// onRing ends the watches of deleted buckets, and gives up the polls of stores that are no longer sources.
func (c *watchers) onRing(old *hashring.Ring) {
	c.each(func(o *watchOp) {
		if _, ok := c.ring.BucketByID(o.req.Bucket); !ok {
			o.end(protocol.BucketNotFound, "the bucket was deleted")
			return
		}
		o.giveUp(func(p uint32, s hashring.SID) bool { return !c.ring.Kept(p, old) && !slices.Contains(o.sources(p), s) })
	})
}

// onView gives up the polls of stores that gossip has declared dead.
func (c *watchers) onView() {
	c.each(func(o *watchOp) { o.giveUp(func(_ uint32, s hashring.SID) bool { return !c.alive(s) }) })
}

func (o *watchOp) onDown(store hashring.SID) {
	o.giveUp(func(_ uint32, s hashring.SID) bool { return s == store })
}

func (o *watchOp) onTimer(timerKind) { o.touch() }
func (o *watchOp) onDurable()        {}
