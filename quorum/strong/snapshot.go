package strong

import (
	"bytes"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/assert"
	"github.com/quoratedb/quorate/internal/plant"
)

// A store that needs entries which the primary has already cut pulls a snapshot, slice by slice. The
// primary keeps applying entries while it reads values and completion records, so the slices are not
// consistent with each other. Those entries are sent last. Each carries its key's whole value, so
// replaying them yields a consistent state.
//
// The receiver writes the snapshot as a new generation and switches to it in one batch. Until then it
// keeps, and attests, its old state. Meanwhile the primary scrubs its own values, and sends the parts
// after PartValues only if they are intact.

// serving is a slice that is being read for a receiver.
type serving struct {
	token uint64
	to    hashring.SID
	ask   *Message
	start Position
}

// onSnapAsk reads a slice for a receiver.
func (r *Replica) onSnapAsk(from hashring.SID, m *Message) {
	l := r.lead
	if l == nil || m.Epoch != l.epoch || l.phase != leading {
		if m.Epoch < r.hard.Promised {
			r.nak(from, m)
		}
		return
	}
	p, start := l.peer(from), m.Prev
	if start == (Position{}) {
		start = Position{r.log.epochAt(r.kept()), r.kept()}
	}
	behind := start.Index
	if m.Part == PartLog {
		behind = m.Match
	}
	switch {
	case p == nil, r.kept() < r.log.base.Index, len(r.serving) >= servingMax:
		return // the receiver will retry
	case behind < r.log.base.Index && !plant.Is(plant.StrongSnapshotGap):
		r.send(from, &Message{Kind: MsgSnapReply, Epoch: l.epoch, Part: m.Part, Prev: start, After: m.After, Match: m.Match, Gone: true})
		return
	}
	p.pin, p.pinAt = behind, r.now.Mono
	if m.Part == PartValues && m.After == nil && !plant.Is(plant.StrongSnapshotUnproven) {
		r.prove(p)
	}
	if m.Part != PartValues && (r.scrub.rounds < p.proof || r.correctionPending()) {
		return // the receiver will retry
	}
	if m.Part == PartLog {
		out := r.snapReply(serving{to: from, ask: m, start: start})
		out.Entries = r.slice(behind+1, r.hard.Applied)
		r.send(from, out)
		return
	}
	s := serving{r.newID(), from, m, start}
	r.serving = append(r.serving, s)
	r.out.Loads = append(r.out.Loads, Load{
		Token:      s.token,
		Part:       m.Part,
		Generation: r.hard.Generation,
		After:      m.After,
		Rows:       r.opts.SliceRows,
		Bytes:      r.opts.SliceBytes,
	})
}

// prove scrubs the local values while they are sent as a snapshot. If they are corrupt, this store resigns
// before the snapshot ends. Otherwise two stores would share the corruption and outvote the third (D5).
func (r *Replica) prove(p *peer) {
	p.proof = r.scrub.rounds + 1
	if !r.scrub.hurry {
		r.hurryScrub()
	}
}

func (r *Replica) snapReply(s serving) *Message {
	return &Message{
		Kind:      MsgSnapReply,
		Epoch:     r.lead.epoch,
		Part:      s.ask.Part,
		Prev:      s.start,
		After:     s.ask.After,
		Match:     s.ask.Match,
		Commit:    r.hard.Applied,
		LogTimeMS: r.hard.LogTimeMS,
	}
}

// Loaded delivers the result of a Load: the rows in storage order, the next cursor, and whether more
// follow.
func (r *Replica) Loaded(token uint64, rows []Row, next []byte, more bool, err error) {
	if token == r.scrub.token {
		r.scrubbed(rows, next, more, err)
		return
	}
	if r.lead != nil && token == r.lead.sweep.token {
		r.swept(rows, more, err)
		return
	}
	for i, s := range r.serving {
		if s.token != token {
			continue
		}
		r.serving = append(r.serving[:i:i], r.serving[i+1:]...)
		if err != nil {
			r.damaged(err)
			return
		}
		out := r.snapReply(s)
		out.Rows = rows
		out.Next = next
		out.More = more
		r.send(s.to, out)
		return
	}
}

// install is a snapshot that is being pulled.
type install struct {
	epoch      uint64
	source     hashring.SID
	generation uint64
	start      Position // the source had applied it before the first slice was read
	part       Part
	cursor     []byte
	at         Position // applied to the new generation
	sum        uint64   // of the values written
	keys       int64    // live values written
	until      uint64   // the slices may reflect entries up to this index
	logTimeMS  int64
	askNow     bool
	askedAt    time.Duration
	tries      int
}

// installTries is the number of unanswered requests that abort a snapshot. The next offer starts a new
// one.
const installTries = 8

// onSnapOffer starts pulling a snapshot if this store's log does not reach the primary's.
func (r *Replica) onSnapOffer(from hashring.SID, m *Message) {
	if !r.admits(from, m) {
		return
	}
	if m.Round > 0 {
		r.send(from, &Message{Kind: MsgConfirmAck, Epoch: m.Epoch, Round: m.Round, LogIntact: !r.suspect})
	}
	if base := m.Prev; base.Index <= r.hard.Commit || r.log.epochAt(base.Index) == base.Epoch {
		// The logs do connect, since committed entries always match.
		r.dropInstall()
		r.sendAfter(from, &Message{
			Kind:      MsgAppendAck,
			Epoch:     m.Epoch,
			Match:     max(base.Index, r.hard.Commit),
			LogIntact: !r.suspect,
			Applied:   r.kept(),
		})
		return
	}
	if r.install == nil {
		r.install = &install{epoch: m.Epoch, source: from, generation: r.newID(), askNow: true}
	}
}

// dropInstall aborts a snapshot and deletes its rows.
func (r *Replica) dropInstall() {
	if r.install != nil {
		r.write(Write{Kind: DropGeneration, Generation: r.install.generation})
		r.install = nil
	}
}

// pullSnapshot requests the next slice, or retries the last request.
func (r *Replica) pullSnapshot() {
	in := r.install
	if in == nil || !in.askNow && !r.due(in.askedAt, r.retry()) {
		return
	}
	in.tries++
	if in.tries > installTries {
		r.dropInstall()
		return
	}
	in.askNow, in.askedAt = false, r.now.Mono
	r.wake(in.askedAt + r.retry())
	r.send(in.source, &Message{Kind: MsgSnapAsk, Epoch: in.epoch, Part: in.part, Prev: in.start, After: in.cursor, Match: in.at.Index})
}

// onSnapReply stores the requested slice and ignores late replies.
func (r *Replica) onSnapReply(from hashring.SID, m *Message) {
	in := r.install
	if in == nil || m.Epoch != in.epoch || from != in.source {
		return
	}
	requested := m.Part == in.part && bytes.Equal(m.After, in.cursor) && m.Match == in.at.Index
	sameStart := in.start == (Position{}) || m.Prev == in.start
	if !requested || !sameStart {
		return
	}
	if m.Gone {
		r.dropInstall()
		return
	}
	in.start = m.Prev
	in.tries = 0
	in.askNow = true
	if in.part == PartLog {
		r.installLog(m)
		return
	}
	for _, row := range m.Rows {
		kind := PutValue
		if row.Done != nil {
			kind = PutCompletion
			if plant.Is(plant.StrongSnapshotForgets) {
				continue
			}
		} else if row.Value.Tombstone {
			continue // see changeIn
		}
		r.write(Write{Kind: kind, Generation: in.generation, Row: row})
		in.sum += SumOf(row.Bucket, row.Key, row.Value)
		in.keys += countOf(row.Value)
	}
	in.until, in.logTimeMS = max(in.until, m.Commit), max(in.logTimeMS, m.LogTimeMS)
	in.cursor = m.Next
	if !m.More {
		in.cursor = nil
		in.part++
		if in.part == PartLog {
			in.at = in.start
			r.installLog(&Message{})
		}
	}
}

// installLog applies entries to the new generation, and switches over once they reach the index at which
// the last slice was read.
func (r *Replica) installLog(m *Message) {
	in := r.install
	for _, e := range m.Entries {
		assert.That(e.Index == in.at.Index+1, "S9", "entry %v of a snapshot at %v", e.At(), in.at)
		for c := range e.Changes {
			old, err := r.store.Value(in.generation, e.Bucket, c.Key)
			if err != nil {
				r.dropInstall()
				return
			}
			in.sum += SumOf(e.Bucket, c.Key, c.Value) - SumOf(e.Bucket, c.Key, old)
			in.keys += countOf(c.Value) - countOf(old)
			c.OldExpiryMS = old.Expiry()
			r.changeIn(in.generation, e.Bucket, c)
		}
		r.completionIn(in.generation, e)
		in.at, in.logTimeMS = e.At(), max(in.logTimeMS, e.TimeMS)
	}
	if in.at.Index < in.until && !plant.Is(plant.StrongSnapshotFuzzy) {
		return
	}
	switch {
	case !r.hard.Diverged && in.at.Index <= r.hard.Applied:
		r.dropInstall() // the log has caught up without the snapshot
		return
	case in.at.Index < r.hard.Applied: // more was applied meanwhile, so fetch that too
		in.askNow = len(m.Entries) > 0 || m.Kind == 0
		return
	}
	r.switchOver()
}

// switchOver makes the new generation current. A log that matches the snapshot is kept. Any other log has
// nothing left that could commit, and is dropped.
func (r *Replica) switchOver() {
	in := r.install
	r.install = nil
	r.write(Write{Kind: DropGeneration, Generation: r.hard.Generation})
	if r.log.epochAt(in.at.Index) == in.at.Epoch {
		for i := r.hard.Applied + 1; i <= in.at.Index; i++ {
			r.log.applied(r.log.cached(i))
		}
		if !r.hard.Diverged { // a diverged store's log is intact, and others may need it
			r.log.cutHead(in.at.Index)
			r.write(Write{Kind: CutHead, Index: in.at.Index})
		}
	} else {
		assert.That(in.at.Index > r.hard.Commit, "S8", "a snapshot at %v does not fit, commit %d", in.at, r.hard.Commit)
		r.log, r.durable = newLog(in.at), 0
		for i := range r.unsynced {
			r.unsynced[i].last = 0
		}
		r.write(Write{Kind: CutTail, Index: 0})
	}
	r.logSeq = r.seq
	r.valuesRebuilt(in)
	r.hard.Sum = in.sum
	r.hard.Keys = uint64(max(0, in.keys))
	r.hard.Base = r.log.base
	r.hard.Applied = in.at.Index
	r.hard.Generation = in.generation
	r.hardDirty = true
	r.hard.Commit, r.hard.LogTimeMS = max(r.hard.Commit, in.at.Index), max(r.hard.LogTimeMS, in.logTimeMS)
	r.sendAfter(in.source, &Message{Kind: MsgAppendAck, Epoch: in.epoch, Match: in.at.Index, LogIntact: !r.suspect, Applied: r.kept()})
}
