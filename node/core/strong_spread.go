package core

import (
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/quorum/strong"
)

// strongSpread finds partitions led here that another member could lead, and reports them to the
// failover controller (quorum/failover/spread.go).
type strongSpread struct {
	version uint64               // the ring version that led was computed from
	led     map[hashring.SID]int // number of strong partitions per primary
	part    uint32               // the next partition to consider
}

// spreadTick looks, once a second, for members that lead at least two partitions
// fewer than this store.
func (c *strongDriver) spreadTick() {
	s := &c.spread
	if !c.confirmed || c.draining || c.ring == nil || !c.ring.HasStrong() {
		return
	}
	if s.version != c.ring.Version {
		s.count(c.ring)
	}
	n := uint32(len(c.ring.Partitions))
	reports := 0
	for range n {
		if s.part >= n {
			s.part = 0
		}
		id := s.part
		if s.part++; int(id)%c.cfg.Shards != c.cfg.Shard || c.ring.StrongPrimary(id) != c.cfg.Self {
			continue
		}
		sp := c.partitions[id]
		to, ok := s.least(c.ring, id)
		if !ok || sp == nil || sp.r == nil {
			continue
		}
		if c.beginStep(sp); sp.r.Spare(to) {
			if reports++; reports == strong.SpreadBatch(int(n)) { // the controller moves no more per second
				return
			}
		}
	}
}

func (s *strongSpread) count(r *hashring.Ring) {
	s.version, s.led = r.Version, make(map[hashring.SID]int, len(s.led))
	for id := range r.Partitions {
		s.led[r.Partitions[id].Primary]++
	}
}

// least returns the member that leads the fewest partitions, if it leads at least two fewer than the
// primary.
func (s *strongSpread) least(r *hashring.Ring, id uint32) (to hashring.SID, ok bool) {
	most := s.led[r.Partitions[id].Primary] - 2
	for _, sid := range r.StrongMembers(id) {
		if st, known := r.Store(sid); known && st.State == hashring.StoreUp && s.led[sid] <= most {
			most, to, ok = s.led[sid]-1, sid, true
		}
	}
	return to, ok
}
