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
	leafSliceRows       = 4096
	recordRepairTimeout = 2 * time.Second
	recordRepairRetry   = 10 * time.Second // retry delay after too few answers
)

// repairNext starts the record repairs that are due.
func (c *repairer) repairNext() {
	for _, d := range slices.Clone(c.Quarantine.All()) {
		if c.repairing >= maxRecordRepairs {
			return
		}
		if !d.Repairing && c.Mono() >= d.RetryAt {
			d.RetryAt = c.Mono() + recordRepairRetry
			c.repairRecord(d)
		}
	}
}

// recordRepair fetches one key from its other full owners.
type recordRepair struct {
	c       *repairer
	id      uint64
	d       *kernel.Damaged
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

func (c *repairer) repairRecord(d *kernel.Damaged) {
	bucket, ok := c.Ring().BucketByID(d.Bucket)
	n := 0
	if ok {
		n = c.Ring().N(bucket, d.Partition)
	}
	role, owns := c.OwnRole(d.Partition, n)
	if !ok || !owns || role == hashring.Out || !c.Confirmed() {
		c.Quarantine.Remove(d) // this store does not serve it; a later read detects the damage again
		return
	}
	o := &recordRepair{c: c, d: d, bucket: bucket, key: []byte(d.Key), epoch: c.Ring().Partitions[d.Partition].PlanEpoch()}
	o.hash = protocol.Hash(bucket.Name, o.key)
	n = c.Ring().Counted(bucket, d.Partition)
	for _, s := range c.Ring().Filled(d.Partition, n) {
		if s == c.Self() {
			continue
		}
		o.others++
		if c.Peers.Reachable(s) {
			o.waiting = append(o.waiting, s)
		}
	}
	read, _ := c.Ring().Quorum(d.Partition, n)
	o.need = min(o.others, read)
	if plant.Is(plant.MendFromOne) {
		o.need = min(o.others, 1)
	}
	if o.others == 0 {
		c.repairAlone(o)
		return
	}
	if len(o.waiting) < o.need {
		c.Stats().Repair.RepairsPostponed++
		return
	}
	d.Repairing = true
	c.repairing++
	o.id = c.Ops.Add(o)
	c.SetTimer(c.Mono()+recordRepairTimeout, o.id, kernel.TimerDeadline)
	c.readLeafRow(o, nil, func() {
		for _, s := range o.waiting {
			c.Send(&step.Read{Header: step.Header{To: s, ID: o.id, Partition: d.Partition}, Bucket: bucket.ID, Key: o.key, Hash: o.hash})
		}
	})
}

// readLeafRow finds the version under which the tree counts the record. It searches the bucket's rows in the record's
// leaf, from those after a key.
func (c *repairer) readLeafRow(o *recordRepair, afterKey []byte, then func()) {
	at := antientropy.Pos{Leaf: antientropy.LeafOf(o.hash), Bucket: o.bucket.ID, Key: o.key}
	after := antientropy.Pos{Leaf: at.Leaf, Bucket: at.Bucket, Key: afterKey}
	c.WhenAllDurable(func() {
		c.Load(step.Load{
			Partition: o.d.Partition,
			MaxRows:   leafSliceRows,
			MaxBytes:  step.LoadSliceBytes,
			Query:     step.LeafRowsQuery{After: after, Upto: at},
		}, func(l *step.Loaded) {
			if n := len(l.Rows); n > 0 && string(l.Rows[n-1].Key) == o.d.Key {
				o.leaf = l.Rows[n-1].Version
			}
			ended := o.id != 0 && !c.Ops.Has(o.id) // a repair without other owners is no op
			switch {
			case l.Err != nil || ended:
			case l.More:
				c.readLeafRow(o, l.Last.Key, then)
			default:
				then()
			}
		})
	})
}

func (o *recordRepair) OnMessage(message step.Message) {
	m, ok := message.(*step.ReadReply)
	if !ok || m.Fallback || !slices.Contains(o.waiting, m.From) {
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

func (o *recordRepair) OnDown(store hashring.SID) {
	if slices.Contains(o.waiting, store) {
		o.answered(store)
	}
}

func (o *recordRepair) OnTimer(_ kernel.TimerKind) { o.finish() }
func (o *recordRepair) Activity() string           { return "repairs of records" }

func (o *recordRepair) OnDurable() {}

// finish replaces the damaged record with the joined object, if enough owners have answered.
func (o *recordRepair) finish() {
	if !o.c.Ops.Has(o.id) {
		return
	}
	o.c.Ops.Remove(o.id)
	o.d.Repairing = false
	o.d.Lost = o.damaged == o.others
	o.c.repairing--
	p := o.d.Partition
	if !o.enough() || o.c.Ring().Partitions[p].PlanEpoch() != o.epoch {
		o.c.Stats().Repair.RepairsPostponed++
		return
	}
	if len(o.objects) < o.need {
		o.c.Stats().Repair.RepairedShort++
	}
	var object *version.Object
	for _, x := range o.objects {
		object = version.Join(object, x)
	}
	object = o.c.Records.Resolve(o.bucket, object)
	if len(o.c.Records.PurgeClock(p)) > 0 { // do not restore what the others are about to purge
		if o.c.Records.Purgeable(p, antientropy.Expire(object, o.c.Ring().Purge(p).TimeMS)) {
			object = nil
		}
	}
	o.c.stageRepaired(o, object)
	o.c.repairNext() // a bad file damages thousands, which must not wait for a tick each
}

// enough reports whether a read quorum, or every owner with an intact copy, has answered.
func (o *recordRepair) enough() bool {
	return len(o.objects) >= o.need || len(o.objects) > 0 && len(o.objects)+o.damaged == o.others
}

// repairAlone handles a key with no other full owner. If the record's checksum is valid, it rewrites the
// leaf row. Otherwise the record stays quarantined until an operator acts.
func (c *repairer) repairAlone(o *recordRepair) {
	object, err := c.Records.Stored(o.d.Partition, o.bucket.ID, o.key)
	if err != nil {
		c.Stats().Repair.Unrepairable++
		o.d.Lost = true
		return
	}
	c.readLeafRow(o, nil, func() { c.stageRepaired(o, object) })
}

// stageRepaired is Records.Stage for an unreadable old object. The leaf row supplies the old version for the
// tree. The totals use another replica's copy of that version, if one exists and has a fixed form.
// Otherwise they overcount by one record, which is safe, until the scrub recounts the partition.
func (c *repairer) stageRepaired(o *recordRepair, now *version.Object) {
	name := o.d.RecordName
	if c.Records.IsStaged(name.Partition, name.Bucket, o.key) || !c.Quarantine.Holds(o.d) || c.Ring().Deleted(name.Bucket) {
		return
	}
	if c.Ring().Partitions[name.Partition].PlanEpoch() != o.epoch {
		return // this store may have left; if not, the next attempt repairs it
	}
	p := c.Partition(name.Partition)
	c.Records.StageRepaired(p, name.Bucket, o.key, o.hash, o.leaf, now)
	i := slices.IndexFunc(o.objects, func(x *version.Object) bool { return x != nil && x.Hash() == o.leaf })
	added := step.TotalsOf(o.key, now)
	switch {
	case now.Hash() == o.leaf && oneForm(now):
		added = step.Totals{}
	case i >= 0 && oneForm(o.objects[i]):
		added = added.Minus(step.TotalsOf(o.key, o.objects[i]))
	default:
		p.Scrub.Soon = true
	}
	p.Correct(step.TallyWrite{Bucket: name.Bucket, Totals: added})

	c.Stats().Repair.Repaired++
	c.Quarantine.Remove(o.d)
}

// oneForm reports whether all copies of this version are identical. They may not be if a sibling expires,
// because stores turn it into a tombstone with the same dot at different times (E8).
func oneForm(o *version.Object) bool {
	return o == nil || !slices.ContainsFunc(o.Siblings, func(s version.Sibling) bool { return s.Tombstone || s.ExpiryMS != 0 })
}
