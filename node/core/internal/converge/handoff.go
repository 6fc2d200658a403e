package converge

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
)

// Hinted hand-off (E3). The holder notifies a reachable target that it has hints. The target pulls slices
// at its own pace, merges and syncs them, and only then tells the holder which generations to drop.
const (
	MaxPulls    = 4               // concurrent pulls per shard
	maxNoticed  = 1024            // queued pulls; the holder repeats notices that do not fit
	pullRows    = 128             // hints per slice
	pullTimeout = 5 * time.Second // after which a pull is repeated, or ends if its holder has sent no notice either
	pullTurn    = time.Minute     // after which a pull that is never answered yields to a queued one
	PullCost    = 16 << 10        // estimated bytes per slice, corrected when it arrives
)

// handoff delivers the hints and marks that this store holds, and fetches those held for it.
type handoff struct {
	*kernel.Kernel
	repair   *repairer
	onMissed func(partition uint32) // called when this store learns of a mark for it

	pulls      int                     // pulls in progress
	noticed    []pullKey               // queued pulls
	owed       map[uint32]int          // queued and running pulls, by partition; no entry is 0
	paced      map[pacedPull]bool      // the pulls of other stores that wait for the pacer here
	delivered  map[hashring.SID]uint64 // how many hints each store has taken from this one
	walk       *hintWalk               // the running walk over hints
	walkAfter  time.Duration           // earliest retry after a failed walk
	sweepAfter time.Duration           // earliest retry after finding nothing to sweep
	catchUps   map[pullKey]*catchUp    // the marks whose target is this store
}

func (c *handoff) offerAll() {
	for _, id := range c.Hints.Index().Partitions() {
		for _, l := range c.Hints.Index().Lines(id) {
			c.offer(id, &l)
		}
	}
}

// offer notifies a line's target, or its successor, of the hints and the mark.
func (c *handoff) offer(p uint32, l *antientropy.HintLine) {
	recipient, ok := c.recipient(p, l.Target)
	switch {
	case !ok:
		c.adopt(p, l)
		return
	case l.Dirty != 0 && recipient != l.Target:
		c.Hints.PassMark(p, l.Target, []hashring.SID{recipient})
	case l.Dirty != 0:
		c.sendMark(p, l)
	}
	role, _ := c.Ring().Role(p, recipient)
	if l.Hints > 0 && role != hashring.Out && c.Peers.Reachable(recipient) && !c.mayDrop(p, recipient) {
		c.Send(&step.HintNotice{Header: step.Header{To: recipient, Partition: p}})
	}
}

// mayDrop reports whether s is gaining or giving up a place of p, so that the next stage may make it drop
// its data (V8). Such a store gets no hints: a delivered hint is deleted, and it may be the only copy of a
// write.
func (c *handoff) mayDrop(p uint32, s hashring.SID) bool {
	partition := &c.Ring().Partitions[p]
	moves := false
	if m := partition.Moving; m != nil {
		moves = s == m.To || s == m.From && m.Joint
	}
	resizes := partition.Resize.Compares() && s == partition.ResizeStore()
	leaves := s == c.Ring().Leaving(p, hashring.MaxReplicas)
	unsettled := moves || resizes || leaves
	return unsettled && !plant.Is(plant.JointPullsHints)
}

// recipient returns the owner that should receive target's hints: target itself or its successor. It returns
// false if neither owns the partition.
func (c *handoff) recipient(p uint32, target hashring.SID) (hashring.SID, bool) {
	recipient, ok := c.currentTarget(target)
	if !ok {
		return hashring.SID{}, false
	}
	_, owns := c.Ring().Role(p, recipient)
	return recipient, owns
}

// pullKey identifies a partition's hints or mark at one holder.
type pullKey struct {
	partition uint32
	holder    hashring.SID
}

// pullOp fetches one partition's hints from one holder.
type pullOp struct {
	pullKey
	c       *handoff
	id      uint64
	cursor  []byte
	began   time.Duration // when the slice after cursor was first asked for
	since   time.Duration // and when last
	noticed bool          // the holder has sent a notice since
	waits   bool          // for the pacer, or for the disk
}

// pacedPull identifies a pull at the holder.
type pacedPull struct {
	target hashring.SID
	id     uint64
}

func (c *handoff) onHintNotice(m *step.HintNotice) {
	if !c.Confirmed() || c.LowSpace() || plant.Is(plant.HintsNeverOffered) {
		return // the holder asks again
	}
	key := pullKey{m.Partition, m.From}
	if slices.Contains(c.noticed, key) {
		return
	}
	for _, id := range c.Ops.IDs() {
		if p, ok := c.Ops.Get(id).(*pullOp); ok && p.pullKey == key {
			p.noticed = true
			return
		}
	}
	if len(c.noticed) < maxNoticed {
		c.noticed = append(c.noticed, key)
		c.owed[key.partition]++
	}
	c.nextPull()
}

// nextPull starts queued pulls, oldest first.
func (c *handoff) nextPull() {
	for c.pulls < MaxPulls && len(c.noticed) > 0 {
		key := c.noticed[0]
		c.noticed = slices.Delete(c.noticed, 0, 1)
		if !c.Peers.Reachable(key.holder) || int(key.partition) >= len(c.Ring().Partitions) || c.mayDrop(key.partition, c.Self()) {
			c.settleOwed(key.partition)
			continue
		}
		p := &pullOp{c: c, pullKey: key}
		p.id = c.Ops.Add(p)
		c.pulls++
		p.pull(nil)
	}
}

// pull requests the next slice when the pacer allows it.
func (p *pullOp) pull(cursor []byte) {
	p.waits = true
	p.c.Pacer.Pay(antientropy.ClassHandOff, PullCost, func() {
		if !p.c.Ops.Has(p.id) {
			return
		}
		p.waits = false
		p.cursor = cursor
		p.began = p.c.Mono()
		p.ask()
	})
}

func (p *pullOp) ask() {
	p.since = p.c.Mono()
	p.noticed = false
	p.c.SetTimer(p.c.Mono()+pullTimeout, p.id, kernel.TimerDeadline)
	p.c.Send(&step.HintPull{Header: step.Header{To: p.holder, ID: p.id, Partition: p.partition}, Cursor: p.cursor, Limit: pullRows})
}

func (p *pullOp) end() {
	p.c.Ops.Remove(p.id)
	p.c.pulls--
	p.c.settleOwed(p.partition)
	p.c.nextPull()
}

// settleOwed records that a pull of partition p is over.
func (c *handoff) settleOwed(p uint32) {
	c.owed[p]--
	if c.owed[p] == 0 {
		delete(c.owed, p)
	}
}

// onHintPull sends a slice of durable hints to their target. The cursor holds the line's target and a
// position in the line. The holder paces this too, because a target that has just returned may have no
// client load to slow its own pacer.
func (c *handoff) onHintPull(m *step.HintPull) {
	var target hashring.SID
	var after []byte
	if n := copy(target[:], m.Cursor); n == len(target) {
		after = m.Cursor[n:]
	}
	pull := pacedPull{m.From, m.ID}
	if c.paced[pull] {
		return // a repeat
	}
	c.paced[pull] = true
	c.Pacer.Pay(antientropy.ClassHandOff, PullCost, func() {
		delete(c.paced, pull)
		c.sendHints(m, target, after)
	})
}

func (c *handoff) sendHints(m *step.HintPull, target hashring.SID, after []byte) {
	if c.LoadsFull() {
		return // the target asks again
	}
	c.Partition(m.Partition)
	from := m.From
	id := m.ID
	p := m.Partition
	limit := int(min(m.Limit, pullRows))
	line, more := c.lineFor(p, from, target)
	if line.IsZero() {
		c.Send(&step.HintPage{Header: step.Header{To: from, ID: id, Partition: p}})
		return
	}
	if line != target {
		after = nil
	}
	c.Load(step.Load{
		Partition: p,
		MaxRows:   limit,
		MaxBytes:  step.LoadSliceBytes,
		Query:     step.HintsQuery{Target: line, After: after},
	}, func(l *step.Loaded) {
		var cursor []byte
		if n := len(l.Rows); n > 0 {
			cursor = l.Rows[n-1].Cursor
			l.Rows = c.ownHints(p, from, line, c.Hints.KeepIntact(c.Partition(p), l.Rows))
		}
		switch n := len(l.Rows); {
		case l.Err != nil: // the target asks again
		case n == 0 && l.More:
			c.sendHints(m, line, cursor)
		case n == 0 && more:
			c.sendHints(m, nextSID(line), nil)
		default:
			if n > 0 {
				l.Rows[n-1].Cursor = append(slices.Clone(line[:]), cursor...)
			}
			c.Pacer.Charge(antientropy.ClassHandOff, kernel.SizeOf(l.Rows)+int64(n)*step.RowCost-PullCost)
			c.Send(&step.HintPage{Header: step.Header{To: from, ID: id, Partition: p}, Rows: l.Rows, More: l.More || more})
			if plant.Is(plant.HintDroppedOnSend) {
				c.onHintDone(&step.HintDone{Header: step.Header{From: from, Partition: p}, Rows: l.Rows})
			}
		}
	})
}

// ownHints returns the hints whose keys the pulling store owns. It may now hold a place that some buckets
// do not use. Hints of those buckets are pushed to the current owners, like orphaned hints.
func (c *handoff) ownHints(p uint32, from, line hashring.SID, rows []step.Row) []step.Row {
	var strays []step.Row
	own := rows[:0]
	for i := range rows {
		if b, ok := c.Ring().BucketByID(rows[i].Bucket); ok && !c.Ring().Owns(p, c.Ring().N(b, p), from) {
			strays = append(strays, rows[i])
		} else {
			own = append(own, rows[i])
		}
	}
	if len(strays) > 0 && c.walk == nil && c.Mono() >= c.walkAfter {
		o := &hintWalk{c: c, Place: antientropy.Place{Partition: p, Target: line}, rows: strays}
		o.id = c.Ops.Add(o)
		c.walk = o
		o.push()
	}
	return own
}

// lineFor returns the first target, at or after from, whose hints store may pull, and whether another
// follows.
func (c *handoff) lineFor(p uint32, store, from hashring.SID) (line hashring.SID, more bool) {
	for _, l := range c.Hints.Index().Lines(p) {
		recipient, ok := c.recipient(p, l.Target)
		if l.Hints == 0 || !ok || recipient != store || slices.Compare(l.Target[:], from[:]) < 0 {
			continue
		}
		if !line.IsZero() {
			return line, true
		}
		line = l.Target
	}
	return line, false
}

// nextSID returns the next SID in byte order.
func nextSID(s hashring.SID) hashring.SID {
	for i := len(s) - 1; i >= 0; i-- {
		s[i]++
		if s[i] != 0 {
			break
		}
	}
	return s
}

// OnMessage merges a slice of hints. The holder may drop them once they are synced.
func (p *pullOp) OnMessage(message step.Message) {
	m, ok := message.(*step.HintPage)
	if !ok || m.From != p.holder || p.waits {
		return
	}
	p.c.Pacer.Charge(antientropy.ClassHandOff, kernel.SizeOf(m.Rows)+int64(len(m.Rows))*step.RowCost-PullCost)
	p.waits = true
	p.c.Records.Warm(p.partition, m.Rows, func() {
		if p.c.Ops.Has(p.id) {
			p.merge(m)
		}
	})
}

func (p *pullOp) merge(m *step.HintPage) {
	if p.c.mayDrop(p.partition, p.c.Self()) {
		p.end()
		return
	}
	var seq uint64
	done := make([]step.Row, 0, len(m.Rows))
	for i := range m.Rows {
		r := &m.Rows[i]
		bucket, gone := p.c.bucketOf(r)
		if bucket == nil && !gone {
			continue // the bucket is newer than this store's ring
		}
		if bucket != nil { // hints of a deleted bucket are dropped
			hash := protocol.Hash(bucket.Name, r.Key)
			s, why := p.c.Records.Merge(p.partition, bucket, r.Key, hash, r.Object)
			if why != quorum.ReasonNone {
				continue
			}
			seq = max(seq, s)
		}
		target := r.Target
		if target.IsZero() {
			target = p.c.Self()
		}
		done = append(done, step.Row{Bucket: r.Bucket, Key: r.Key, Target: target, Gen: r.Gen})
	}
	p.c.Stats().HintsDelivered += uint64(len(done))
	if plant.Is(plant.HintDoneBeforeSync) {
		seq = 0
	}
	if len(done) > 0 {
		p.c.SendAfter(seq, &step.HintDone{Header: step.Header{To: p.holder, Partition: p.partition}, Rows: done})
	}
	if m.More && len(m.Rows) > 0 {
		p.pull(m.Rows[len(m.Rows)-1].Cursor)
		return
	}
	p.end()
}

// bucketOf returns a hint's bucket, or nil if the ring lacks it. In that case gone distinguishes a deleted
// bucket from one that is newer than the ring.
func (c *handoff) bucketOf(r *step.Row) (b *hashring.Bucket, gone bool) {
	if b, ok := c.Ring().BucketByID(r.Bucket); ok {
		return b, false
	}
	return nil, uint64(r.Bucket) <= c.Ring().Version
}

// onHintDone drops the hints that the target or its successor has synced, unless they were rewritten.
func (c *handoff) onHintDone(m *step.HintDone) {
	p := c.Partition(m.Partition)
	for i := range m.Rows {
		r := &m.Rows[i]
		if recipient, ok := c.recipient(p.ID(), r.Target); r.Target == m.From || ok && recipient == m.From {
			c.Hints.Drop(p, r, false)
			c.delivered[m.From]++
		}
	}
}

// OnTimer repeats an unanswered pull while the holder goes on sending notices: it may be waiting for its pacer.
func (p *pullOp) OnTimer(_ kernel.TimerKind) {
	yields := len(p.c.noticed) > 0 && p.c.Mono() >= p.began+pullTurn
	switch {
	case p.waits || p.c.Mono() < p.since+pullTimeout:
	case p.noticed && !yields:
		p.ask()
	default:
		p.end()
	}
}

func (p *pullOp) OnDown(store hashring.SID) {
	if store == p.holder {
		p.end()
	}
}

func (p *pullOp) Activity() string { return "hint pulls" }

func (p *pullOp) OnDurable() {}

// currentTarget returns the store that receives the hints for sid: sid itself or its successor. If there is
// none, it returns false and the hints go to the current owners. Hints for a suspect store wait for its
// replacement.
func (c *handoff) currentTarget(sid hashring.SID) (hashring.SID, bool) {
	now, ok := c.Ring().Successor(sid)
	if !ok {
		return hashring.SID{}, false
	}
	st, ok := c.Ring().Store(now)
	return now, ok && st.State != hashring.StoreRetired
}
