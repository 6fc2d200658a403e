package strongdriver

import (
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/quorum/strong"
)

// spread finds partitions led here that another member could lead, and reports them to the
// failover controller (quorum/failover/spread.go).
type spread struct {
	version   uint64               // the ring version that led was computed from
	led       map[hashring.SID]int // number of strong partitions per primary
	partition uint32               // the next partition to consider
}

// spreadTick looks, once a second, for members that lead at least two partitions
// fewer than this store.
func (c *Driver) spreadTick() {
	s := &c.spread
	if !c.Confirmed() || c.Draining() || c.Ring() == nil || !c.Ring().HasStrong() {
		return
	}
	if s.version != c.Ring().Version {
		s.count(c.Ring())
	}
	n := uint32(len(c.Ring().Partitions))
	reports := 0
	for range n {
		if s.partition >= n {
			s.partition = 0
		}
		id := s.partition
		s.partition++
		if int(id)%c.Config().Shards != c.Config().Shard || c.Ring().StrongPrimary(id) != c.Self() {
			continue
		}
		sp := c.partitions[id]
		to, ok := s.least(c.Ring(), id)
		if !ok || sp == nil || sp.replica == nil {
			continue
		}
		c.beginStep(sp)
		if sp.replica.Spare(to) {
			reports++
			if reports == strong.SpreadBatch(int(n)) { // the controller moves no more per second
				return
			}
		}
	}
}

func (s *spread) count(r *hashring.Ring) {
	s.version = r.Version
	s.led = make(map[hashring.SID]int, len(s.led))
	for id := range r.Partitions {
		s.led[r.Partitions[id].Primary]++
	}
}

// least returns the member that leads the fewest partitions, if it leads at least two fewer than the
// primary.
func (s *spread) least(r *hashring.Ring, id uint32) (to hashring.SID, ok bool) {
	most := s.led[r.Partitions[id].Primary] - 2
	for _, sid := range r.StrongMembers(id) {
		if st, known := r.Store(sid); known && st.State == hashring.StoreUp && s.led[sid] <= most {
			most = s.led[sid] - 1
			to = sid
			ok = true
		}
	}
	return to, ok
}
