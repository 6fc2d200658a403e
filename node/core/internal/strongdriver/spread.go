package strongdriver

import (
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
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
// fewer than this store, or that lie in the home zone while it does not.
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
		to, ok := s.successor(c.Ring(), id, c.Peers.Alive)
		if !ok || sp == nil || sp.replica == nil {
			continue
		}
		c.beginStep(sp)
		spare := sp.replica.Spare
		if c.Ring().Homeward(c.Self(), to) == hashring.ComesHome && !plant.Is(plant.PrimariesStayAway) {
			spare = sp.replica.SpareWhileBusy
		}
		if spare(to) {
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

// successor returns the live member that should take over a partition, if any. That is the one which leads the fewest
// partitions, in the home zone if it has a member. Unless the primary comes home, it must lead at least two fewer.
func (s *spread) successor(r *hashring.Ring, id uint32, alive func(hashring.SID) bool) (to hashring.SID, ok bool) {
	primary := r.Partitions[id].Primary
	to = primary
	for _, sid := range r.StrongMembers(id) {
		if st, known := r.Store(sid); !known || st.State != hashring.StoreUp || !alive(sid) {
			continue
		}
		direction := r.Homeward(to, sid)
		if direction == hashring.ComesHome || direction == hashring.StaysLevel && s.led[sid] < s.led[to] {
			to = sid
		}
	}
	return to, r.Homeward(primary, to) == hashring.ComesHome || s.led[to] <= s.led[primary]-2
}
