package core

// CompareNow requests a new, thorough exchange with every other full owner of a partition (-1: of all the
// shard's partitions) and returns the number requested. It is for operators; routine exchanges run without
// it.
func (c *Core) CompareNow(partition int) (pairs int) {
	if c.ring == nil || !c.ring.HasRing() || !c.confirmed {
		return 0
	}
	for p := range c.ring.Partitions {
		if partition >= 0 && p != partition || p%c.cfg.Shards != c.cfg.Shard {
			continue
		}
		full := c.ring.Full(uint32(p), len(c.ring.Partitions[p].Replicas))
		if !isIn(full, c.cfg.Self) {
			continue
		}
		for _, s := range full {
			if s != c.cfg.Self {
				pairs += len(c.wantExchange(uint32(p), s))
			}
		}
	}
	return pairs
}
