package core

// RowCost is the pacer's surcharge in bytes for each record read, merged or dropped in the background,
// since small records cost much more than their size suggests. At half this value, moves at the pacer's
// floor more than doubled the clients' p99.
const RowCost = 2 << 10

// maxWarmed is the byte limit of a preload. Real slices are far smaller.
const maxWarmed = 1 << 30

// warm loads the records of rows into the cache before calling then. A hundred synchronous table reads
// would stall clients for ten milliseconds. It is only an optimization: the callback still reads each
// record itself.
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
