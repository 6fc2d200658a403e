package converge

import (
	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum"
)

// exchangeLoad reads rows for either side of an exchange.
//
// The tree is ahead of the disk, so leaf rows are read only once its current contents are durable. Any
// write they miss has changed the tree since and is detected that way. An object that was staged when the
// read began, or is staged now, may be stale in the result and is looked up again.
func (c *repairer) exchangeLoad(
	pair antientropy.Pair,
	class antientropy.Class,
	l *antientropy.Load,
	alive func() bool,
	then func(*antientropy.Loaded),
) {
	cost := c.loadCost(pair, l)
	c.Pacer.Pay(class, cost, func() {
		if !alive() {
			return
		}
		if c.LoadsFull() {
			then(&antientropy.Loaded{Err: kernel.ErrLoadsFull})
			return
		}
		if l.Kind == antientropy.LoadObjects {
			c.loadObjects(pair, class, cost, l, alive, then)
			return
		}
		c.WhenAllDurable(func() {
			if !alive() {
				return
			}
			c.Load(step.Load{
				Partition: pair.Partition,
				MaxRows:   l.MaxRows,
				MaxBytes:  l.MaxBytes,
				Query:     step.LeafRowsQuery{Leaves: l.Leaves, After: l.After, Upto: l.Upto},
			}, func(in *step.Loaded) {
				rows, size := c.leafRows(pair.Partition, pair.N, in.Rows)
				c.Pacer.Charge(class, size-cost)
				if alive() {
					then(&antientropy.Loaded{Rows: rows, Last: in.Last, More: in.More, Err: in.Err})
				}
			})
		})
	})
}

// loadCost estimates the bytes that a load will read.
func (c *repairer) loadCost(pair antientropy.Pair, l *antientropy.Load) int64 {
	p := c.Partition(pair.Partition)
	if l.Kind == antientropy.LoadObjects {
		each := int64(p.Totals().Bytes/max(1, p.Totals().Keys+p.Totals().Tombstones)) + kernel.LeafRowBytes
		return min(int64(len(l.Keys))*each, int64(l.MaxBytes)) + int64(len(l.Keys))*step.LookupCost
	}
	cost := int64(0)
	if t := p.TreeOf(pair.N); t != nil {
		for _, leaf := range l.Leaves {
			cost += int64(t.Leaf(leaf).Keys) * 2 * kernel.LeafRowBytes
		}
	}
	return min(cost, int64(l.MaxBytes))
}

func (c *repairer) loadObjects(
	pair antientropy.Pair,
	class antientropy.Class,
	cost int64,
	l *antientropy.Load,
	alive func() bool,
	then func(*antientropy.Loaded),
) {
	keys := make([]step.Row, len(l.Keys))
	staged := make([]bool, len(l.Keys))
	for i := range l.Keys {
		k := &l.Keys[i]
		keys[i] = step.Row{Bucket: k.Bucket, Key: k.Key}
		staged[i] = c.Records.IsStaged(pair.Partition, k.Bucket, k.Key)
	}
	c.Load(step.Load{
		Partition: pair.Partition,
		MaxRows:   l.MaxRows,
		MaxBytes:  l.MaxBytes,
		Query:     step.ObjectsQuery{Keys: keys},
	}, func(in *step.Loaded) {
		rows := make([]antientropy.Row, len(in.Rows))
		size := int64(0)
		for i := range rows {
			rows[i] = c.newest(pair.Partition, &l.Keys[i], &in.Rows[i], staged[i])
			size += int64(rows[i].RecordSize()) + step.LookupCost
		}
		c.Pacer.Charge(class, size-cost)
		if alive() {
			then(&antientropy.Loaded{Rows: rows, More: in.More, Err: in.Err})
		}
	})
}

// newest returns a key's current object, given the row that was loaded for it.
func (c *repairer) newest(p uint32, key *antientropy.Row, read *step.Row, wasStaged bool) antientropy.Row {
	out := antientropy.Row{Bucket: key.Bucket, Key: key.Key, Hash: key.Hash, Object: read.Object, Damaged: read.Damaged}
	if c.Records.IsStaged(p, key.Bucket, key.Key) || wasStaged || c.Quarantine.Has(p, key.Bucket, key.Key) {
		o, _, err := c.Records.Get(p, key.Bucket, key.Key)
		out.Object = o
		out.Damaged = err != nil
	} else if read.Damaged {
		c.Quarantine.Add(p, key.Bucket, key.Key)
	}
	out.Version = out.Object.Hash()
	return out
}

// exchangeApply merges rows received in an exchange and calls then when they are durable.
func (c *repairer) exchangeApply(
	pair antientropy.Pair,
	class antientropy.Class,
	rows []antientropy.Row,
	alive func() bool,
	then func(antientropy.Reason),
) {
	cost, keys := int64(0), make([]step.Row, len(rows))
	for i := range rows {
		cost += int64(rows[i].RecordSize()) + step.RowCost
		keys[i] = step.Row{Bucket: rows[i].Bucket, Key: rows[i].Key}
	}
	epoch, generation := c.Ring().Partitions[pair.Partition].PlanEpoch(), c.Ring().Purge(pair.Partition).Generation
	c.Pacer.Pay(class, cost, func() {
		if !alive() {
			return
		}
		c.Records.Warm(pair.Partition, keys, func() {
			if !alive() {
				return
			}
			at := c.exchangeView(pair)
			if at.Epoch != epoch || at.Generation != generation {
				then(antientropy.ReasonEpoch) // its session is closed (E7)
				return
			}
			seq, why := c.applyRows(pair, rows)
			c.WhenDurable(seq, func() {
				if alive() {
					then(why)
				}
			})
		})
	})
}

// applyRows merges as many rows as the store accepts. A building or absent store skips the purge guard,
// because the rows come from a full owner in the current session (E6b). So does a store that takes over
// from a key's only owner, because no other store ever held the key.
func (c *repairer) applyRows(pair antientropy.Pair, rows []antientropy.Row) (seq uint64, why antientropy.Reason) {
	sole := pair.N == 1 && kernel.Contains(c.Ring().Partitions[pair.Partition].Absent, pair.Peer)
	for i := range rows {
		r := &rows[i]
		bucket, ok := c.Ring().BucketByID(r.Bucket)
		if !ok || r.Object == nil {
			continue // deleted in the meantime
		}
		merge := c.Records.Merge
		if sole || c.Records.Incomplete(pair.Partition, bucket) {
			merge = c.Records.MergeUnguarded
		}
		at, refused := merge(pair.Partition, bucket, r.Key, r.Hash, r.Object)
		seq = max(seq, at)
		if refused != quorum.ReasonNone {
			why = antientropy.ReasonMerge
			continue
		}
		c.Stats().Repair.Merged++
	}
	return seq, why
}
