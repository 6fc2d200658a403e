package hashring

import (
	"slices"

	"github.com/quoratedb/quorate/internal/plant"
)

// A stage is a period in which the roles of a partition's replicas do not change. Each new stage raises
// the epoch and ends the session of every store that is still building or moving (E7).
//
// Safety depends on ending the session. Suppose that two stores are building and one becomes full. A
// majority of the full owners can now acknowledge a write in a range that the other store's pass has
// already covered. If that old pass made the second store full too, a read majority of the larger set
// could miss the write. So it must repeat its pass after the new epoch's fence.

// editPartitions clones s.Partitions so that entries can be replaced. The slices and pointers inside the
// entries remain shared.
func (s *State) editPartitions() { s.Partitions = slices.Clone(s.Partitions) }

// newStage begins the next epoch of p. The caller must have called editPartitions.
func (s *State) newStage(p int) {
	part := &s.Partitions[p]
	s.endMove(part)
	s.yieldResize(part)
	if part.Moving == nil || !plant.Is(plant.MoveKeepsEpoch) {
		part.Epoch++
	}
	part.Placed = part.Epoch
	part.Session = 0
	if part.staged() {
		part.Session = s.Version
	}
}

// staged reports whether a store of part is building, moving or leaving.
func (part *Partition) staged() bool {
	return len(part.Building) > 0 || part.Moving != nil || part.Leaving
}

// build marks the replica sid as building, keeping Building in list order.
func (part *Partition) build(sid SID) {
	building := make([]SID, 0, len(part.Building)+1)
	for _, at := range part.Replicas {
		if at == sid || slices.Contains(part.Building, at) {
			building = append(building, at)
		}
	}
	part.Building = building
}

// built removes sid from Building.
func (part *Partition) built(sid SID) { part.Building = withoutSID(part.Building, sid) }

// serves reports whether a store in this state is in service, so that its data can be trusted. A suspect
// store may have lost writes (D2), and a retired one is gone.
func (s StoreState) serves() bool { return s != StoreSuspect && s != StoreRetired }

// FullAt reports whether the store at place i is a full replica: in service and not building.
func (s *State) FullAt(part *Partition, i int) bool {
	sid := part.Replicas[i]
	if slices.Contains(part.Building, sid) {
		return false
	}
	at, ok := s.StoreIndex(sid)
	return ok && s.Stores[at].State.serves()
}

// Alone looks for an n such that the first n owners include place i but no other full replica. A bucket's
// objects live only on its first n owners, so it tests every bucket's n and the whole list. It skips n=1
// in a longer list, because such buckets never had a second copy.
func (s *State) Alone(part *Partition, i int, widths uint32) (n int, alone bool) {
	list := len(part.Replicas)
	full := 0
	for at := range list {
		if at != i && s.FullAt(part, at) {
			full++
		}
		n := at + 1
		asked := n == list || n > 1 && part.hasWidth(widths, n)
		if asked && i < n && full == 0 {
			return n, true
		}
	}
	return 0, false
}

// BucketWidths returns the n of all eventual buckets as a bit set. It omits a bucket being resized, whose n
// differs from partition to partition. Alone and Superfluous take the result, so that it is computed once for many calls.
func (s *State) BucketWidths() (set uint32) {
	for name := range s.Buckets {
		if b := s.Buckets[name]; b.Mode != Strong && b.ID != s.Resizing {
			set |= 1 << b.N
		}
	}
	return set
}

// hasWidth reports whether some eventual bucket uses exactly the first n places of part.
func (part *Partition) hasWidth(widths uint32, n int) bool {
	return widths&(1<<n) != 0 || n == part.Resize.N
}

// LastFull returns ErrLastFull if the ring would refuse to replace or retire sid, and nil otherwise. A
// damaged store calls it before giving up its data.
func (s *State) LastFull(sid SID) error {
	widths, count := s.BucketWidths(), 0
	var first, of int
	for p := range s.Partitions {
		part := &s.Partitions[p]
		i := slices.Index(part.Replicas, sid)
		if i < 0 || slices.Contains(part.Building, sid) {
			continue // losing a building replica loses no data
		}
		if n, alone := s.Alone(part, i, widths); alone {
			if count == 0 {
				first, of = p, n
			}
			count++
		}
	}
	if count > 0 {
		return refuse(ErrLastFull, "without store %s no full owner is left in %d partitions, such as partition %d with n=%d",
			sid.Short(), count, first, of)
	}
	return s.lastMajority(sid)
}
