package strong

import (
	"bytes"
	"errors"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/assert"
	"github.com/quoratedb/quorate/internal/bulk"
	"github.com/quoratedb/quorate/internal/plant"
)

// Install is the durable state of a snapshot that is being received (snapshot.go). It is written with each batch, so the
// snapshot continues after a restart or under another primary. Its rows form a generation of their own. Until that
// replaces the current one, the store keeps and attests its old state. Immutable.
type Install struct {
	Generation uint64
	Position   []byte // of the stream, after the batches that are stored
	Rows       uint64 // in those batches
	LogTimeMS  int64
	Sum        uint64 // over the generation's live values
	Buckets    Counts // likewise
}

// count moves the totals from a key's old value to its new one. Either may be nil.
func (in *Install) count(b hashring.BucketID, key []byte, old, v *Value) {
	in.Sum += SumOf(b, key, v) - SumOf(b, key, old)
	in.Buckets.Add(b, key, v)
	in.Buckets.Remove(b, key, old)
}

// successor returns a copy that may be changed.
func (in Install) successor() Install {
	in.Buckets = in.Buckets.clone()
	return in
}

// incoming is the stream that brings a snapshot.
type incoming struct {
	receiver *bulk.Receiver[Slice]
	epoch    uint64
	source   hashring.SID
	unstored []stagedBatch // oldest first
}

// stagedBatch is acked once it is durable and paid for.
type stagedBatch struct {
	seq   uint64
	token uint64 // of its Charge; 0: none
}

var (
	errWrongSum = errors.New("the snapshot's values do not add up to the sender's sum")
	errMisfit   = errors.New("a batch does not continue the snapshot")
)

// askForSnapshot makes a follower whose values are wrong ask its primary for them.
func (r *Replica) askForSnapshot() {
	if !r.hard.Diverged || r.suspect || r.incoming != nil {
		return
	}
	follows := r.cfg.Primary != r.self && r.cfg.Holds(r.self) && r.hard.Promised == r.cfg.Epoch
	if follows && r.everyInterval(&r.trust.askedAt, r.retry()) {
		r.send(r.cfg.Primary, &Message{Kind: MsgSnapAsk, Epoch: r.cfg.Epoch})
	}
}

// onSnapshot handles the sender's half of a stream.
func (r *Replica) onSnapshot(from hashring.SID, m *Message) {
	if !r.admits(from, m) {
		return
	}
	isNewer := r.incoming == nil || m.Copy.Stream > r.incoming.receiver.Stream()
	if m.Copy.Kind == bulk.Open && isNewer {
		r.openIncoming(from, m)
	}
	if r.incoming == nil || m.Copy.Stream != r.incoming.receiver.Stream() {
		r.send(from, &Message{Kind: MsgSnapshotAck, Epoch: m.Epoch, Copy: bulk.Refusal(m.Copy)})
		return
	}
	r.incoming.receiver.Receive(r.now.Mono, m.Copy)
}

// openIncoming admits a stream, if this store needs a snapshot and has room for another.
func (r *Replica) openIncoming(from hashring.SID, m *Message) {
	base := m.Prev
	logsConnect := base.Index <= r.hard.Commit || r.log.epochAt(base.Index) == base.Epoch
	if logsConnect && !r.hard.Diverged {
		return
	}
	r.offered = true
	r.closeIncoming()
	if !r.store.Take(Receiving, m.Urgent) {
		return
	}
	var position []byte
	if r.hard.Install != nil {
		position = r.hard.Install.Position
	}
	r.incoming = &incoming{
		receiver: bulk.NewReceiver(r.bulkConfig(), m.Copy, position, r.now.Mono),
		epoch:    m.Epoch,
		source:   from,
	}
}

// awaitsSnapshot reports whether this store has been offered a snapshot that it needs, or has part of one.
func (r *Replica) awaitsSnapshot() bool { return r.offered || r.hard.Install != nil }

// closeIncoming ends the stream. What it has brought stays.
func (r *Replica) closeIncoming() {
	if r.incoming != nil {
		r.store.Release(Receiving)
		r.incoming = nil
	}
}

// dropInstall gives up a snapshot and deletes its rows.
func (r *Replica) dropInstall() {
	r.closeIncoming()
	r.dropInstalledRows()
	r.offered = false
}

func (r *Replica) dropInstalledRows() {
	if in := r.hard.Install; in != nil {
		r.write(Write{Kind: DropGeneration, Generation: in.Generation})
		r.hard.Install = nil
	}
}

// receiveSnapshot stores the batches that have arrived, and acks those that are durable.
func (r *Replica) receiveSnapshot() {
	in := r.incoming
	if in == nil {
		return
	}
	for batch, ok := in.receiver.Next(); ok; batch, ok = in.receiver.Next() {
		if err := r.installBatch(batch); err != nil {
			r.refuseSnapshot(err)
			return
		}
		in.unstored = append(in.unstored, stagedBatch{seq: r.seq, token: r.chargeInstall(&batch.Rows)})
	}
	for len(in.unstored) > 0 && in.unstored[0].seq <= r.synced && in.unstored[0].token <= r.paid {
		in.unstored = in.unstored[1:]
		in.receiver.Stored()
	}
	if ack := in.receiver.Poll(); ack != nil {
		r.send(in.source, &Message{Kind: MsgSnapshotAck, Epoch: in.epoch, Copy: ack})
	}
	if in.receiver.Done() || in.receiver.Err(r.now.Mono) != nil {
		r.closeIncoming()
		return
	}
	r.wake(r.now.Mono + r.opts.Bulk.Patience)
}

// chargeInstall pays for storing a batch's rows, and returns the token, if any.
func (r *Replica) chargeInstall(s *Slice) uint64 {
	if len(s.Rows) == 0 || s.Unpaced {
		return 0
	}
	return r.askPacer(Charge{Bytes: s.Size(), Written: len(s.Rows)})
}

// refuseSnapshot gives up a snapshot that cannot be right.
func (r *Replica) refuseSnapshot(why error) {
	in := r.incoming
	refusal := &bulk.Message[Slice]{Kind: bulk.Refuse, Stream: in.receiver.Stream()}
	r.send(in.source, &Message{Kind: MsgSnapshotAck, Epoch: in.epoch, Copy: refusal, Differs: why == errWrongSum})
	r.dropInstall()
}

// installBatch stages a batch together with the position after it.
func (r *Replica) installBatch(batch bulk.Batch[Slice]) error {
	slice := &batch.Rows
	next, ok := decodeBookmark(batch.Next)
	if slice.First {
		r.dropInstalledRows()
		r.hard.Install = &Install{Generation: r.newID()}
	}
	if !ok || r.hard.Install == nil {
		return errMisfit
	}
	in := r.hard.Install.successor()
	if err := r.installEntries(&in, slice.Entries); err != nil {
		return err
	}
	r.installRows(&in, slice.Rows)
	in.Position = bytes.Clone(batch.Next)
	in.LogTimeMS = max(in.LogTimeMS, slice.LogTimeMS)
	r.hard.Install = &in
	r.hardDirty = true
	r.out.Staged = true
	if !batch.Last {
		return nil
	}
	unchecked := plant.Is(plant.StrongSnapshotUnproven) || plant.Is(plant.StrongSnapshotFuzzy) || plant.Is(plant.StrongSnapshotGap)
	if in.Sum != slice.Sum && !unchecked {
		return errWrongSum
	}
	return r.finishInstall(next.at)
}

func (r *Replica) installRows(in *Install, rows []Row) {
	in.Rows += uint64(len(rows))
	for _, row := range rows {
		switch {
		case row.Done != nil && plant.Is(plant.StrongSnapshotForgets):
		case row.Done != nil:
			r.write(Write{Kind: PutCompletion, Generation: in.Generation, Row: row})
		case row.Value.Live(): // for tombstones, see changeIn
			r.write(Write{Kind: PutValue, Generation: in.Generation, Row: row})
			in.count(row.Bucket, row.Key, nil, row.Value)
		}
	}
}

// installEntries applies entries to the rows that have been copied. The rows that follow will reflect them.
func (r *Replica) installEntries(in *Install, entries []*Entry) error {
	if len(entries) == 0 || plant.Is(plant.StrongSnapshotFuzzy) {
		return nil
	}
	copied, _ := decodeBookmark(in.Position)
	if entries[0].Index != copied.at.Index+1 && !plant.Is(plant.StrongSnapshotGap) {
		return errMisfit
	}
	var buf [keyBufSize]byte
	for _, e := range entries {
		for c := range e.Changes {
			if copied.part == PartValues && bytes.Compare(appendKey(buf[:0], e.Bucket, c.Key), copied.cursor) > 0 {
				continue
			}
			old, err := r.store.Value(in.Generation, e.Bucket, c.Key)
			if err != nil {
				return err
			}
			in.count(e.Bucket, c.Key, old, c.Value)
			c.OldExpiryMS = old.Expiry()
			r.changeIn(in.Generation, e.Bucket, c)
		}
		if copied.part > PartValues {
			r.completionIn(in.Generation, e)
		}
		in.LogTimeMS = max(in.LogTimeMS, e.TimeMS)
	}
	return nil
}

// finishInstall puts a complete snapshot to use, which reflects the log up to at.
func (r *Replica) finishInstall(at Position) error {
	switch {
	case !r.hard.Diverged && at.Index <= r.hard.Applied:
		r.dropInstalledRows() // the log has caught up without it
		r.offered = false
		return nil
	case at.Index < r.log.base.Index:
		return nil // a diverged store has got further meanwhile; the next stream brings the difference
	}
	for at.Index < r.hard.Applied { // or its own log does
		entries := r.slice(at.Index+1, r.hard.Applied)
		if len(entries) == 0 {
			return errMisfit
		}
		in := r.hard.Install.successor()
		if err := r.installEntries(&in, entries); err != nil {
			return err
		}
		at = entries[len(entries)-1].At()
		in.Position = bookmark{part: PartLog, at: at}.encode()
		r.hard.Install = &in
	}
	r.switchOver(at)
	return nil
}

// switchOver makes the new generation current. A log that matches the snapshot is kept. Any other log has
// nothing left that could commit, and is dropped.
func (r *Replica) switchOver(at Position) {
	in := r.hard.Install
	r.hard.Install = nil
	r.offered = false
	r.write(Write{Kind: DropGeneration, Generation: r.hard.Generation})
	if r.log.epochAt(at.Index) == at.Epoch {
		for i := r.hard.Applied + 1; i <= at.Index; i++ {
			r.log.applied(r.log.cached(i))
		}
		if !r.hard.Diverged { // a diverged store's log is intact, and others may need it
			r.log.cutHead(at.Index)
			r.write(Write{Kind: CutHead, Index: at.Index})
		}
	} else {
		assert.That(at.Index > r.hard.Commit, "S8", "a snapshot at %v does not fit, commit %d", at, r.hard.Commit)
		r.dropLog(at)
	}
	r.logSeq = r.seq
	r.valuesRebuilt(r.incoming.epoch)
	r.hard.Sum = in.Sum
	r.hard.Buckets = in.Buckets.clone()
	r.hard.Base = r.log.base
	r.hard.Applied = at.Index
	r.hard.Generation = in.Generation
	r.hard.Commit = max(r.hard.Commit, at.Index)
	r.hard.LogTimeMS = max(r.hard.LogTimeMS, in.LogTimeMS)
	ack := &Message{Kind: MsgAppendAck, Epoch: r.incoming.epoch, Match: at.Index, LogIntact: !r.suspect, Applied: r.kept()}
	r.sendAfter(r.incoming.source, ack)
}

// dropLog replaces the log with an empty one that begins after base.
func (r *Replica) dropLog(base Position) {
	r.write(Write{Kind: CutTail, Index: 0})
	r.log = newLog(base)
	r.early = nil
	r.logSeq = r.seq
	r.durable = 0
	for i := range r.unsynced {
		r.unsynced[i].last = 0
	}
}
