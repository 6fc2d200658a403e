package strong

import (
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/assert"
	"github.com/quoratedb/quorate/internal/plant"
)

// onSeal promises an epoch and attests the end of this store's log. LogIntact means that the log has every
// entry that the store ever acked, except those truncated since.
func (r *Replica) onSeal(from hashring.SID, m *Message) {
	if !r.admits(from, m) {
		return
	}
	r.sendAfter(from, &Message{
		Kind:      MsgSealAck,
		Epoch:     m.Epoch,
		LogIntact: !r.suspect || plant.Is(plant.StrongSuspectAttests),
		Last:      r.log.last(),
		Commit:    r.hard.Commit,
	})
}

// onPull sends a new primary the entries that it lacks. No earlier epoch can change this log any more.
func (r *Replica) onPull(from hashring.SID, m *Message) {
	if m.Epoch != r.hard.Promised {
		if m.Epoch < r.hard.Promised {
			r.nak(from, m)
		}
		return
	}
	after := m.Prev.Index
	if after >= r.log.base.Index {
		out := r.pullReply(after)
		out.Entries = r.slice(after+1, r.log.lastIndex())
		r.sendAfter(from, out)
		return
	}
	if r.pulled.token == 0 { // otherwise the primary asks again
		r.pulled = pulled{historyLoad: r.loadHistory(after), by: from, epoch: m.Epoch}
	}
}

func (r *Replica) pullReply(after uint64) *Message {
	return &Message{
		Kind:      MsgPullReply,
		Epoch:     r.hard.Promised,
		Prev:      Position{r.log.epochAt(after), after},
		Last:      r.log.last(),
		Commit:    r.hard.Commit,
		LogIntact: r.fit(),
	}
}

// onAppend adds the primary's entries to the log and acks them once they are durable (3.3).
func (r *Replica) onAppend(from hashring.SID, m *Message) {
	if !r.admits(from, m) {
		return
	}
	if base := r.log.base; m.Prev.Index == base.Index && m.Prev.Epoch != base.Epoch && !m.History {
		assert.Fail("S4", "%d is of epoch %d at %s, and %v is committed", base.Index, m.Prev.Epoch, from.Short(), base)
	}
	r.takeSum(m)
	ack := &Message{Kind: MsgAppendAck, Epoch: m.Epoch, LogIntact: !r.suspect, Round: m.Round}
	r.reportOffset(ack)
	r.grantLease(m, ack)
	if !r.continuesLog(m) {
		r.holdEarly(m)
		r.reject(m, ack)
		r.sendAfter(from, ack)
		return
	}
	before := r.log.last()
	r.accept(m.Prev, m.Entries)
	known := m.Prev.Index + uint64(len(m.Entries))
	r.raiseCommit(min(m.Commit, known))
	known = max(known, r.acceptEarly())
	if r.log.last() != before && r.awaitsSnapshot() && !r.hard.Diverged {
		r.dropInstall() // this primary can do without a snapshot
	}
	r.lag.note(r.now.Mono, m.Commit, r.hard.Commit)
	if plant.Is(plant.StrongCommitUnmatched) {
		r.raiseCommit(min(m.Commit, r.log.lastIndex()))
	}
	r.safe = max(r.safe, m.Safe)
	ack.Match = known
	ack.Applied = r.kept()
	ack.WallMS = r.now.WallMS
	ack.Idle = m.Idle && !ack.Differs
	r.sendAfter(from, ack)
}

// continuesLog reports whether this log is known to equal the sender's up to m.Prev.
func (r *Replica) continuesLog(m *Message) bool {
	if m.History {
		return m.Prev.Index <= r.hard.Commit
	}
	at := r.log.epochAt(m.Prev.Index)
	return m.Prev.Index <= r.log.base.Index || at == m.Prev.Epoch || plant.Is(plant.StrongNoPrevCheck) && at != 0
}

// reject makes ack tell the primary where to continue.
func (r *Replica) reject(m, ack *Message) {
	if last := r.log.last(); last.Epoch == m.Prev.Epoch && last.Index < m.Prev.Index {
		// One primary has written both entries, so this log is a prefix of the sender's (S4).
		r.raiseCommit(min(m.Commit, last.Index))
	}
	r.lag.note(r.now.Mono, m.Commit, r.hard.Commit)
	ack.Prev = m.Prev
	ack.Reject = true
	ack.Match = r.hint(m.Prev.Index)
	ack.Commit = r.hard.Commit
}

// hint returns the index at which the primary should retry a rejected Append. It is never below the commit
// index, because committed entries always match.
func (r *Replica) hint(prev uint64) uint64 {
	if prev > r.log.lastIndex() {
		return r.log.lastIndex()
	}
	return max(r.hard.Commit, r.log.runStart(prev)-1)
}

// accept appends the entries after prev, which is known to match. Existing entries are kept, so a late,
// short Append never truncates. A conflict truncates the tail, which cannot be committed (S8).
func (r *Replica) accept(prev Position, entries []*Entry) {
	if plant.Is(plant.StrongShortTruncates) && prev.Index+uint64(len(entries)) < r.log.lastIndex() &&
		prev.Index+uint64(len(entries)) >= r.hard.Commit {
		r.cutTail(prev.Index + uint64(len(entries)) + 1)
	}
	for i, e := range entries {
		at := prev.Index + 1 + uint64(i)
		if e.Index != at {
			assert.Fail("S4", "entry %v at %d", e.At(), at)
		}
		if at <= r.log.base.Index {
			continue // applied long ago
		}
		if at <= r.log.lastIndex() {
			if r.log.epochAt(at) == e.Epoch {
				continue
			}
			r.cutTail(at)
		}
		r.append(e)
	}
}

// cutTail drops the entries from i on.
func (r *Replica) cutTail(i uint64) {
	assert.That(i > r.hard.Commit, "S8", "cut at %d, commit %d", i, r.hard.Commit)
	r.log.cutTail(i, r.hard.Applied)
	for n := range r.unsynced {
		r.unsynced[n].last = min(r.unsynced[n].last, i-1)
	}
	r.durable = min(r.durable, i-1)
	r.logSeq = r.seq
	r.write(Write{Kind: CutTail, Index: i})
}

// append stages one entry.
func (r *Replica) append(e *Entry) {
	r.log.append(e)
	r.logSeq = r.seq
	r.write(Write{Kind: PutEntry, Entry: e})
}

// onConfirm confirms that this store has promised no epoch above the primary's. The reply changes no
// state, so it needs no sync.
func (r *Replica) onConfirm(from hashring.SID, m *Message) {
	if m.Epoch < r.hard.Promised && !plant.Is(plant.StrongConfirmAny) {
		r.nak(from, m)
		return
	}
	r.heardAt = r.now.Mono
	r.send(from, &Message{Kind: MsgConfirmAck, Epoch: m.Epoch, Round: m.Round, LogIntact: !r.suspect})
}

// onPeek answers a quorum read with the key's newest value in this log, committed or not, and the log's
// position. It waits for no sync: the value is either committed or makes the coordinator poll again. A
// request with epoch 0 is not a quorum read and gets the applied value.
func (r *Replica) onPeek(from hashring.SID, m *Message) {
	out := &Message{
		Kind:      MsgPeekReply,
		Epoch:     m.Epoch,
		ID:        m.ID,
		Promised:  r.hard.Promised,
		LogIntact: r.trusted(),
		Last:      r.log.last(),
		Commit:    r.hard.Commit,
	}
	v, index, err := r.current(m.Bucket, m.Key)
	if err != nil {
		r.damaged(err)
		return
	}
	out.Value, out.Open = v, index > r.hard.Commit
	if out.Open && m.Epoch == 0 {
		out.Open = false
		out.Value, err = r.store.Value(r.hard.Generation, m.Bucket, m.Key)
		if err != nil {
			r.damaged(err)
			return
		}
	}
	r.send(from, out)
}

// current returns the newest value of a key, applied or not, and its index.
func (r *Replica) current(b hashring.BucketID, key []byte) (v *Value, index uint64, err error) {
	r.log.buildIndex(r.hard.Applied)
	if n, ok := r.log.of(b, key); ok && !plant.Is(plant.StrongNoOverlay) {
		return n.value, n.value.Version.Index, nil
	}
	v, err = r.store.Value(r.hard.Generation, b, key)
	if v != nil {
		index = v.Version.Index
	}
	return v, index, err
}
