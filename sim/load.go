package sim

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
	"github.com/quoratedb/quorate/sim/check"
)

// load models the clients. It is open-loop: operations arrive at a rate independent of the replies.
type load struct {
	rand        *rand.Rand
	clients     []*client
	picks       []int // workload indexes, repeated by weight
	history     []check.Op
	open        map[*call]bool // calls that await a reply
	idSeq       int
	reqSeq      uint64
	made        int // number of operations issued
	valueSeq    int
	boost       float64 // rate multiplier
	hasty       bool    // use short timeouts
	stopped     bool
	mustSucceed bool // see checkSuccess
	okOps       int
	counts      outcomes

	burstRand *rand.Rand

	requestLost, replyLost float64 // loss probabilities between client and node

	frames   framesClient
	keyTexts map[strong.RequestID]string // Idempotency-Keys in text form

	adds  map[string]int        // number of increments requested, by counter
	locks map[string]*lockOrder // held locks, by key
}

// outcomes counts how operations ended.
type outcomes struct {
	Reads       int `json:"reads"`
	ReadsFailed int `json:"reads_failed"`
	Acked       int `json:"acked"`
	NotApplied  int `json:"not_applied"`
	Unknown     int `json:"unknown"`
}

// client holds the contexts and versions that one client has seen.
type client struct {
	id     int
	tokens map[*keyTruth]*token
	strong map[string]strongSeen
}

// token is a client's causal context, with the versions it really covers.
type token struct {
	text   string
	knows  []*mint
	values []string // the values that the client saw, for the history
}

// call is one request at a node.
type call struct {
	op      int // index in the history
	client  *client
	node    *node
	req     *step.Request
	key     *keyTruth
	att     *attempt
	token   *token // sent with the request
	began   time.Duration
	tries   int
	done    bool
	reply   *step.Reply
	ring    *hashring.Ring // the node's ring when the request was sent
	strict  bool
	steady  bool // strict, and R is a majority
	mustSee version.Vector
	strong  *strongTry   // set for the strong bucket
	counter *counterCall // set for a counter in an eventual bucket
	then    func()       // completion callback, for scenarios
}

func (l *load) ids() int { l.idSeq++; return l.idSeq }

func (l *load) start(w *World) {
	l.rand = stream(w.opt.Seed, forClients)
	l.open = map[*call]bool{}
	l.boost = 1
	l.burstRand = stream(w.opt.Seed, forBursts)
	l.adds = map[string]int{}
	l.locks = map[string]*lockOrder{}
	l.keyTexts = map[strong.RequestID]string{}
	for i := range w.draw.Clients {
		l.clients = append(l.clients, &client{id: i, tokens: map[*keyTruth]*token{}})
	}
	for i := range workloads {
		for range w.draw.Workloads[workloads[i].name] {
			if workloads[i].make != nil {
				l.picks = append(l.picks, i)
			}
		}
	}
	w.startWatchers()
	if len(l.picks) > 0 {
		w.after(time.Second, event{kind: evClient})
	}
}

// next issues one operation and schedules the next.
func (l *load) next(w *World) {
	if l.exhausted(w) {
		return
	}
	w.after(between(l.rand, 0, time.Duration(2*float64(time.Second)/(w.draw.Rate*l.boost))), event{kind: evClient})
	if len(l.open) >= maxOpen {
		return
	}
	o := order{w: w, r: l.rand, client: l.clients[l.rand.IntN(len(l.clients))]}
	wl := &workloads[l.picks[l.rand.IntN(len(l.picks))]]
	wl.make(&o)
	l.make(&o)
	l.maybeBurst(&o, wl, o.node)
}

// exhausted reports whether the clients issue no more operations.
func (l *load) exhausted(w *World) bool {
	return l.stopped || w.opt.MaxOps > 0 && l.made >= w.opt.MaxOps
}

// maxOpen limits the number of outstanding calls.
const maxOpen = 2000

// make sends the operation that a workload generated.
func (l *load) make(o *order) {
	if o.req.Op == 0 {
		return
	}
	w := o.w
	node := o.node
	for range w.nodes { // try other nodes if this one is down
		if node != nil && node.up {
			break
		}
		node = w.nodes[l.rand.IntN(len(w.nodes))]
	}
	if !node.up {
		return
	}
	if l.hasty {
		o.req.Timeout = between(l.rand, time.Millisecond, 50*time.Millisecond)
	}
	l.made++
	if o.counter != nil {
		if c := l.askCounter(w, node, o.client, &o.req, o.counter); o.again {
			l.retryIncrement(w, o.r, c)
		}
		return
	}
	o.node = node
	c := l.ask(w, node, o.client, &o.req, o.token)
	if c.strong != nil {
		c.strong.lock = o.lock
		return
	}
	if to := w.nodes[l.rand.IntN(len(w.nodes))]; o.again && c.att != nil && to.up { // the same write twice, on purpose
		w.probe.hit(pAskedTwice)
		c.att.unsure = true
		l.history[c.op].Resent = true
		req := o.req
		l.send(w, &call{op: c.op, client: c.client, node: to, req: &req, key: c.key, att: c.att, token: c.token, began: w.now, tries: 2})
	}
}

// ask records an operation and sends its request to n.
func (l *load) ask(w *World, n *node, by *client, req *step.Request, with *token) *call {
	ring := w.auth.ringAt(w.auth.state.Version)
	b, ok := ring.Bucket(req.Bucket)
	if ok && b.Mode == hashring.Strong && req.Op != protocol.OpList {
		return l.askStrong(w, n, by, req, b, ring)
	}
	c := &call{client: by, node: n, req: req, op: -1, began: w.now, token: with}
	if ok && len(req.Key) > 0 {
		c.key = w.truth.key(b, req.Key, ring.PartitionOf(protocol.Hash(req.Bucket, req.Key)))
		l.openOp(w, c, b, ring)
	}
	l.send(w, c)
	return c
}

// openOp records a single-key operation before it is sent.
func (l *load) openOp(w *World, c *call, b *hashring.Bucket, ring *hashring.Ring) {
	req := c.req
	kt := c.key
	n := c.node
	owners := ring.Counted(b, kt.partition)
	rq, wq := ring.Quorum(kt.partition, owners)
	full := len(ring.Filled(kt.partition, owners))
	byDefault := wq
	need := func(asked protocol.Count, def int) int {
		switch {
		case asked == protocol.All:
			return full
		case asked > 0:
			return int(asked)
		case def > 0:
			return def
		}
		return max(1, byDefault)
	}
	sloppy := b.Sloppy
	if req.Sloppy != protocol.Unset {
		sloppy = req.Sloppy == protocol.Yes
	}
	wr := need(req.W, b.W)
	byDefault = rq
	r := need(req.R, b.R)
	byDefault = wq
	op := check.Op{Client: c.client.id, Bucket: kt.name, Key: kt.key, Call: w.now, Node: c.node.name}
	switch req.Op {
	case protocol.OpGet:
		op.Kind = check.Read
		if known := n.bucketKnown(b.Name); req.R == 0 && known != nil && known.R > 0 {
			r = min(r, known.R) // n may not have heard that the default was raised
		}
		// While owners are missing, only the default R is sure to overlap earlier acked writes. A minority
		// may consist entirely of stores that do not know they were replaced.
		majority := 2*r > owners && (req.R <= 0 || 2*r > n.ownersKnown(b.Name, kt.partition))
		onlyToAll := len(kt.attempts) > 0 && !slices.ContainsFunc(kt.attempts, func(a *attempt) bool { return !a.toAll || a.sloppy })
		quorumsOverlap := !sloppy && (r+need(0, b.W) > full || onlyToAll)
		coversAllOwners := full == owners || r >= rq
		c.strict = quorumsOverlap && coversAllOwners && (majority || n.knowsStage(ring, kt.partition))
		oneOfSeveral := func(a *attempt) bool { return a.need == 1 && max(owners, a.owners) > 1 }
		if len(ring.Partitions[kt.partition].Absent) > 0 && slices.ContainsFunc(kt.attempts, oneOfSeveral) {
			c.strict = false // V14: the absent store may be the only one that acknowledged a write
		}
		// A write's W may have been enough for this R only while an owner was building. The default R and w=all
		// allow for that (E13).
		outgrown := func(a *attempt) bool { return a.outcome == protocol.Applied && !a.toAll && r+a.need <= full }
		if r < rq && slices.ContainsFunc(kt.attempts, outgrown) {
			c.strict = false
		}
		// Two reads overlap only if 2R>N. Without that, a read may miss an unacked write that an earlier
		// read returned.
		c.steady = c.strict && 2*r > full
		c.mustSee = kt.mustSee(c.steady)
		op.Level, op.Outcome = level(r, full, c.steady), check.Failed
		if req.HasAfter && c.token != nil {
			op.Level = check.Session
			op.Session = c.token.values
		}
	case protocol.OpPut, protocol.OpDelete:
		if req.ID.IsZero() {
			l.reqSeq++
			binary.BigEndian.PutUint64(req.ID[:], w.opt.Seed)
			binary.BigEndian.PutUint64(req.ID[8:], l.reqSeq)
		}
		a := &attempt{
			key:     kt,
			id:      req.ID,
			asked:   w.now,
			op:      len(l.history),
			value:   valueName(req.Value),
			deletes: req.Op == protocol.OpDelete,
			has:     req.HasContext,
			epoch:   w.auth.agreed(kt.partition),
			need:    wr,
			owners:  n.ownersKnown(b.Name, kt.partition),
			toAll:   req.W == protocol.All,
			sloppy:  sloppy,
			pw:      max(0, int(req.PW)),
			ttl:     cmp.Or(req.TTL, b.TTL),
		}
		if c.token != nil && req.HasContext {
			a.knows = c.token.knows
			op.HasContext, op.Context = true, c.token.values
		}
		op.HasContext = req.HasContext
		a.after = kt.ackedStamp
		for _, acked := range w.truth.acked {
			a.clock = append(a.clock, acked...)
		}
		if sloppy || r+wr <= full || wr < need(0, b.W) {
			kt.strict = false
		}
		op.Outcome = check.Unknown
		op.Kind = check.Write
		op.Value = a.value
		op.Level = level(wr, full, !sloppy && r+wr > full)
		if a.deletes {
			op.Kind = check.Delete
		}
		if old := w.truth.byID[req.ID]; old != nil { // a retry belongs to the original attempt
			c.att, c.op = old, old.op
			return
		}
		c.att = a
		w.truth.byID[req.ID] = a
		kt.attempts = append(kt.attempts, a)
	default:
		return
	}
	c.op = len(l.history)
	l.history = append(l.history, op)
}

// ownersKnown returns the number of owners in n's own ring, or 0. After the number was lowered, a numeric
// R can be a majority of the current owners and still a minority of those that n asks.
func (n *node) ownersKnown(bucket string, p uint32) int {
	if b := n.bucketKnown(bucket); b != nil {
		return n.ring.Counted(b, p)
	}
	return 0
}

// bucketKnown returns a bucket as n's own ring describes it, or nil.
func (n *node) bucketKnown(name string) *hashring.Bucket {
	if n.ring != nil && n.ring.HasRing() {
		if b, ok := n.ring.Bucket(name); ok {
			return b
		}
	}
	return nil
}

// knowsStage reports whether n's ring has the current owners of partition p.
func (n *node) knowsStage(now *hashring.Ring, p uint32) bool {
	return n.ring != nil && int(p) < len(n.ring.Partitions) && n.ring.Partitions[p].PlanEpoch() == now.Partitions[p].PlanEpoch()
}

func level(need, owners int, strict bool) check.Level {
	switch {
	case strict:
		return check.Strict
	case need >= owners:
		return check.All
	case need == 1:
		return check.One
	}
	return check.Quorum
}

// patience is how long a client waits beyond the request's deadline.
const replyGrace = 500 * time.Millisecond

// send hands the request to the node's process. It may be lost on the way.
func (l *load) send(w *World, c *call) {
	l.open[c] = true
	if c.att != nil {
		c.att.waiting++
	}
	c.req.Waiter = c
	c.tries++
	n := c.node
	c.ring = n.ring
	if w.logging() {
		w.note("client %d asks %s: %s", c.client.id, n.name, formatRequest(c))
	}
	wait := c.req.Timeout
	if wait == 0 {
		wait = step.DeadlineAt(n.farthest)
	}
	w.after(wait+replyGrace, event{kind: evGiveUp, p: c})
	if !n.up {
		w.after(time.Millisecond, event{kind: evAnswer, p: c})
		return
	}
	if chance(l.rand, l.requestLost) {
		w.probe.hit(pRequestLost)
		return
	}
	n.calls = append(n.calls, c)
	shard := n.shards[0]
	switch {
	case n.ring == nil:
	case c.key != nil:
		shard = n.shards[int(c.key.partition)%len(n.shards)]
	case c.counter != nil:
		shard = n.shards[int(c.counter.of.partition)%len(n.shards)]
	case c.strong != nil:
		shard = n.shards[int(c.strong.partition)%len(n.shards)]
	case c.req.Op == protocol.OpAtomic:
		shard = n.shards[int(n.ring.Locate(c.req.Bucket, c.req.Key))%len(n.shards)]
	}
	shard.take(l.carry(w, c))
}

// replied handles a node's reply, which may be lost on its way to the client.
func (l *load) replied(w *World, n *node, c *call, r *step.Reply) {
	for i, o := range n.calls {
		if o == c {
			n.calls[i] = n.calls[len(n.calls)-1]
			n.calls[len(n.calls)-1] = nil
			n.calls = n.calls[:len(n.calls)-1]
			break
		}
	}
	if w.logging() {
		w.note("%s answers client %d: %s", n.name, c.client.id, formatReply(c, r, r.AtMS))
	}
	w.probe.reply(w, c, r)
	if c.reply != nil {
		w.violate(Violation{
			Check:  "answers",
			Kind:   "TWICE",
			Detail: fmt.Sprintf("%s answered one request twice: %v, then %v", n.name, c.reply.Code, r.Code),
		})
	}
	l.carryBack(w, n, c, r)
	c.reply = r
	l.fits(w, c, r)
	w.truth.checkCache(n, c, r)
	if c.counter != nil {
		c.counter.replied(w, c, r)
	}
	if chance(l.rand, l.replyLost) {
		w.probe.hit(pReplyLost)
		c.reply = nil
	}
	if c.done {
		return // the client has given up
	}
	if c.reply == nil {
		return // the client keeps waiting
	}
	l.answered(w, c)
}

// fits checks that a reply is well formed.
func (l *load) fits(w *World, c *call, r *step.Reply) {
	isWrite := c.req.IsWrite()
	if isWrite != (r.Outcome != protocol.OutcomeNone) || isWrite && (r.Code == protocol.OK) != (r.Outcome == protocol.Applied) {
		w.violate(Violation{
			Check:  "answers",
			Kind:   "FORM",
			Detail: fmt.Sprintf("op %d returned %v with outcome %q", c.req.Op, r.Code, r.Outcome),
		})
	}
	if r.List != nil && !pageFits(&c.req.List, r.List.Rows) {
		w.violate(Violation{
			Check:  "answers",
			Kind:   "LIST",
			Detail: fmt.Sprintf("a page of %d keys is too long, out of order or outside its range", len(r.List.Rows)),
		})
	}
	shows := isWrite || c.req.Op == protocol.OpGet
	answered := r.Code == protocol.OK || r.Code == protocol.KeyNotFound
	if c.key != nil && shows && answered && r.Context.IsZero() {
		w.violate(Violation{
			Check: "answers",
			Kind:  "BLIND",
			Detail: fmt.Sprintf("op %d returned %v without a context, so the client's next write would overwrite concurrent writes",
				c.req.Op, r.Code),
		})
	}
}

// answered completes a call. A nil reply means a timeout or a closed connection.
func (l *load) answered(w *World, c *call) {
	if c.done {
		return
	}
	c.done = true
	delete(l.open, c)
	l.checkSuccess(w, c)
	r := c.reply
	if c.strong != nil {
		l.strongAnswered(w, c, r)
	} else if c.counter != nil {
		l.counterAnswered(w, c, r)
	} else if c.key != nil && c.op >= 0 {
		if c.att != nil {
			l.wrote(w, c, r)
			c.att.waiting--
		} else {
			l.didRead(w, c, r)
		}
	}
	if c.then != nil {
		c.then()
	}
}

// giveUp times out a call.
func (l *load) giveUp(w *World, c *call) {
	if c.done {
		return
	}
	n := c.node
	if n.up && c.reply == nil && n.paused == 0 && slices.Contains(n.calls, c) {
		l.overdue(w, c)
	}
	c.reply = nil
	l.answered(w, c)
}

// overdue reports a missed deadline, unless the node was recently slow, paused or stalled.
func (l *load) overdue(w *World, c *call) {
	n := c.node
	if c.req.Timeout == 0 && n.farthestSince >= c.began {
		return // the default deadline has changed meanwhile
	}
	slowClock := n.clock.rate < 1 || n.clock.halted || n.clock.true0 > c.began
	slowProcess := n.slow != 1 || n.busy > w.now || n.lagged > c.began
	justOverloaded := n.overloadEnd > 0 && w.now-n.overloadEnd < 10*time.Second
	justWoke := w.now-n.woke < 2*replyGrace+c.req.Timeout+step.DeadlineAt(n.farthest)
	if slowClock || slowProcess || justOverloaded || justWoke || n.disk.stalled > c.began {
		return
	}
	w.violate(Violation{
		Check:  "answers",
		Kind:   "OVERDUE",
		Detail: fmt.Sprintf("%s has not answered %s, sent at %v", n.name, formatRequest(c), c.began),
	})
}
