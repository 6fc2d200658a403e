package strong

import (
	"cmp"
	"slices"

	"github.com/quoratedb/quorate/hashring"
)

// A store that lacks entries which the log has cut gets them from the history on disk, as ordinary Appends.
//
//	primary                                        follower
//	Append after the log's base ─────────────────▶ rejects it, and names its commit index
//	Load from there; Append, Append, ... ────────▶ accepts each that begins within what it has committed
//	the log's base is reached: stream as usual
//
// The history holds only committed entries, and committed entries match everywhere. So these Appends need no epoch in
// Prev, which the history may have lost long ago: on a quiet partition that entry can be days old.

// behind reports whether p needs entries that the log has cut.
func (r *Replica) behind(p *peer) bool { return !p.probing && p.next <= r.log.base.Index }

// historyLoad is a read of the history that is in progress.
type historyLoad struct {
	token uint64 // 0: none
	after uint64
}

// loadHistory asks for a batch of the applied entries after an index.
func (r *Replica) loadHistory(after uint64) historyLoad {
	load := historyLoad{token: r.newID(), after: after}
	r.out.Loads = append(r.out.Loads, Load{
		Token: load.token,
		Part:  PartLog,
		Index: after,
		Upto:  r.hard.Applied,
		Rows:  r.opts.InFlight,
		Bytes: r.opts.AppendBytes,
	})
	return load
}

// catchUp loads the next batch for a peer that is behind, as far as the window and the pace allow.
func (r *Replica) catchUp(p *peer) {
	if p.load.token != 0 || p.needsSnapshot || p.snapshot != nil || p.flight.bytes >= r.opts.FlightBytes {
		return
	}
	// An empty store needs a snapshot or the whole history, and the snapshot is never larger. But it has to wait for
	// its turn, which a young partition is spared.
	if p.next == 1 && r.log.base.Index > uint64(r.opts.LogEntries) {
		p.needsSnapshot = true
		return
	}
	if r.mayLoadEntries(p) {
		p.load = r.loadHistory(p.next - 1)
	}
}

// LoadedEntries delivers the result of a Load of PartLog. No entries mean that the history lacks the first.
func (r *Replica) LoadedEntries(token uint64, entries []*Entry) {
	if token == r.pulled.token {
		r.answerPull(entries)
		return
	}
	if r.lead == nil {
		return
	}
	for _, p := range r.lead.peers {
		switch {
		case token == p.load.token:
			r.sendHistory(p, entries)
		case p.snapshot != nil && token == p.snapshot.token:
			r.addHistory(p, entries)
		}
	}
}

// sendHistory sends a loaded batch, unless the peer has turned out to be elsewhere meanwhile.
func (r *Replica) sendHistory(p *peer, entries []*Entry) {
	after := p.load.after
	p.load = historyLoad{}
	switch {
	case p.probing || p.next != after+1:
	case len(entries) == 0:
		p.needsSnapshot = true
	default:
		m := &Message{Kind: MsgAppend, Prev: Position{Index: after}, History: true, Entries: entries, Commit: r.hard.Commit}
		r.sendToPeer(p, m)
		r.sent(p, entries)
		r.chargeEntries(p, sizeOf(entries))
	}
}

// historyInFlight returns the unacked bytes at the peers that are behind.
func (r *Replica) historyInFlight() (bytes int) {
	for _, p := range r.lead.peers {
		if r.behind(p) {
			bytes += p.flight.bytes
		}
	}
	return bytes
}

// holdEarly keeps a batch of the history that has overtaken another, as a small one does. Otherwise the primary would wait
// for a timeout, and then send its whole window again.
func (r *Replica) holdEarly(m *Message) {
	if !m.History {
		return
	}
	bytes := 0
	for _, held := range r.early {
		bytes += held.Size()
	}
	at, known := slices.BinarySearchFunc(r.early, m, func(a, b *Message) int { return cmp.Compare(a.Prev.Index, b.Prev.Index) })
	if !known && bytes < r.opts.FlightBytes {
		r.early = slices.Insert(r.early, at, m)
	}
}

// acceptEarly appends the held batches that now fit. It returns the index at which they end, or 0.
func (r *Replica) acceptEarly() (end uint64) {
	for len(r.early) > 0 && r.continuesLog(r.early[0]) {
		m := r.early[0]
		r.early = slices.Delete(r.early, 0, 1)
		r.accept(m.Prev, m.Entries)
		end = max(end, m.Prev.Index+uint64(len(m.Entries)))
		r.raiseCommit(min(m.Commit, end))
	}
	return end
}

// pulled is a new primary's request that waits for the history.
type pulled struct {
	historyLoad
	by    hashring.SID
	epoch uint64
}

// answerPull sends a new primary a batch from the history. It is not paced, because the partition waits for it.
func (r *Replica) answerPull(entries []*Entry) {
	request := r.pulled
	r.pulled = pulled{}
	if request.epoch != r.hard.Promised {
		return
	}
	out := r.pullReply(request.after)
	out.Entries = entries
	out.History = true
	out.Gone = len(entries) == 0
	r.sendAfter(request.by, out)
}

func sizeOf(entries []*Entry) (bytes int) {
	for _, e := range entries {
		bytes += e.Size()
	}
	return bytes
}
