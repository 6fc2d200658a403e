package core

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// Reads of a hot key share rounds (H1). A round is one ordinary read, made on behalf of several readers and
// begun after the last of them arrived. Each reader could have made that very read itself, so no
// consistency level promises less. While a round runs, later readers gather for the next.

const (
	// gatherFor is the longest that readers wait for the round before theirs, which may be stuck.
	gatherFor = 2 * time.Millisecond
	// minSharedTimeout is the shortest timeout that can spare gatherFor. Reads with less go alone.
	minSharedTimeout = 10 * gatherFor
)

// readSharer runs the rounds of local clients' reads, in both modes.
type readSharer struct {
	*kernel
	route func(origin, *step.Request)

	newest    map[readKind]*readRound // only rounds that have not ended
	gathering []*readRound            // the rounds that have not begun, oldest first
	alone     []reader                // readers that their round did not satisfy
	readers   int                     // in all of these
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
	origin   origin
	deadline time.Duration
}

type readRound struct {
	s       *readSharer
	id      uint64 // 0 until it begins
	kind    readKind
	readers []reader
	before  *readRound // the round that it waits for, or nil
	beginBy time.Duration
	ended   bool

	req      step.Request
	weight   int           // the number of readers when it began
	deadline time.Duration // the latest of its readers'
	read     timeoutReplier
	replicas bool       // the read in progress asks a replica in place of the primary (H2)
	basis    cacheBasis // of its reply, for the cache (H3)
}

// timeoutReplier is a read in progress. timeoutReply returns its reply if its deadline were now.
type timeoutReplier interface{ timeoutReply() *step.Reply }

// take reports whether it has taken over a client's request, which it does for reads of hot keys.
func (s *readSharer) take(to origin, r *step.Request) bool {
	if r.Op != protocol.OpGet || r.Backup {
		return false
	}
	key := s.relievable(r)
	if key == nil {
		return false
	}
	kind := readKind{key, r.R, r.Sloppy, r.Level, r.OwnerOnly}
	if kind.level == protocol.LevelLeader {
		kind.level = protocol.LevelDefault
	}
	if !r.HasAfter && s.answerFromCache(to, kind) {
		return true
	}
	deadline := s.deadlineOf(r)
	if deadline-s.now.Mono < minSharedTimeout {
		return false
	}
	round := s.newest[kind]
	if round == nil || round.id != 0 && !plant.Is(plant.SharedReadTooEarly) {
		round = &readRound{s: s, kind: kind, before: round, beginBy: s.now.Mono + gatherFor, req: *r}
		s.newest[kind] = round
		s.gathering = append(s.gathering, round)
	}
	round.readers = append(round.readers, reader{to, deadline})
	s.readers++
	return true
}

// beginDue begins the reads that need wait no longer, and reports whether there were any.
func (s *readSharer) beginDue() (begun bool) {
	waiting := s.gathering[:0]
	for _, round := range s.gathering {
		if round.before == nil || round.before.ended || s.now.Mono >= round.beginBy {
			round.begin()
			begun = true
		} else {
			waiting = append(waiting, round)
		}
	}
	clear(s.gathering[len(waiting):])
	s.gathering = waiting
	alone := s.alone
	s.alone = nil
	for _, rd := range alone {
		s.readers--
		s.start(rd.origin, *rd.origin.req, rd.deadline)
	}
	return begun || len(alone) > 0
}

// deadline returns when beginDue next has work, or 0.
func (s *readSharer) deadline() time.Duration {
	if len(s.gathering) == 0 {
		return 0
	}
	return s.gathering[0].beginBy
}

// start starts a read like any other, within the memory budget.
func (s *readSharer) start(to origin, r step.Request, deadline time.Duration) {
	r.Timeout = max(deadline-s.now.Mono, time.Millisecond)
	if s.takeTurn(&to, &r) {
		s.route(to, &r)
	}
}

func (o *readRound) begin() {
	s := o.s
	o.id, o.before, o.weight = s.addOp(o), nil, len(o.readers)
	o.req.HasAfter, o.req.Waiter = false, nil
	first := o.readers[0].deadline
	for i := range o.readers {
		first, o.deadline = min(first, o.readers[i].deadline), max(o.deadline, o.readers[i].deadline)
	}
	if first < o.deadline {
		s.timers.add(first, o.id, timerDeadline)
	}
	o.kind.key.rounds++
	o.basis = s.basisOf(o.kind.key)
	if o.replicas = s.replicasMayServe(o.kind, &o.req); o.replicas {
		o.askReplica(first)
		return
	}
	s.start(origin{round: o}, o.req, o.deadline)
}

// answered hands the reply to the readers. They share its value, which nobody modifies.
func (o *readRound) answered(r *step.Reply) {
	s, key := o.s, o.kind.key
	if o.read = nil; o.replicas && !o.replicaAnswered(r) {
		return
	}
	delete(s.ops, o.id)
	if o.ended = true; s.newest[o.kind] == o {
		delete(s.newest, o.kind)
	}
	if r.Strong != nil && o.kind.level == protocol.LevelDefault {
		r.Strong.Hot = true
	}
	replies := make([]step.Reply, 0, len(o.readers))
	for _, rd := range o.readers {
		if req := rd.origin.req; req.HasAfter && !includesSession(r, req) {
			s.alone = append(s.alone, rd)
			continue
		}
		s.readers--
		replies = append(replies, *r)
		s.answer(rd.origin, &replies[len(replies)-1])
	}
	if n := len(replies); n > 0 && r.Answered() {
		s.stats.Reads += uint64(n - 1)
		s.cache(o, r)
		if n > 1 {
			s.relieved(key, step.ReliefSharedReads, n)
		}
	}
}

// onTimer answers the readers whose deadlines come before the round's.
func (o *readRound) onTimer(timerKind) {
	s, next := o.s, o.deadline
	waiting := o.readers[:0]
	for _, rd := range o.readers {
		if rd.deadline > s.now.Mono {
			waiting, next = append(waiting, rd), min(next, rd.deadline)
			continue
		}
		s.readers--
		s.answer(rd.origin, o.timeoutReply())
	}
	clear(o.readers[len(waiting):])
	if o.readers = waiting; next < o.deadline {
		s.timers.add(next, o.id, timerDeadline)
	}
}

func (o *readRound) timeoutReply() *step.Reply {
	p := o.s.ring.Locate(o.req.Bucket, o.req.Key)
	if o.read == nil { // it has not had its turn yet
		return refusal(&o.req, p, protocol.Overloaded, noTurn)
	}
	r := o.read.timeoutReply()
	r.Partition = p
	return r
}

func (o *readRound) onMessage(*step.Message) {}
func (o *readRound) onDurable()              {}
func (o *readRound) onDown(hashring.SID)     {}

// includesSession reports whether the reply meets a request's Quorate-Read-After.
func includesSession(r *step.Reply, req *step.Request) bool {
	c, after := &r.Context, &req.After
	return !c.IsZero() && c.Bucket == after.Bucket && c.KeyHash == after.KeyHash && (c.Seen.Dominates(after.Seen) || plant.Is(plant.SharedReadNoSession))
}
