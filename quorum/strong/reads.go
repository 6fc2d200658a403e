package strong

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/assert"
	"github.com/quoratedb/quorate/internal/plant"
)

// waiter is a read, a refusal or a read-index request. It needs a confirmation round that began after it
// arrived (S10).
type waiter struct {
	round    uint64
	index    uint64 // must be applied
	reply    Reply
	read     *Read // executed when the waiter is ready
	to       hashring.SID
	id       uint64 // of a read-index request
	deadline time.Duration
	lease    bool // no round is needed while the lease holds
}

// Read submits a read of one key. This or a later Finish returns its Reply.
func (r *Replica) Read(q *Read) {
	reply := Reply{Waiter: q.Waiter, Outcome: No}
	leading := r.lead != nil && r.lead.phase == leading
	switch {
	case q.Level == Stale && r.cfg.Holds(r.self) && r.trusted():
		r.reply(r.readHere(q, reply))
	case q.Level != Stale && q.Deadline <= r.now.Mono:
		reply.Code = Timeout
		r.reply(reply)
	case leading && q.Level != Stale:
		r.wait(waiter{index: r.hard.Commit, reply: reply, read: q, deadline: q.Deadline, lease: q.Level == Lease && r.leased()})
	case q.Level == Validated && r.cfg.Holds(r.self) && r.cfg.Primary != r.self && r.trusted():
		r.readValidated(q)
	default:
		reply.Code, reply.Primary = NotPrimary, r.cfg.Primary
		if q.Level == Validated || q.Level == Stale {
			reply.Code = Redirect
		}
		r.reply(reply)
	}
}

// readHere completes the reply to a read from the applied values.
func (r *Replica) readHere(q *Read, reply Reply) Reply {
	v, err := r.store.Value(r.hard.Generation, q.Bucket, q.Key)
	if plant.Is(plant.StrongReadsOverlay) {
		v, _, err = r.current(q.Bucket, q.Key)
	}
	return r.found(reply, v, r.hard.Applied, err)
}

// found completes the reply to a read with the key's value as of an index.
func (r *Replica) found(reply Reply, v *Value, index uint64, err error) Reply {
	if err != nil {
		r.damaged(err)
		return Reply{Waiter: reply.Waiter, Outcome: No, Code: Corrupt}
	}
	reply.Outcome = OK
	reply.Code = Done
	reply.Value = v
	reply.Applied = index
	if v != nil {
		reply.Version = v.Version
	}
	return reply
}

// execute reads the key of a waiter that is ready. If the value is overdue, the answer is the entry that
// replaces it, so the waiter must wait for that entry too (Y2).
func (r *Replica) execute(w *waiter) {
	q := w.read
	w.reply.Lease = w.lease
	w.read, w.reply = nil, r.readHere(q, w.reply)
	if !r.overdue(w.reply.Value) {
		return
	}
	v, index, err := r.unexpired(q.Bucket, q.Key)
	w.reply, w.lease = r.found(w.reply, v, index, err), false
	if !plant.Is(plant.StrongExpiryUncommitted) {
		w.index = index
	}
}

// wait queues w for the next round. It also waits for the barrier, because until then this primary does
// not know which entries are committed.
func (r *Replica) wait(w waiter) {
	l := r.lead
	if len(l.pend)+len(l.waits) >= r.opts.Pending {
		r.giveUpWait(w, Overloaded)
		return
	}
	w.index = max(w.index, l.barrier)
	if plant.Is(plant.StrongNoBarrierWait) {
		w.index = min(w.index, r.hard.Commit)
		l.active = true
	}
	if !w.lease {
		w.joinRound(l)
	}
	l.waits = append(l.waits, w)
}

func (w *waiter) joinRound(l *lead) {
	w.round = l.round + 1
	if plant.Is(plant.StrongRoundBefore) && l.done < l.round {
		w.round = l.round
	}
	l.wanted = true
}

// refuse delays a refusal until the value that it saw is committed and a round has confirmed that there
// was no newer primary when it arrived.
func (r *Replica) refuse(op *Op, reply Reply, saw uint64) {
	if plant.Is(plant.StrongRefusesAtOnce) {
		r.reply(reply)
		return
	}
	w := waiter{index: saw, reply: reply, deadline: op.Deadline}
	if plant.Is(plant.StrongRefusesUnconfirmed) {
		r.await(max(saw, r.lead.barrier), reply, op.Deadline)
		return
	}
	r.wait(w)
}

// settleWaits answers the waiters whose round is done, or whose lease is still held.
func (r *Replica) settleWaits() {
	l := r.lead
	for i := range l.waits {
		w := &l.waits[i]
		if w.lease && !r.leased() {
			w.lease = false
			w.joinRound(l)
			r.wake(r.now.Mono)
		}
		if w.read != nil && r.ready(w) {
			r.execute(w)
		}
	}
	l.waits = slices.DeleteFunc(l.waits, func(w waiter) bool {
		switch {
		case r.ready(&w):
			r.answerWait(w)
		case r.due(w.deadline, 0):
			r.giveUpWait(w, Timeout)
		default:
			return false
		}
		return true
	})
}

func (r *Replica) ready(w *waiter) bool {
	return (w.lease || w.round <= r.lead.done) && w.index <= r.hard.Applied
}

func (r *Replica) answerWait(w waiter) {
	if !plant.Is(plant.StrongNoBarrierWait) {
		assert.That(r.lead.active, "S10", "an answer before the barrier")
	}
	if w.to.IsZero() {
		r.reply(w.reply)
		return
	}
	r.pushCommit(w.to)
	r.send(w.to, &Message{Kind: MsgReadIndexReply, Epoch: r.lead.epoch, ID: w.id, Match: w.index})
}

// pushCommit sends the commit index to a waiting store now rather than with the next Append.
func (r *Replica) pushCommit(s hashring.SID) {
	if p := r.lead.peer(s); p != nil && r.keepsUp(p) && p.sentCommit < min(r.hard.Commit, p.next-1) {
		r.heartbeat(p)
	}
}

// giveUpWait fails a waiter. It has no log entry, so the outcome is No.
func (r *Replica) giveUpWait(w waiter, code Code) {
	if !w.to.IsZero() {
		r.send(w.to, &Message{Kind: MsgReadIndexReply, Epoch: r.cfg.Epoch, ID: w.id, Reject: true})
		return
	}
	r.giveUp(w.reply, code, false)
}

// onReadIndex answers a replica with an index that covers everything committed when the request arrived. A
// request from another epoch is rejected: after a forced recovery without that replica, its log may have a
// lost entry at that index.
func (r *Replica) onReadIndex(from hashring.SID, m *Message) {
	w := waiter{to: from, id: m.ID, index: r.hard.Commit, deadline: r.now.Mono + r.opts.Silence}
	if r.lead == nil || r.lead.phase != leading || m.Epoch != r.lead.epoch {
		r.giveUpWait(w, NotPrimary)
		return
	}
	if plant.Is(plant.StrongIndexUnconfirmed) {
		r.send(from, &Message{Kind: MsgReadIndexReply, Epoch: m.Epoch, ID: m.ID, Match: r.hard.Commit})
		return
	}
	r.wait(w)
}

// validated holds the reads that this store serves at an index confirmed by the primary. A read-index
// request covers all reads that arrived before it. The next one waits for its answer, or until it seems lost.
// A late answer still counts: it takes up to three round trips, because the primary may have to finish one
// confirmation round before it begins the next.
type validated struct {
	waits []validatedRead
	asked uint64 // id of the newest request
	open  bool   // that request is unanswered
	next  bool   // a read is waiting for the next request
	at    time.Duration
}

type validatedRead struct {
	q     *Read
	id    uint64 // of the first request that covers it; 0: none yet. Ids grow, so later ones cover it too
	index uint64
	known bool
}

func (r *Replica) readValidated(q *Read) {
	v := &r.reads
	if len(v.waits) >= r.opts.Pending {
		r.reply(Reply{Waiter: q.Waiter, Outcome: No, Code: Overloaded})
		return
	}
	w := validatedRead{q: q}
	if plant.Is(plant.StrongIndexShared) && v.open {
		w.id = v.asked
	}
	v.waits = append(v.waits, w)
	v.next = true
}

// askReadIndex sends one request for all reads that have none yet.
func (r *Replica) askReadIndex() {
	v := &r.reads
	patience := r.retry()
	if plant.Is(plant.StrongIndexInOneRoom) {
		patience = r.opts.Retry
	}
	if v.open && r.due(v.at, patience) {
		v.open, v.next = false, true // it may be lost, so its reads need a new one
	}
	if v.open || !v.next {
		return
	}
	v.next = false
	if !slices.ContainsFunc(v.waits, func(w validatedRead) bool { return !w.known }) {
		return
	}
	v.asked = r.newID()
	v.open = true
	v.at = r.now.Mono
	for i := range v.waits {
		if v.waits[i].id == 0 || plant.Is(plant.StrongIndexInOneRoom) {
			v.waits[i].id = v.asked
		}
	}
	r.wake(v.at + patience)
	r.send(r.cfg.Primary, &Message{Kind: MsgReadIndex, Epoch: r.cfg.Epoch, ID: v.asked})
}

func (r *Replica) onReadIndexReply(m *Message) {
	v := &r.reads
	if m.ID > v.asked {
		return // the request is not of this process
	}
	if m.ID == v.asked {
		v.open = false
	}
	awaits := func(w *validatedRead) bool { return !w.known && w.id != 0 && w.id <= m.ID }
	v.waits = slices.DeleteFunc(v.waits, func(w validatedRead) bool {
		return m.Reject && awaits(&w) && r.redirect(w.q)
	})
	for i := range v.waits {
		if awaits(&v.waits[i]) {
			v.waits[i].index, v.waits[i].known = m.Match, true
		}
	}
}

func (r *Replica) redirect(q *Read) bool {
	r.reply(Reply{Waiter: q.Waiter, Outcome: No, Code: Redirect, Primary: r.cfg.Primary})
	return true
}

// settleValidated answers the reads whose index is applied here.
func (r *Replica) settleValidated() {
	v := &r.reads
	v.waits = slices.DeleteFunc(v.waits, func(w validatedRead) bool {
		switch {
		case !r.trusted():
			return r.redirect(w.q)
		case w.known && (r.hard.Applied >= w.index || plant.Is(plant.StrongIndexIgnored)):
			r.reply(r.readHere(w.q, Reply{Waiter: w.q.Waiter}))
		case r.due(w.q.Deadline, 0):
			return r.redirect(w.q)
		default:
			return false
		}
		return true
	})
}
