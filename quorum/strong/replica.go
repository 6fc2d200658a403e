package strong

import (
	"fmt"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/assert"
	"github.com/quoratedb/quorate/internal/plant"
)

// Replica is one store's part of one strong partition. A step of the shard is Begin,
// any number of inputs (Configure, Receive, Submit, Read, Loaded, Synced), Finish.
type Replica struct {
	self    hashring.SID
	opts    Options
	store   Storage
	suspect bool

	cfg     Config
	members []hashring.SID
	hard    Hard // as staged
	log     log

	now        Now
	before     Now    // time of the previous step
	seq        uint64 // of the batch that this step writes to
	synced     uint64
	promiseSeq uint64 // batch of the newest promise
	logSeq     uint64 // batch of the newest change of the log
	unsynced   []unsyncedBatch
	durable    uint64 // log entries up to it are synced

	lead       *lead    // nil unless primary
	orphans    []orphan // see deposed.go
	rounds     uint64   // confirmation rounds since the process started
	expired    uint64   // expiries appended since then
	forfeit    bool     // named primary, but must not lead this epoch (S3)
	handing    bool     // asking for a successor (handTo, if set) while still leading
	handTo     hashring.SID
	heardAt    time.Duration
	lag        lag
	laggingAt  time.Duration // last Lagging
	wokeAt     time.Duration // when the last pause ended; 0: there was none
	reportedAt time.Duration // last Silent or AskOut
	stalledAt  time.Duration // last Stalled
	wakeAt     time.Duration // when the next step was due; 0: never
	expireMS   int64         // completion records stamped before this have been expired
	safe       uint64        // every store that holds the log has applied this much
	cutSoon    uint64        // see CutSoon
	postponed  bool          // see PostponeCut

	grantedUntil time.Duration // in Now.Mono; no later epoch is promised until then (S11)
	lendSeq      uint64        // batch that makes Hard.Lease durable
	deferred     deferredSeal
	newest       uint64 // highest epoch seen in any message

	reads validated
	trust trust
	scrub scrub
	id    uint64

	early    []*Message // batches of the history that do not fit yet, in order
	pulled   pulled
	incoming *incoming
	offered  bool   // a primary has offered a snapshot that this store needs
	paid     uint64 // the newest Charge that was granted

	out       Out
	spare     Out  // slices for reuse
	hardDirty bool // hard must be staged in this step
	hardMoved bool // hard changed by applying, which can be staged lazily
}

// unsyncedBatch records how much of the log a batch will make durable.
type unsyncedBatch struct {
	seq  uint64
	last uint64
	at   time.Duration
}

// New returns the replica of a store that has just started. firstID must exceed every id used before the
// restart, so that late replies are not mistaken for new ones: put the boot count in the high bits (D6).
func New(self hashring.SID, opts Options, store Storage, saved Saved, firstID uint64, now Now) (*Replica, error) {
	if plant.Is(plant.StrongIDsRepeat) {
		firstID = 0
	}
	r := &Replica{
		self:    self,
		opts:    opts.withDefaults(),
		store:   store,
		suspect: saved.Suspect,
		hard:    saved.Hard.clone(),
		log:     newLog(saved.Hard.Base),
		id:      firstID,
		now:     now,
		heardAt: now.Mono,
	}
	if err := r.restore(saved); err != nil {
		return nil, err
	}
	return r, nil
}

// restore rebuilds the in-memory log.
func (r *Replica) restore(saved Saved) error {
	h := &r.hard
	last := h.Base.Index + uint64(len(saved.Log))
	if h.Applied < h.Base.Index || h.Commit < h.Applied || last < h.Commit {
		return fmt.Errorf("strong partition: base %v, applied %d, commit %d, last index %d are inconsistent",
			h.Base, h.Applied, h.Commit, last)
	}
	if plant.Is(plant.StrongRestartTruncates) {
		last = h.Commit
	}
	split := int(h.Applied - h.Base.Index)
	r.log.head = append(r.log.head, saved.Log[:split]...)
	for _, head := range r.log.head {
		r.log.bytes += int(head.Size)
	}
	for i := h.Applied + 1; i <= last; i++ {
		e, err := r.store.Entry(i)
		if err != nil {
			return fmt.Errorf("strong partition: entry %d: %w", i, err)
		}
		if e == nil || e.Index != i || e.Epoch != saved.Log[i-h.Base.Index-1].Epoch {
			return fmt.Errorf("strong partition: entry %d does not match its log header", i)
		}
		r.log.append(e)
	}
	assert.That(r.log.last().Epoch <= h.Promised, "S2", "log to %v, promised %d", r.log.last(), h.Promised)
	r.durable = last
	if !plant.Is(plant.StrongLeaseForgotten) {
		r.grantedUntil = r.now.Mono + h.Lease
	}
	return nil
}

// Begin opens a step. seq is the batch that its writes, if any, will go into.
func (r *Replica) Begin(now Now, seq uint64) {
	if seq <= r.synced || seq < r.seq {
		assert.Fail("D1", "batch %d after %d, synced %d", seq, r.seq, r.synced)
	}
	r.before = r.now
	r.now = now
	r.seq = seq
	r.postponed = false
	r.out, r.spare = Out{Sends: r.spare.Sends, Replies: r.spare.Replies}, Out{}
	if r.wakeAt != 0 && now.Mono >= r.wakeAt+r.opts.Silence/2 && !plant.Is(plant.StrongSleeperSpeaks) {
		r.wokeAt = now.Mono
		r.resetSilence()
	}
}

// resetSilence restarts the failure detectors. A store that was itself paused cannot tell whether the
// others were silent.
func (r *Replica) resetSilence() {
	r.heardAt = r.now.Mono
	if r.lead != nil {
		r.lead.began = r.now.Mono
	}
}

// Synced records that the batches up to seq are durable.
func (r *Replica) Synced(seq uint64) {
	r.synced = max(r.synced, seq)
	n := 0
	for ; n < len(r.unsynced) && r.unsynced[n].seq <= seq; n++ {
		r.durable = r.unsynced[n].last
	}
	r.unsynced = append(r.unsynced[:0], r.unsynced[n:]...)
}

// Receive handles a message from another replica of the partition or from a quorum read.
func (r *Replica) Receive(from hashring.SID, m *Message) {
	if m.Epoch > r.cfg.Epoch {
		r.wantRing(m.Epoch)
	}
	r.newest = max(r.newest, m.Epoch)
	if r.lead != nil && m.Epoch == r.lead.epoch {
		r.lead.hear(from, r.now.Mono)
	}
	switch m.Kind {
	case MsgSeal:
		r.onSeal(from, m)
	case MsgSealAck:
		r.onSealAck(from, m)
	case MsgNak:
		r.onNak(m)
	case MsgPull:
		r.onPull(from, m)
	case MsgPullReply:
		r.onPullReply(from, m)
	case MsgAppend:
		r.onAppend(from, m)
	case MsgAppendAck:
		r.onAppendAck(from, m)
	case MsgConfirm:
		r.onConfirm(from, m)
	case MsgConfirmAck:
		r.onConfirmAck(from, m)
	case MsgReadIndex:
		r.onReadIndex(from, m)
	case MsgReadIndexReply:
		r.onReadIndexReply(m)
	case MsgPeek:
		r.onPeek(from, m)
	case MsgSnapAsk:
		r.onSnapAsk(from, m)
	case MsgSnapshot:
		r.onSnapshot(from, m)
	case MsgSnapshotAck:
		r.onSnapshotAck(from, m)
	case MsgRelease:
		r.onRelease(m)
	}
}

// Finish ends the step. It acts on all inputs and returns the output.
func (r *Replica) Finish() Out {
	r.resumeSeal()
	r.progress()
	r.advance()
	r.receiveSnapshot()
	r.apply()
	r.diverge()
	r.confirm()
	r.settle()
	r.watch()
	r.diverge() // answering may have found a damaged value
	if r.scrub.hurry {
		r.Scrub()
	}
	r.sweepNext()
	r.compact()
	r.pull()
	r.askForSnapshot()
	r.askReadIndex()
	r.flush()
	r.stage()
	r.wakeAt = r.out.Wake
	return r.out
}

// spareMax bounds the capacity of recycled slices, because there are many partitions.
const spareMax = 32

// Recycle takes back the result of Finish for reuse. The caller must not keep its slices.
func (r *Replica) Recycle(out Out) {
	r.spare = Out{}
	if cap(out.Sends) <= spareMax {
		clear(out.Sends)
		r.spare.Sends = out.Sends[:0]
	}
	if cap(out.Replies) <= spareMax {
		clear(out.Replies)
		r.spare.Replies = out.Replies[:0]
	}
}

// stage completes the step's writes.
func (r *Replica) stage() {
	if r.hardDirty || r.hardMoved {
		r.write(Write{Kind: PutHard, Hard: r.hard.clone(), Lazy: !r.hardDirty})
		r.hardDirty, r.hardMoved = false, false
	}
	if r.hard.Applied > r.hard.Commit || r.hard.Commit > r.log.lastIndex() {
		assert.Fail("S9", "applied %d, commit %d, log to %d", r.hard.Applied, r.hard.Commit, r.log.lastIndex())
	}
	if !r.out.Staged {
		return
	}
	m := unsyncedBatch{r.seq, r.log.lastIndex(), r.now.Mono}
	if n := len(r.unsynced); n > 0 && r.unsynced[n-1].seq == r.seq {
		m.at = r.unsynced[n-1].at
		r.unsynced[n-1] = m
	} else {
		r.unsynced = append(r.unsynced, m)
	}
}

// kept returns the applied index that survives a crash. A restart replays lazy writes from the durable
// log.
func (r *Replica) kept() uint64 { return min(r.hard.Applied, r.durable) }

func (r *Replica) write(w Write) {
	if w.Row.Value.Expiry() != 0 {
		r.hard.Expires = true // staged with the applied index, or below
	}
	if !w.Lazy {
		r.out.Staged = true
		if w.Kind != PutEntry && !plant.Is(plant.StrongCarriesHalf) {
			r.hardDirty = true // this flushes the lazy writes, so the applied index must go with them (S12)
		}
	}
	r.store.Stage(w)
}

// send sends a message at once. It must not depend on unsynced state.
func (r *Replica) send(to hashring.SID, m *Message) {
	r.out.Sends = append(r.out.Sends, Send{To: to, Msg: m})
}

// sendAfter sends a message once the promise and the log are durable (D1).
func (r *Replica) sendAfter(to hashring.SID, m *Message) {
	gate := max(r.promiseSeq, r.logSeq)
	plantedAck := plant.Is(plant.StrongAckUnsynced) && m.Kind == MsgAppendAck
	plantedSeal := plant.Is(plant.StrongSealUnsynced) && m.Kind == MsgSealAck
	if gate <= r.synced || plantedAck || plantedSeal {
		gate = 0
	}
	r.out.Sends = append(r.out.Sends, Send{To: to, Gate: gate, Msg: m})
}

// newID returns a number that this store has never used, even before a restart.
func (r *Replica) newID() uint64 {
	r.id++
	return r.id
}

func (r *Replica) wantRing(epoch uint64) { r.out.WantRing = max(r.out.WantRing, epoch) }

// wake asks for a step at t.
func (r *Replica) wake(t time.Duration) {
	t = max(t, 1)
	if r.out.Wake == 0 || t < r.out.Wake {
		r.out.Wake = t
	}
}

// due reports whether every has elapsed since at. If not, it asks for a step at that time.
func (r *Replica) due(at, every time.Duration) bool {
	if r.now.Mono >= at+every {
		return true
	}
	r.wake(at + every)
	return false
}

// beat returns the time of the heartbeat after at: a multiple of h, between 0.5h and 1.5h later. All idle
// partitions of a store thus share one step, and busy ones need no heartbeat.
func beat(at, h time.Duration) time.Duration { return ((at+h/2)/h + 1) * h }

// everyInterval reports whether every has elapsed since *last, and if so resets *last. Either way it asks
// for a step at the end of the interval.
func (r *Replica) everyInterval(last *time.Duration, every time.Duration) bool {
	if !r.due(*last, every) {
		return false
	}
	*last = r.now.Mono
	r.wake(r.now.Mono + every)
	return true
}

// promise raises the promised epoch (S2). The caller must reply with sendAfter.
func (r *Replica) promise(epoch uint64) {
	assert.That(epoch > r.hard.Promised, "S2", "promise %d after %d", epoch, r.hard.Promised)
	r.assertLent(epoch)
	r.hard.Lease = min(r.hard.Lease, r.opts.Lease) // any lease from before a restart has expired
	r.hard.Promised = epoch
	r.hardDirty = true
	r.promiseSeq = r.seq
	if r.lead != nil && r.lead.epoch < epoch {
		r.depose()
	}
	r.closeIncoming()
	r.early = nil
}

// nak refuses a message from an epoch below the promised one.
func (r *Replica) nak(to hashring.SID, m *Message) {
	r.send(to, &Message{Kind: MsgNak, Epoch: m.Epoch, Promised: r.hard.Promised})
}

// admits reports whether to process a primary's message. It refuses epochs below the promise (S2) and
// raises the promise for epochs above it.
func (r *Replica) admits(from hashring.SID, m *Message) bool {
	switch {
	case m.Epoch < r.hard.Promised && !(plant.Is(plant.StrongOldEpoch) && m.Kind == MsgAppend):
		r.nak(from, m)
		return false
	case m.Epoch == r.cfg.Epoch && !r.cfg.Holds(r.self):
		// This store does not know yet that it is a learner. Under the configuration that it knows, it
		// might drop the entries after acking them.
		r.wantRing(m.Epoch)
		return false
	case m.Epoch > r.hard.Promised && r.leaseBinds() && !plant.Is(plant.StrongLeaseUnheld):
		r.deferSeal(from, m)
		return false
	case m.Epoch > r.hard.Promised:
		r.promise(m.Epoch)
	}
	if m.Epoch == r.cfg.Epoch && from != r.cfg.Primary {
		assert.Fail("S3", "%v from %s, the primary of epoch %d is %s", m.Kind, from.Short(), m.Epoch, r.cfg.Primary.Short())
	}
	r.heardAt = r.now.Mono
	return true
}

// entry returns entry i. If the read fails, it sets Out.Err and returns nil.
func (r *Replica) entry(i uint64) *Entry {
	if e := r.log.cached(i); e != nil {
		return e
	}
	e, err := r.store.Entry(i)
	matches := e != nil && e.Index == i && e.Epoch == r.log.epochAt(i)
	if err == nil && !matches {
		err = fmt.Errorf("strong partition: entry %d does not match its log header", i)
	}
	if err != nil {
		r.out.Err = err
		return nil
	}
	return e
}

// slice reads entries from i on, up to last, about AppendBytes of them.
func (r *Replica) slice(i, last uint64) []*Entry {
	var out []*Entry
	for size := 0; i <= last; i++ {
		e := r.entry(i)
		if e == nil {
			break
		}
		size += e.Size()
		if size > r.opts.AppendBytes && len(out) > 0 {
			break
		}
		out = append(out, e)
	}
	return out
}
