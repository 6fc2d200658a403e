package step

import (
	"github.com/quoratedb/quorate/internal/assert"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/quorum/version"
)

// Adjust adds a record to the counters, or subtracts it if sign is -1.
func (c *Counters) Adjust(o *version.Object, sign int64) {
	if o == nil {
		return
	}
	add(&c.Bytes, sign*int64(o.Size()))
	live, expiring := false, false
	for i := range o.Siblings {
		s := &o.Siblings[i]
		live = live || !s.Tombstone
		expiring = expiring || !s.Tombstone && s.ExpiryMS != 0
	}
	if expiring {
		add(&c.Expiring, sign)
	}
	switch {
	case live:
		add(&c.Keys, sign)
	case sign < 0 && plant.Is(plant.CountersDrift):
	default:
		add(&c.Tombstones, sign)
	}
}

func add(n *uint64, d int64) {
	if d < 0 && *n < uint64(-d) {
		assert.Fail("D5", "a counter of %d cannot lose %d", *n, -d)
	}
	*n += uint64(d)
}
