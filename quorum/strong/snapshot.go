package strong

import (
	"encoding/binary"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/bulk"
	"github.com/quoratedb/quorate/internal/plant"
)

// A store gets a snapshot if the history does not reach back to its log, or if its values are wrong. The primary sends
// it as a stream of package bulk: the values in key order, then the completion records. This file is the sender, and
// install.go the receiver.
//
// The primary goes on applying entries, so each batch of rows shows another moment. Those entries travel in the same
// stream, between the rows, and the receiver applies them to the keys that it has already. An entry carries its key's
// whole value, so applying it to a newer row does no harm once the later entries have followed.
//
// Invariants:
//  1. Rows are read when the primary has applied all entries that were sent before them. So the receiver may skip the
//     entries of keys that it has yet to get.
//  2. The last batch ends at an index that no row is newer than, and has the primary's sum at that index. The receiver
//     compares it with the sum of what it has stored, which checks the sender's values as a scrub would (D5).
//  3. A position describes a snapshot fully, so any primary can continue it.
//
// The design that lost sends all entries after the last row. The source must then keep them for as long as the rows
// take, which grows with the partition, or else start over.

// Slice is one batch of a snapshot. It has rows or entries, or neither.
type Slice struct {
	Rows      []Row
	Entries   []*Entry
	LogTimeMS int64  // the sender's Hard.LogTimeMS
	Sum       uint64 // in the last batch: the sender's Hard.Sum
	First     bool   // the snapshot begins here; whatever the receiver had of another one is void
	Unpaced   bool   // it is no background work (pace.go), so the receiver should not wait for its pacer either
}

// Size returns the approximate encoded size in bytes.
func (s *Slice) Size() int {
	n := sizeOf(s.Entries)
	for i := range s.Rows {
		n += s.Rows[i].size()
	}
	return n
}

// hash is what the two ends of a stream compare.
func (s Slice) hash() (h uint64) {
	for i := range s.Rows {
		row := &s.Rows[i]
		if row.Done != nil {
			h = mix(h, row.Done.Digest)
		} else {
			h = mix(h, SumOf(row.Bucket, row.Key, row.Value))
		}
	}
	for _, e := range s.Entries {
		h = mix(h, e.Index)
	}
	return h
}

func (r *Replica) bulkConfig() bulk.Config[Slice] {
	return bulk.Config[Slice]{Limits: r.opts.Bulk, Sum: Slice.hash}
}

// bookmark is how far a snapshot has come. It is the position of its stream.
type bookmark struct {
	part       Part
	cursor     []byte   // the rows of the part are copied up to it
	at         Position // the entries up to it are applied to them
	until      uint64   // some rows may be as new as this index
	recoveries uint64   // Config.Recoveries: after another one, those entries may be lost
}

// bookmarkHead is the size of an encoded bookmark without its cursor.
const bookmarkHead = 1 + 4*8

func (b bookmark) encode() []byte {
	out := []byte{byte(b.part)}
	for _, n := range [...]uint64{b.at.Epoch, b.at.Index, b.until, b.recoveries} {
		out = binary.BigEndian.AppendUint64(out, n)
	}
	return append(out, b.cursor...)
}

// decodeBookmark returns false if data is no bookmark, as at the start of a snapshot.
func decodeBookmark(data []byte) (b bookmark, ok bool) {
	if len(data) < bookmarkHead || Part(data[0]) > PartLog {
		return bookmark{}, false
	}
	b.part = Part(data[0])
	for i, n := range [...]*uint64{&b.at.Epoch, &b.at.Index, &b.until, &b.recoveries} {
		*n = binary.BigEndian.Uint64(data[1+8*i:])
	}
	if len(data) > bookmarkHead {
		b.cursor = data[bookmarkHead:]
	}
	return b, true
}

// snapshot is a stream to one store.
type snapshot struct {
	sender  *bulk.Sender[Slice]
	hasSlot bool
	began   moment // when it got the slot

	// The next batch.
	wanted bool // the stream has room for it
	from   bookmark
	first  bool
	token  uint64 // of its load; 0: none

	rowsTurn bool // the batch before it had entries
}

// onSnapAsk handles the request of a store whose values are wrong.
func (r *Replica) onSnapAsk(from hashring.SID, m *Message) {
	if m.Epoch < r.hard.Promised {
		r.nak(from, m)
		return
	}
	if p := r.follower(from, m); p != nil && p.snapshot == nil {
		p.needsSnapshot = true
	}
}

// onSnapshotAck handles the receiver's half of a stream.
func (r *Replica) onSnapshotAck(from hashring.SID, m *Message) {
	p := r.follower(from, m)
	if p == nil || p.snapshot == nil {
		return
	}
	p.snapshot.sender.Receive(r.now.Mono, m.Copy)
	if m.Differs && p.snapshot.sender.Err() != nil {
		// The values that were sent do not add up to the sum. If they are wrong here, the scrub makes this store resign.
		r.lead.proof = r.scrub.rounds + 1
		if !r.scrub.hurry {
			r.hurryScrub()
		}
	}
}

// sendSnapshot drives the stream to p, if it needs one.
func (r *Replica) sendSnapshot(p *peer) {
	if p.needsSnapshot && r.scrub.rounds >= r.lead.proof {
		p.needsSnapshot = false
		p.snapshot = &snapshot{sender: bulk.NewSender(r.bulkConfig(), r.newID(), r.now.Mono)}
	}
	s := p.snapshot
	if s == nil {
		return
	}
	for r.wantsBatch(p) && r.makeBatch(p) {
	}
	messages, wake := s.sender.Poll(r.now.Mono)
	for _, m := range messages {
		r.send(p.sid, &Message{Kind: MsgSnapshot, Epoch: r.lead.epoch, Prev: r.log.base, Copy: m, Urgent: r.urgent(p)})
	}
	if !s.sender.Done() && s.sender.Err() == nil {
		r.wake(wake)
		return
	}
	r.endSnapshot(p)
	if r.behind(p) { // ask where it stands now, after a pause
		r.startProbing(p)
		p.askedAt = r.now.Mono
		r.wake(p.askedAt + r.retry())
	}
}

func (r *Replica) endSnapshot(p *peer) {
	if p.snapshot != nil && p.snapshot.hasSlot {
		r.store.Release(Sending)
	}
	p.snapshot = nil
}

// wantsBatch reports whether the stream can take a batch that is not being loaded yet. A stream asks for its slot only once
// the receiver has given it one, so that two stores never wait for each other.
func (r *Replica) wantsBatch(p *peer) bool {
	s := p.snapshot
	if !s.wanted {
		position, ok := s.sender.NextRead()
		if !ok {
			return false
		}
		s.wanted = true
		r.continueAt(s, position)
	}
	if !s.hasSlot {
		s.hasSlot = r.store.Take(Sending, r.urgent(p))
		s.began = moment{r.hard.Applied, r.hard.LogTimeMS}
	}
	return s.hasSlot && s.token == 0
}

// continueAt makes the next batch follow a position, or begin the snapshot if there is none that this store can follow.
func (r *Replica) continueAt(s *snapshot, position []byte) {
	from, ok := decodeBookmark(position)
	newest := max(from.at.Index, from.until)
	s.first = !ok || from.recoveries != r.cfg.Recoveries || newest > r.log.lastIndex()
	if s.first {
		return
	}
	s.from = from
	if newest > r.hard.Commit {
		// An earlier primary has applied that much. This one may not know, if its barrier waits for the receiver.
		r.raiseCommit(newest)
		r.wake(r.now.Mono)
	}
}

// makeBatch adds a batch of entries from the log, or starts a load. It reports whether it has added one.
func (r *Replica) makeBatch(p *peer) bool {
	s, applied := p.snapshot, r.hard.Applied
	if s.first {
		s.from = bookmark{at: Position{r.log.epochAt(applied), applied}, recoveries: r.cfg.Recoveries}
	}
	from := s.from
	if applied < max(from.at.Index, from.until) {
		return false
	}
	if from.at.Index < r.log.base.Index {
		if r.mayLoadEntries(p) {
			s.token = r.loadHistory(from.at.Index).token
		}
		return false
	}
	if from.part == PartLog {
		return !r.correctionPending() && r.addEntries(p, r.slice(from.at.Index+1, applied))
	}
	// Rows and entries take turns. Entries do not wait for the pacer, or the log might be cut beyond them.
	entriesDue := applied-from.at.Index >= uint64(r.opts.CutEntries)
	if r.mayLoadRows(p) && (s.rowsTurn || !entriesDue) {
		r.loadRows(s)
		return false
	}
	return entriesDue && r.addEntries(p, r.slice(from.at.Index+1, applied))
}

func (r *Replica) loadRows(s *snapshot) {
	s.token = r.newID()
	r.out.Loads = append(r.out.Loads, Load{
		Token:      s.token,
		Part:       s.from.part,
		Generation: r.hard.Generation,
		After:      s.from.cursor,
		Rows:       r.opts.Bulk.BatchRows,
		Bytes:      r.opts.Bulk.BatchBytes,
	})
}

// addEntries adds the entries that follow the bookmark. It returns false if the log could not be read.
func (r *Replica) addEntries(p *peer, entries []*Entry) bool {
	s := p.snapshot
	next := s.from
	if len(entries) > 0 {
		next.at = entries[len(entries)-1].At()
	}
	complete := next.at.Index == r.hard.Applied
	if len(entries) == 0 && !complete {
		return false
	}
	last := complete && next.part == PartLog && !r.correctionPending()
	s.rowsTurn = true
	r.chargeEntries(p, r.addBatch(p, Slice{Entries: entries}, next, last))
	return true
}

// addHistory adds entries that were loaded from the history. If it has lost them, the snapshot must start over.
func (r *Replica) addHistory(p *peer, entries []*Entry) {
	s := p.snapshot
	s.token = 0
	switch {
	case len(entries) > 0:
		r.addEntries(p, entries)
	case plant.Is(plant.StrongSnapshotGap):
		s.from.at = r.log.base
	default:
		s.first = true
	}
}

// addRows adds rows that were loaded.
func (r *Replica) addRows(p *peer, rows []Row, cursor []byte, more bool) {
	s := p.snapshot
	s.token = 0
	s.rowsTurn = false
	next := s.from
	next.cursor = cursor
	next.until = r.hard.Applied
	if !more {
		next.part++
		next.cursor = nil
	}
	unpaced := r.urgent(p) || s.began.precedesMost(rows)
	bytes := r.addBatch(p, Slice{Rows: rows, Unpaced: unpaced}, next, false)
	if !unpaced {
		r.charge(p, Charge{Bytes: bytes, Read: len(rows)})
	}
}

// addBatch passes a batch to the stream, and returns its size.
func (r *Replica) addBatch(p *peer, slice Slice, next bookmark, last bool) (bytes int) {
	s := p.snapshot
	slice.First = s.first
	slice.LogTimeMS = r.hard.LogTimeMS
	if last {
		slice.Sum = r.hard.Sum
	}
	bytes = slice.Size()
	s.wanted = false
	s.from = next
	s.sender.Add(r.now.Mono, bulk.Batch[Slice]{Rows: slice, Next: next.encode(), Last: last, Bytes: bytes})
	return bytes
}

// Loaded delivers the result of a Load of rows: the rows in storage order, the next cursor, and whether more
// follow.
func (r *Replica) Loaded(token uint64, rows []Row, next []byte, more bool, err error) {
	if token == r.scrub.token {
		r.scrubbed(rows, next, more, err)
		return
	}
	if r.lead == nil {
		return
	}
	if token == r.lead.sweep.token {
		r.swept(rows, more, err)
		return
	}
	for _, p := range r.lead.peers {
		switch {
		case p.snapshot == nil || token != p.snapshot.token:
		case err != nil:
			r.endSnapshot(p)
			r.damaged(err)
		default:
			r.addRows(p, rows, next, more)
		}
	}
}
