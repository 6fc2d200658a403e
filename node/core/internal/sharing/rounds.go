package sharing

import (
	"fmt"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

const (
	// GatherFor is the longest that readers wait for the round before theirs, which may be stuck.
	GatherFor = 2 * time.Millisecond
	// minSharedTimeout is the shortest timeout that can spare GatherFor. Reads with less go alone.
	minSharedTimeout = 10 * GatherFor
)

// Sharer runs the rounds of local clients' reads, in both modes.
type Sharer struct {
	*kernel.Kernel
	route func(kernel.Origin, *step.Request)

	newest    map[readKind]*round // only rounds that have not ended
	gathering []*round            // the rounds that have not begun, oldest first
	alone     []reader            // readers that their round did not satisfy
	readers   int                 // in all of these
}

// New returns a Sharer that starts its reads through route.
func New(k *kernel.Kernel, route func(kernel.Origin, *step.Request)) *Sharer {
	return &Sharer{Kernel: k, route: route, newest: map[readKind]*round{}}
}

// hotKey is what the Sharer remembers about a key while that is hot.
type hotKey struct {
	*kernel.HotKey
	rounds       uint64        // counts rounds, to ask the replicas in turn
	primaryUntil time.Duration // until then, no replica answers leader reads
	cached       *cachedRead   // may be nil
	writes       uint64        // grows with every write that passes this shard
}

func memoOf(key *kernel.HotKey) *hotKey {
	memo, ok := key.Memo().(*hotKey)
	if !ok {
		memo = &hotKey{HotKey: key}
		key.SetMemo(memo)
	}
	return memo
}

// readKind is what reads must have in common to share a round.
type readKind struct {
	key       *hotKey
	r         protocol.Count
	sloppy    protocol.Tri
	level     protocol.Level
	ownerOnly bool
}

type reader struct {
	origin   kernel.Origin
	deadline time.Duration
}

// round is one read on behalf of several readers.
type round struct {
	s       *Sharer
	id      uint64 // 0 until it begins
	kind    readKind
	readers []reader
	before  *round // the round that it waits for, or nil
	beginBy time.Duration
	ended   bool

	req      step.Request
	clients  int           // the number of readers when it began
	deadline time.Duration // the latest of its readers'
	read     kernel.Reader // nil until the read has had its turn
	replicas bool          // the read in progress asks a replica in place of the primary (H2)
	basis    cacheBasis    // of its reply, for the cache (H3)
}

// Readers returns the number of clients that wait in rounds.
func (s *Sharer) Readers() int { return s.readers }

// Pending describes the rounds in progress, for debugging a cluster that should be idle.
func (s *Sharer) Pending() []string {
	if len(s.newest) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("%d kinds of shared read", len(s.newest))}
}

// Take reports whether it has taken over a client's request, which it does for reads of hot keys.
func (s *Sharer) Take(to kernel.Origin, r *step.Request) bool {
	if r.Op != protocol.OpGet || r.Backup {
		return false
	}
	key := s.Hot.Relievable(r)
	if key == nil {
		return false
	}
	kind := readKind{key: memoOf(key), r: r.R, sloppy: r.Sloppy, level: r.Level, ownerOnly: r.OwnerOnly}
	if kind.level == protocol.LevelLeader {
		kind.level = protocol.LevelDefault
	}
	if !r.HasAfter && s.answerFromCache(to, kind) {
		return true
	}
	deadline := s.DeadlineOf(r)
	if deadline-s.Mono() < minSharedTimeout {
		return false
	}
	o := s.newest[kind]
	// A round that has begun may already have missed a write that was acknowledged before this read arrived.
	if o == nil || o.id != 0 && !plant.Is(plant.SharedReadTooEarly) {
		o = &round{s: s, kind: kind, before: o, beginBy: s.Mono() + GatherFor, req: *r}
		s.newest[kind] = o
		s.gathering = append(s.gathering, o)
	}
	o.readers = append(o.readers, reader{origin: to, deadline: deadline})
	s.readers++
	return true
}

// BeginDue begins the reads that need wait no longer, and reports whether there were any.
func (s *Sharer) BeginDue() (begun bool) {
	waiting := s.gathering[:0]
	for _, o := range s.gathering {
		if o.before == nil || o.before.ended || s.Mono() >= o.beginBy {
			o.begin()
			begun = true
		} else {
			waiting = append(waiting, o)
		}
	}
	clear(s.gathering[len(waiting):])
	s.gathering = waiting

	alone := s.alone
	s.alone = nil
	for _, rd := range alone {
		s.readers--
		s.start(rd.origin, *rd.origin.Request(), rd.deadline)
	}
	return begun || len(alone) > 0
}

// Deadline returns when BeginDue next has work, or 0.
func (s *Sharer) Deadline() time.Duration {
	if len(s.gathering) == 0 {
		return 0
	}
	return s.gathering[0].beginBy
}

// start starts a read like any other, within the memory budget.
func (s *Sharer) start(to kernel.Origin, r step.Request, deadline time.Duration) {
	r.Timeout = s.TimeLeft(deadline)
	if s.Turns.Take(&to, &r) {
		s.route(to, &r)
	}
}

func (o *round) begin() {
	s := o.s
	o.id = s.Ops.Add(o)
	o.before = nil
	o.clients = len(o.readers)
	o.req.HasAfter = false // each reader's session is checked against the reply
	o.req.Waiter = nil

	first := o.readers[0].deadline
	for i := range o.readers {
		first = min(first, o.readers[i].deadline)
		o.deadline = max(o.deadline, o.readers[i].deadline)
	}
	if first < o.deadline {
		s.SetTimer(first, o.id, kernel.TimerDeadline)
	}

	o.kind.key.rounds++
	o.basis = cacheBasis{began: s.Mono(), ring: s.Ring().Version, writes: o.kind.key.writes}
	o.replicas = s.replicasMayServe(o.kind, &o.req)
	if o.replicas {
		o.askReplica(first)
		return
	}
	s.start(kernel.FromRound(o), o.req, o.deadline)
}

// Answered hands the reply to the readers. They share its value, which nobody modifies.
func (o *round) Answered(r *step.Reply) {
	s := o.s
	o.read = nil
	if o.replicas && !o.replicaAnswered(r) {
		return
	}
	s.Ops.Remove(o.id)
	o.ended = true
	if s.newest[o.kind] == o {
		delete(s.newest, o.kind)
	}
	if r.Strong != nil && o.kind.level == protocol.LevelDefault {
		r.Strong.Hot = true
	}

	replies := make([]step.Reply, 0, len(o.readers))
	for _, rd := range o.readers {
		if !meetsSession(r, rd.origin.Request()) {
			s.alone = append(s.alone, rd)
			continue
		}
		s.readers--
		replies = append(replies, *r)
		s.Answer(rd.origin, &replies[len(replies)-1])
	}
	if len(replies) == 0 || !r.Answered() {
		return
	}
	s.Stats().Reads += uint64(len(replies) - 1) // the round's own read has counted itself
	s.cache(o, r)
	if len(replies) > 1 {
		s.Hot.Relieved(o.kind.key.HotKey, step.ReliefSharedReads, len(replies))
	}
}

// meetsSession reports whether the reply includes what a request's Quorate-Read-After asks for, if it has one.
func meetsSession(r *step.Reply, req *step.Request) bool {
	if !req.HasAfter {
		return true
	}
	got, want := &r.Context, &req.After
	sameKey := !got.IsZero() && got.Bucket == want.Bucket && got.KeyHash == want.KeyHash
	return sameKey && (got.Seen.Dominates(want.Seen) || plant.Is(plant.SharedReadNoSession))
}

// OnTimer answers the readers whose deadlines come before the round's.
func (o *round) OnTimer(kernel.TimerKind) {
	s, next := o.s, o.deadline
	waiting := o.readers[:0]
	for _, rd := range o.readers {
		if rd.deadline > s.Mono() {
			waiting = append(waiting, rd)
			next = min(next, rd.deadline)
			continue
		}
		s.readers--
		s.Answer(rd.origin, o.timeoutReply())
	}
	clear(o.readers[len(waiting):])
	o.readers = waiting
	if next < o.deadline {
		s.SetTimer(next, o.id, kernel.TimerDeadline)
	}
}

func (o *round) timeoutReply() *step.Reply {
	p := o.s.Ring().Locate(o.req.Bucket, o.req.Key)
	if o.read == nil {
		return kernel.Refusal(&o.req, p, protocol.Overloaded, kernel.DetailNoTurn)
	}
	r := o.read.TimeoutReply()
	r.Partition = p
	return r
}

func (o *round) Clients() int                 { return o.clients }
func (o *round) Number() uint64               { return o.kind.key.rounds }
func (o *round) StartedAs(read kernel.Reader) { o.read = read }

func (o *round) OnMessage(step.Message) {}
func (o *round) OnDurable()             {}
func (o *round) OnDown(hashring.SID)    {}
func (o *round) Activity() string       { return "shared reads" }
