package core

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/version"
)

// A damaged record is quarantined: the store neither serves it nor mints dots for its key (D4, E1). It is
// replaced by the join of the other full owners' objects, without the purge guard (E6). A read quorum of
// them, excluding this store, must answer. They then hold every write that this store helped to ack, just
// as if it had been lost (E13).
//
// If too many other copies are damaged for such a quorum, the intact ones suffice once every other full
// owner has sent its object or reported damage. Writes held only by damaged copies are then lost, which is
// outside the guarantee (fewer than W stores lost). Hints still arrive as usual. Each damaged store
// repairs itself this way. If all copies are damaged, the key stays quarantined.

// Limits of record repair.
const (
	maxRecordRepairs    = 4 // concurrent repairs
	recordRepairTimeout = 2 * time.Second
	recordRepairRetry   = 10 * time.Second // retry delay after too few answers
)

// repairNext starts the record repairs that are due.
func (c *repairer) repairNext() {
	for _, d := range slices.Clone(c.quarantine.order) {
		if c.repairing >= maxRecordRepairs {
			return
		}
		if !d.busy && c.now.Mono >= d.ready {
			d.ready = c.now.Mono + recordRepairRetry
			c.repairRecord(d)
		}
	}
}

// recordRepair fetches one key from its other full owners.
type recordRepair struct {
	c       *repairer
	id      uint64
	d       *damaged
	bucket  *hashring.Bucket
	key     []byte
	hash    uint64
	epoch   uint64
	need    int
	others  int // number of other full owners
	waiting []hashring.SID
	objects []*version.Object // the answers so far
	damaged int               // owners that reported damage too
	leaf    uint64            // the version in the leaf row; 0: no row
}

func (c *repairer) repairRecord(d *damaged) {
	bucket, ok := c.ring.BucketByID(d.name.bucket)
	n := 0
	if ok {
		n = c.ring.N(bucket, d.name.part)
	}
	role, owns := c.ownRole(d.name.part, n)
	if !ok || !owns || role == hashring.Out || !c.confirmed {
		c.unquarantine(d) // this store does not serve it; a later read detects the damage again
		return
	}
	o := &recordRepair{c: c, d: d, bucket: bucket, key: []byte(d.name.key), epoch: c.ring.Partitions[d.name.part].PlanEpoch()}
	o.hash = protocol.Hash(bucket.Name, o.key)
	n = c.ring.Counted(bucket, d.name.part)
	for _, s := range c.ring.Full(d.name.part, n) {
		if s == c.cfg.Self {
			continue
		}
		if o.others++; c.reachable(s) {
			o.waiting = append(o.waiting, s)
		}
	}
	read, _ := c.ring.Quorum(d.name.part, n)
	if o.need = min(o.others, read); plant.Is(plant.MendFromOne) {
		o.need = min(o.others, 1)
	}
	if o.others == 0 {
		c.repairAlone(o)
		return
	}
	if len(o.waiting) < o.need {
		c.stats.Repair.RepairsPostponed++
		return
	}
	d.busy = true
	c.repairing++
	o.id = c.addOp(o)
	c.timers.add(c.now.Mono+recordRepairTimeout, o.id, timerDeadline)
	c.readLeafRow(o, func() {
		for _, s := range o.waiting {
			c.send(&step.Message{Kind: step.MsgRead, To: s, ID: o.id, Partition: d.name.part, Bucket: bucket.ID, Key: o.key, Hash: o.hash})
		}
	})
}

// readLeafRow finds the version under which the tree counts the record.
func (c *repairer) readLeafRow(o *recordRepair, then func()) {
	at := antientropy.Pos{Leaf: antientropy.LeafOf(o.hash), Bucket: o.bucket.ID, Key: o.key}
	c.whenDurable(c.lastSeq, func() {
		c.load(step.Load{Kind: step.LoadLeafRows, Partition: o.d.name.part, Leaves: []uint16{at.Leaf}, LeafUpto: at, MaxRows: antientropy.ScanRows, MaxBytes: step.LoadSliceBytes}, func(l *step.Loaded) {
			if n := len(l.Rows); n > 0 && l.Rows[n-1].Bucket == o.bucket.ID && string(l.Rows[n-1].Key) == o.d.name.key {
				o.leaf = l.Rows[n-1].Version
			}
			if l.Err == nil && !l.More && (o.id == 0 || c.ops[o.id] != nil) {
				then()
			}
		})
	})
}

func (o *recordRepair) onMessage(m *step.Message) {
	if m.Kind != step.MsgReadReply || m.Fallback || !slices.Contains(o.waiting, m.From) {
		return
	}
	switch m.Reason {
	case quorum.ReasonNone:
		o.objects = append(o.objects, m.Object)
	case quorum.ReasonCorrupt:
		o.damaged++
	}
	o.answered(m.From)
}

func (o *recordRepair) answered(s hashring.SID) {
	o.waiting = slices.DeleteFunc(o.waiting, func(w hashring.SID) bool { return w == s })
	if len(o.waiting) == 0 {
		o.finish()
	}
}

func (o *recordRepair) onDown(store hashring.SID) {
	if slices.Contains(o.waiting, store) {
		o.answered(store)
	}
}

func (o *recordRepair) onTimer(_ timerKind) { o.finish() }
func (o *recordRepair) onDurable()          {}

// finish replaces the damaged record with the joined object, if enough owners have answered.
func (o *recordRepair) finish() {
	if o.c.ops[o.id] == nil {
		return
	}
	delete(o.c.ops, o.id)
	o.d.busy, o.d.lost = false, o.damaged == o.others
	o.c.repairing--
	p := o.d.name.part
	if !o.enough() || o.c.ring.Partitions[p].PlanEpoch() != o.epoch {
		o.c.stats.Repair.RepairsPostponed++
		return
	}
	if len(o.objects) < o.need {
		o.c.stats.Repair.RepairedShort++
	}
	var object *version.Object
	for _, x := range o.objects {
		object = version.Join(object, x)
	}
	if o.bucket.Conflict == hashring.LWW {
		object = o.c.reduce(object)
	}
	if len(o.c.purgeClock(p)) > 0 { // do not restore what the others are about to purge
		if o.c.purgeable(p, antientropy.Expire(object, o.c.ring.Purge(p).TimeMS)) {
			object = nil
		}
	}
	o.c.stageRepaired(o, object)
}

// enough reports whether a read quorum, or every owner with an intact copy, has answered.
func (o *recordRepair) enough() bool {
	return len(o.objects) >= o.need || len(o.objects) > 0 && len(o.objects)+o.damaged == o.others
}

// repairAlone handles a key with no other full owner. If the record's checksum is valid, it rewrites the
// leaf row. Otherwise the record stays quarantined until an operator acts.
func (c *repairer) repairAlone(o *recordRepair) {
	object, err := c.eng.Record(o.d.name.part, o.bucket.ID, o.key)
	if err != nil {
		c.stats.Repair.Unrepairable++
		o.d.lost = true
		return
	}
	c.readLeafRow(o, func() { c.stageRepaired(o, object) })
}

// stageRepaired is stageRecord for an unreadable old object. The leaf row supplies the old version for the
// tree. The counters use another replica's copy of that version, if one exists and has a fixed form.
// Otherwise they overcount by one record, which is safe, until the scrub recounts the partition.
func (c *repairer) stageRepaired(o *recordRepair, now *version.Object) {
	name := o.d.name
	if c.overlay.record(name.part, name.bucket, o.key) != nil || c.quarantine.keys[name] != o.d || c.ring.Deleted(name.bucket) {
		return
	}
	if c.ring.Partitions[name.part].PlanEpoch() != o.epoch {
		return // this store may have left; if not, the next attempt repairs it
	}
	p := c.part(name.part)
	batch := c.openBatch()
	v := now.Hash()
	batch.Records = append(batch.Records, step.RecordWrite{p.id, name.bucket, o.key, step.LeafOf(o.hash), now, v, false})
	c.overlay.putRecord(p.id, name.bucket, o.key, now, batch.Seq)
	if t := c.treeFor(p, name.bucket); t != nil {
		t.Put(name.bucket, o.hash, o.leaf, v, batch.Seq)
	}
	i := slices.IndexFunc(o.objects, func(x *version.Object) bool { return x != nil && x.Hash() == o.leaf })
	switch {
	case v == o.leaf && oneForm(now):
	case i >= 0 && oneForm(o.objects[i]):
		p.countRecord(o.objects[i], -1)
		p.countRecord(now, +1)
	case now != nil:
		p.countRecord(now, +1)
		c.recount(p)
	case o.leaf != 0:
		c.recount(p)
	}
	p.staged++
	c.touch(p)
	c.stats.Repair.Repaired++
	c.unquarantine(o.d)
}

// oneForm reports whether all copies of this version are identical. They may not be if a sibling expires,
// because stores turn it into a tombstone with the same dot at different times (E8).
func oneForm(o *version.Object) bool {
	return o == nil || !slices.ContainsFunc(o.Siblings, func(s version.Sibling) bool { return s.Tombstone || s.ExpiryMS != 0 })
}
