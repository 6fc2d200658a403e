package core

// RowCost in bytes is what the pacer is asked for each record that is read, merged or
// dropped in the background, beside its own bytes: a small record is much more work than its size
// suggests. With half of this, moves at the pacer's floor more than doubled the p99 of clients.
const RowCost = 2 << 10

// maxWarmed bounds the bytes of one slice to be merged; what comes is far smaller.
const maxWarmed = 1 << 30

// warm has the store read the records of rows beside the shard, and then calls then, which
// merges them: one after the other, a hundred reads of tables would let clients wait for ten
// milliseconds. It promises nothing: the merge reads what is the newest by itself.
func (c *Core) warm(p uint32, rows []Row, then func()) {
	c.preload(Load{Partition: p, Keys: rows}, then)
}

// warmSummaries is warm for records that are about to be dropped.
func (c *Core) warmSummaries(p uint32, rows []Row, then func()) {
	c.preload(Load{Partition: p, Keys: rows, Summaries: true}, then)
}

func (c *Core) preload(l Load, then func()) {
	if len(l.Keys) == 0 || len(c.loads) >= MaxLoads {
		then()
		return
	}
	l.Kind, l.MaxRows, l.MaxBytes, l.Brief = LoadObjects, len(l.Keys), maxWarmed, true
	c.load(l, func(*Loaded) { then() })
}
