package antientropy

import (
	"slices"
	"time"
)

// Limits of an exchange. It keeps one slice, the differing keys and the digests of the differing leaves in
// memory, and has one message in flight.
const (
	BundleLeaves = 64        // leaves compared or shipped by one request
	CompareRows  = 1024      // leaf rows in one compare
	CompareBytes = 64 << 10  // and their bytes
	LookKeys     = 128       // keys whose clocks are compared by one request
	SliceBytes   = 256 << 10 // bytes of objects read or shipped at once; always at least one object
	MaxPairs     = 4096      // differing keys waiting for their second look; comparing pauses at this limit
	maxResends   = 2         // of a request that is not answered, not even by MsgWorking
	answerWithin = 10 * time.Second
	stayEvery    = answerWithin / 3 // between the MsgStay of an exchange that has nothing else to send
	// repairWithin is how long a differing key waits before comparing pauses for its repair. An exchange
	// that ends early forgets the keys that wait.
	repairWithin = 5 * time.Second
	// openWithin is the timeout for the first reply, which needs no disk read. It is short so that an
	// unresponsive peer does not delay the partition's other exchanges.
	openWithin = 3 * time.Second
	// DefaultSecondLook is twice the time that an owner has to ack a write before a fallback is asked too.
	// A slower write is joined twice, which is harmless.
	DefaultSecondLook = time.Second
)

// Config configures one exchange. Epoch and Generation are the partition's, as known locally.
type Config struct {
	Exchange   uint64 // a unique id
	Epoch      uint64
	Generation uint64
	// Thorough also joins keys that changed after the first look. Purge rounds and clearing a mark require
	// it.
	Thorough   bool
	SecondLook Duration // 0: DefaultSecondLook
	// Resume is the leaf to start at, where the previous exchange was interrupted.
	Resume uint16
}

// Result is the outcome of an exchange.
type Result struct {
	Reason Reason // ReasonNone: it ran to the end
	// Equal means that the roots were equal, so nothing was read.
	Equal bool
	// Complete means that every differing key has been durably joined at both ends. Only a complete
	// exchange clears a mark or counts in a purge round.
	Complete bool
	Compared uint64 // local leaf rows that were compared with the peer's
	Differed uint64 // differing keys, including those in leaves shipped whole
	Sent     uint64 // objects
	Received uint64
	Moving   uint64 // keys or leaves that changed between the looks: left for the next exchange
	Damaged  uint64 // keys whose record cannot be trusted
	// Read counts the bytes of leaf rows and records read locally. Out and In count message bytes,
	// including hashes and digests.
	Read, Out, In uint64
	Resume        uint16
}

// Exchange is the leading end of an exchange. Each method returns one action, and the caller reports its
// result with the next call.
type Exchange struct {
	cfg    Config
	tree   *Tree
	result Result

	step    uint32
	waiting *Message // the unanswered request
	resends int
	sentAt  Duration // of the last message
	wake    Duration
	then    func(now Duration, l *Loaded) Do // continuation for Loaded
	synced  func(now Duration) Do            // continuation for Applied

	open   bool // the peer has admitted the exchange and must be sent MsgEnd
	level  int
	nodes  []uint16          // tree nodes in the current request
	theirs map[uint16]Digest // of the leaves that differ
	lookAt Duration          // when the second look is due
	oldest Duration          // when the first of pairs was found
	settle bool              // second looks are under way
	comp   leafSet           // leaves to compare
	at     uint16
	bundle *bundle
	direct []direct
	sure   bool // direct leaves have had their second look
	ship   *shipment
	pairs  []pair
	batch  []looked
	wanted []Row
}

// pair is a differing key with the versions that both ends had at the first look.
type pair struct {
	row    Row
	theirs uint64
}

// Start begins an exchange that the Schedule has allowed.
func Start(cfg Config, tree *Tree, now Duration) (*Exchange, Do) {
	x := &Exchange{cfg: cfg, tree: tree, theirs: make(map[uint16]Digest), at: cfg.Resume % Leaves}
	if x.cfg.SecondLook == 0 {
		x.cfg.SecondLook = DefaultSecondLook
	}
	return x, x.ask(now, Message{Kind: MsgOpen, Digests: []Digest{tree.Root()}})
}

// Doing describes the current activity for a status line.
func (x *Exchange) Doing() string {
	switch {
	case x.waiting != nil:
		return x.waiting.Kind.String()
	case x.then != nil:
		return "reading"
	case x.synced != nil:
		return "merging"
	}
	return "waiting for the second look"
}

// Result returns the result so far.
func (x *Exchange) Result() Result { return x.result }

// Stop aborts the exchange, for example because the ring changed or the peer went down.
func (x *Exchange) Stop(why Reason) Do { return x.end(why) }

// Changed must be called when the partition's epoch or purge generation may have
// changed here; it ends the exchange if so.
func (x *Exchange) Changed(epoch, generation uint64) Do {
	switch {
	case epoch != x.cfg.Epoch:
		return x.end(ReasonEpoch)
	case generation != x.cfg.Generation:
		return x.end(ReasonGeneration)
	}
	return Do{Wake: x.wake}
}

func (x *Exchange) end(why Reason) Do {
	x.result.Reason = why
	x.result.Complete = why == ReasonNone && x.result.Moving == 0 && x.result.Damaged == 0
	x.waiting = nil
	x.then = nil
	x.synced = nil
	x.wake = 0
	if why != ReasonNone {
		x.result.Resume = x.at
	}
	r := x.result
	if !x.open {
		return Do{Done: &r}
	}
	x.open = false
	return Do{
		Done: &r,
		Send: &Message{Kind: MsgEnd, Exchange: x.cfg.Exchange, Epoch: x.cfg.Epoch, Generation: x.cfg.Generation, Reason: why},
	}
}

// ask sends the next request.
func (x *Exchange) ask(now Duration, m Message) Do {
	x.step++
	m.Exchange = x.cfg.Exchange
	m.Step = x.step
	m.Epoch = x.cfg.Epoch
	m.Generation = x.cfg.Generation
	m.Thorough = x.cfg.Thorough
	x.waiting, x.resends = &m, 0
	return x.send(now)
}

func (x *Exchange) send(now Duration) Do {
	x.result.Out += x.waiting.Size()
	x.sentAt = now
	x.wake = now + answerWithin
	if !x.open {
		x.wake = now + openWithin
	}
	m := *x.waiting
	return Do{Send: &m, Wake: x.wake}
}

// KeepAlive returns a message that keeps the peer from abandoning the exchange, if one is due, or nil. Call it about once
// a second.
func (x *Exchange) KeepAlive(now Duration) *Message {
	if !x.open || x.waiting != nil || now < x.sentAt+stayEvery {
		return nil
	}
	x.sentAt = now
	return &Message{Kind: MsgStay, Exchange: x.cfg.Exchange, Epoch: x.cfg.Epoch, Generation: x.cfg.Generation}
}

// Wake must be called at the time given in the last Do.
func (x *Exchange) Wake(now Duration) Do {
	switch {
	case x.wake == 0 || now < x.wake:
		return Do{Wake: x.wake}
	case x.waiting == nil:
		x.wake = 0
		x.settle = true
		return x.next(now)
	case x.resends >= maxResends || !x.open:
		return x.end(ReasonTimeout)
	}
	x.resends++
	return x.send(now)
}

// Receive handles a reply from the peer. It ignores unexpected replies.
func (x *Exchange) Receive(now Duration, m *Message) Do {
	w := x.waiting
	if w == nil || m.Exchange != x.cfg.Exchange || m.Step != w.Step {
		return Do{Wake: x.wake}
	}
	if m.Kind == MsgWorking {
		x.resends = 0
	}
	if m.Kind != w.Kind+1 {
		return Do{Wake: x.wake}
	}
	x.result.In += m.Size()
	x.waiting, x.wake = nil, 0
	switch {
	case m.Reason != ReasonNone:
		return x.end(m.Reason)
	case m.Epoch != x.cfg.Epoch:
		return x.end(ReasonEpoch)
	case m.Generation != x.cfg.Generation:
		return x.end(ReasonGeneration)
	}
	switch m.Kind {
	case MsgOpenReply:
		return x.opened(now, w, m)
	case MsgDigestsReply:
		if x.settle {
			return x.rechecked(now, w, m)
		}
		return x.descend(now, m.Digests)
	case MsgCompareReply:
		return x.compared(now, w, m)
	case MsgLookReply:
		return x.lookedAt(now, m)
	case MsgFetchReply:
		return x.fetched(now, w, m)
	}
	return x.next(now) // a push has been synced
}

// read asks for a background load.
func (x *Exchange) read(l Load, then func(now Duration, l *Loaded) Do) Do {
	x.then = then
	return Do{Load: &l}
}

// Loaded delivers the result of Do.Load.
func (x *Exchange) Loaded(now Duration, l *Loaded) Do {
	then := x.then
	x.then = nil
	if then == nil {
		return Do{Wake: x.wake}
	}
	if l.Err != nil {
		return x.end(ReasonRead)
	}
	for i := range l.Rows {
		if l.Rows[i].Damaged {
			x.result.Damaged++
		}
	}
	return then(now, l)
}

// apply asks for received rows to be merged.
func (x *Exchange) apply(now Duration, rows []Row, then func(now Duration) Do) Do {
	if len(rows) == 0 {
		return then(now)
	}
	x.result.Received += uint64(len(rows))
	x.synced = then
	return Do{Apply: rows}
}

// Applied must be called when the rows in Do.Apply are merged and durable, or were refused.
func (x *Exchange) Applied(now Duration, why Reason) Do {
	then := x.synced
	x.synced = nil
	if then == nil {
		return Do{Wake: x.wake}
	}
	if why != ReasonNone {
		return x.end(why)
	}
	return then(now)
}

// push ships objects; the other end answers once they are synced there.
func (x *Exchange) push(now Duration, rows []Row) Do {
	x.result.Sent += uint64(len(rows))
	return x.ask(now, Message{Kind: MsgPush, Rows: rows})
}

// next returns the next action: finish the second looks in progress, else compare more leaves, else wait
// for the next second look.
func (x *Exchange) next(now Duration) Do {
	if x.settle {
		if do, more := x.settleNext(now); more {
			return do
		}
		x.settle = false
	}
	if x.mayCompare(now) {
		if do, more := x.compareNext(now); more {
			return do
		}
	}
	if len(x.pairs) > 0 || len(x.direct) > 0 {
		if now >= x.lookAt {
			x.settle = true
			return x.next(now)
		}
		x.wake = x.lookAt
		return Do{Wake: x.wake}
	}
	return x.end(ReasonNone)
}

// settleNext returns the next step of the second look, or false if there is none.
func (x *Exchange) settleNext(now Duration) (Do, bool) {
	switch {
	case len(x.wanted) > 0:
		rows := x.wanted
		x.wanted = nil
		return x.push(now, rows), true
	case x.ship != nil:
		return x.shipNext(now), true
	case len(x.direct) > 0 && !x.sure:
		leaves := make([]uint16, len(x.direct))
		for i := range x.direct {
			leaves[i] = x.direct[i].leaf
		}
		return x.ask(now, Message{Kind: MsgDigests, Level: LeafTier, Nodes: leaves}), true
	case len(x.direct) > 0:
		return x.shipLeaves(now), true
	case len(x.batch) > 0:
		return x.look(now), true
	case len(x.pairs) > 0:
		return x.loadPairs(), true
	}
	return Do{}, false
}

// opened ends the exchange if the roots are equal, and otherwise starts descending the tree. It compares
// with the root that was sent, since the local tree may have changed.
func (x *Exchange) opened(now Duration, asked, m *Message) Do {
	if len(m.Digests) == 1 && m.Digests[0] == asked.Digests[0] {
		x.result.Equal = true
		return x.end(ReasonNone)
	}
	if len(m.Digests) != 1+fanout {
		return x.end(ReasonGarbled)
	}
	x.open = true
	x.level, x.nodes = 1, children([]uint16{0})
	return x.descend(now, m.Digests[1:])
}

// descend continues with the nodes that differ. Leaves that are empty at one end are set aside to be
// shipped whole.
func (x *Exchange) descend(now Duration, digests []Digest) Do {
	if len(digests) != len(x.nodes) {
		return x.end(ReasonGarbled)
	}
	rest := make([]uint16, 0, len(x.nodes)) // a queued resend may still refer to x.nodes
	for i, n := range x.nodes {
		if mine := x.tree.Node(x.level, n); mine != digests[i] {
			rest = append(rest, n)
			if x.level == LeafTier {
				x.differs(n, mine, digests[i])
			}
		}
	}
	if x.level < LeafTier && len(rest) > 0 {
		x.level, x.nodes = x.level+1, children(rest)
		return x.ask(now, Message{Kind: MsgDigests, Level: uint8(x.level), Nodes: x.nodes})
	}
	x.nodes = nil
	x.scheduleLook(now)
	return x.next(now)
}

func (x *Exchange) differs(leaf uint16, mine, theirs Digest) {
	if mine.Keys == 0 || theirs.Keys == 0 {
		x.direct = append(x.direct, direct{leaf, mine, theirs})
		return
	}
	x.theirs[leaf] = theirs
	x.comp.add(leaf)
}

// Estimate returns roughly how many keys are still known to differ.
func (x *Exchange) Estimate() uint64 {
	n := uint64(len(x.pairs) + len(x.batch) + x.comp.len())
	for i := range x.direct {
		n += uint64(x.direct[i].mine.Keys + x.direct[i].theirs.Keys)
	}
	return n
}

// find searches sorted rows for a position.
func find(rows []Row, at Pos) (int, bool) {
	return slices.BinarySearchFunc(rows, at, func(r Row, p Pos) int { return r.Pos().Compare(p) })
}

// ordered reports whether rows are strictly ascending and within (after, upto].
func ordered(rows []Row, after, upto Pos) bool {
	for i := range rows {
		p := rows[i].Pos()
		if p.Compare(after) <= 0 || p.Compare(upto) > 0 {
			return false
		}
		after = p
	}
	return true
}

// keysOf returns copies of rows with only the fields that identify their keys.
func keysOf(rows []Row) []Row {
	out := make([]Row, len(rows))
	for i := range rows {
		out[i] = Row{Bucket: rows[i].Bucket, Key: rows[i].Key, Hash: rows[i].Hash}
	}
	return out
}

func sameKey(a, b *Row) bool {
	return a.Bucket == b.Bucket && a.Hash == b.Hash && string(a.Key) == string(b.Key)
}
