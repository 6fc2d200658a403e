package hashring

import "slices"

// MaxStrongPlaces bounds partitions times replicas of a ring with strong buckets:
// configurations name stores up to three times, and the whole state must fit
// MaxStateBytes.
const MaxStrongPlaces = 16 << 10

// MaxLost limits the unretired lost stores of one partition. It allows for all but two members of a joint
// configuration with five replicas.
const MaxLost = 8

// beginStrong gives every partition a strong configuration. It runs when the first strong bucket is
// created, or with the first ring if such a bucket already exists.
//
// Configurations outlive their buckets. One that lost its majority while no strong bucket existed holds no
// data, so it is recovered without recording a loss.
func (s *State) beginStrong() error {
	if n := len(s.Partitions) * s.Replicas; n > MaxStrongPlaces {
		return refuse(ErrTooMany, "%d partitions with %d replicas, strong buckets allow %d places",
			len(s.Partitions), s.Replicas, MaxStrongPlaces)
	}
	s.editPartitions()
	led := s.primaries()
	var begun []*Partition
	for p := range s.Partitions {
		part := &s.Partitions[p]
		if c := part.Strong; c != nil {
			if s.holdsMajorities(c, SID{}) {
				continue
			}
			led[part.Primary]--
		}
		next := s.firstConfig(part)
		if len(next.Sets[0]) == 0 {
			return refuse(ErrUnsettled, "partition %d has no store in service", p)
		}
		primary := s.leastBusy(next.Sets[0], led)
		led[primary]++
		part.reconfigure(primary, next)
		begun = append(begun, part)
	}
	s.balancePrimaries(begun, led)
	return nil
}

// balancePrimaries reassigns the primaries of the new epochs until none leads two more partitions than
// another member of its set. Otherwise they would be moved half a minute later. Each step narrows a gap,
// so the loop terminates.
func (s *State) balancePrimaries(begun []*Partition, led map[SID]int) {
	for moved := true; moved; {
		moved = false
		for _, part := range begun {
			if to := s.leastBusy(part.Strong.Sets[0], led); led[part.Primary] >= led[to]+2 {
				led[part.Primary]--
				led[to]++
				part.Primary, moved = to, true
			}
		}
	}
}

// firstConfig returns a partition's initial configuration: its unretired replicas. If there was an earlier
// one, it prefers the replicas that still have its log.
func (s *State) firstConfig(part *Partition) StrongConfig {
	var set, former []SID
	for _, sid := range part.Replicas {
		i, _ := s.StoreIndex(sid)
		switch {
		case s.Stores[i].State == StoreRetired || part.Strong != nil && slices.Contains(part.Strong.Lost, sid):
		case part.Strong != nil && part.Strong.IsMember(sid) && s.Stores[i].State.serves():
			former = append(former, sid)
		default:
			set = append(set, sid)
		}
	}
	switch {
	case part.Strong == nil:
		return StrongConfig{Sets: [][]SID{set}}
	case len(former) > 0:
		set = former[:min(2, len(former))]
	}
	return s.recovered(part.Strong, set)
}

// primaries counts the partitions that each store leads.
func (s *State) primaries() map[SID]int {
	led := make(map[SID]int, len(s.Stores))
	for p := range s.Partitions {
		if s.Partitions[p].Strong != nil {
			led[s.Partitions[p].Primary]++
		}
	}
	return led
}

// leastBusy returns the store in set that leads the fewest partitions, preferring stores that are up, and then those
// in the home zone.
func (s *State) leastBusy(set []SID, led map[SID]int) SID {
	best := set[0]
	for _, sid := range set[1:] {
		up, was := s.isUp(sid), s.isUp(best)
		direction := s.Homeward(best, sid)
		better := direction == ComesHome || direction == StaysLevel && led[sid] < led[best]
		if up && !was || up == was && better {
			best = sid
		}
	}
	return best
}

func (s *State) isUp(sid SID) bool {
	i, ok := s.StoreIndex(sid)
	return ok && s.Stores[i].State == StoreUp
}

// holdsMajorities reports whether every set of c has a majority in service, not counting the given store.
func (s *State) holdsMajorities(c *StrongConfig, without SID) bool {
	return !slices.ContainsFunc(c.Sets, func(set []SID) bool {
		n := 0
		for _, sid := range set {
			if sid != without && s.serves(sid) {
				n++
			}
		}
		return n < Majority(len(set))
	})
}

func (s *State) hasStrongBucket() bool {
	for name := range s.Buckets {
		if s.Buckets[name].Mode == Strong {
			return true
		}
	}
	return false
}

// lastMajority refuses to remove sid if a strong set would be left without a majority in service. A
// retired store counts toward a set's size until T2 and T3 replace it. Without a majority the partition
// could never have a primary again, and acknowledged writes would be lost silently. The operator must
// instead force a recovery (T5), which records the loss and removes the store from the sets. A suspect
// store that an operator has given up is exempt, because it will never count again.
func (s *State) lastMajority(sid SID) error {
	if !s.hasStrongBucket() {
		return nil
	}
	first, count := 0, 0
	for p := range s.Partitions {
		if c := s.Partitions[p].Strong; c != nil && c.IsMember(sid) && !s.holdsMajorities(c, sid) && !s.givenUp(&s.Partitions[p], sid) {
			if count == 0 {
				first = p
			}
			count++
		}
	}
	if count > 0 {
		return refuse(ErrLastFull, "without store %s no majority is left in %d partitions with strong buckets, such as partition %d",
			sid.Short(), count, first)
	}
	return nil
}
