package hashring

import (
	"slices"

	"github.com/quoratedb/quorate/internal/plant"
)

// strong executes a batch of strong configuration changes. It skips the refused ones, so that losing a
// race to another failover controller in one partition does not leave the others without a primary.
func (s *State) strong(c *StrongChanges) error {
	s.editPartitions()
	return anyOf(c.Changes, s.strongOne)
}

// anyOf executes every change that is not refused. If all are refused, it returns the first error.
func anyOf[T any](changes []T, do func(*T) error) (first error) {
	done := false
	for i := range changes {
		if err := do(&changes[i]); err == nil {
			done = true
		} else if first == nil {
			first = err
		}
	}
	if done {
		return nil
	}
	return first
}

// strongOne executes one change as a compare-and-swap on the epoch: it refuses a second change for the
// same epoch (S1). The caller must have called editPartitions.
func (s *State) strongOne(c *StrongChange) error {
	if int(c.Partition) >= len(s.Partitions) || s.Partitions[c.Partition].Strong == nil {
		return refuse(ErrInvalid, "partition %d of %d has no strong configuration", c.Partition, len(s.Partitions))
	}
	part := &s.Partitions[c.Partition]
	if at := part.Strong.Epoch; at != c.Epoch && !plant.Is(plant.StrongNoSwap) {
		return refuse(ErrStaleEpoch, "partition %d is at strong epoch %d, %d was expected", c.Partition, at, c.Epoch)
	}
	switch c.Kind {
	case StrongActivate:
		return part.activate(c)
	case StrongLearners:
		return s.learners(part, c)
	}
	next, err := s.nextConfig(part, c)
	if err != nil {
		return err
	}
	primary := c.Primary
	if primary.IsZero() {
		primary = part.Primary
	}
	switch {
	case !next.IsMember(primary):
		return refuse(ErrInvalid, "partition %d: store %s cannot be primary: it is not a member", c.Partition, primary.Short())
	case !c.Primary.IsZero() && !s.mayLead(c.Primary):
		return refuse(ErrInvalid, "partition %d: store %s cannot be primary: it is not in service", c.Partition, primary.Short())
	}
	next.Learners = without(next.Learners, &next)
	if len(next.Lost) > MaxLost {
		return refuse(ErrTooMany, "partition %d: %d stores lost by recoveries, the limit is %d: wipe some",
			c.Partition, len(next.Lost), MaxLost)
	}
	part.reconfigure(primary, next)
	return nil
}

func (part *Partition) activate(c *StrongChange) error {
	if part.Strong.Activated {
		return refuse(ErrSame, "partition %d is already active in epoch %d", c.Partition, c.Epoch)
	}
	next := *part.Strong
	next.Activated = true
	part.Strong = &next
	return nil
}

// learners sets the learners. The epoch stays, because learners count toward no quorum.
func (s *State) learners(part *Partition, c *StrongChange) error {
	if err := s.inService(part.Strong, c); err != nil {
		return err
	}
	next := *part.Strong
	next.Learners = append([]SID(nil), c.Stores...) // nil if empty, as it is after decoding
	slices.SortFunc(next.Learners, SID.Compare)
	for _, sid := range next.Learners {
		if next.IsMember(sid) {
			return refuse(ErrInvalid, "partition %d: store %s is already a member", c.Partition, sid.Short())
		}
	}
	if slices.Equal(next.Learners, part.Strong.Learners) {
		return refuse(ErrSame, "partition %d already has these learners", c.Partition)
	}
	part.Strong = &next
	return nil
}

// nextConfig returns part's configuration after one of T1 to T5. The caller sets epoch and primary.
func (s *State) nextConfig(part *Partition, c *StrongChange) (StrongConfig, error) {
	next := *part.Strong
	joint := len(next.Sets) == 2
	switch c.Kind {
	case StrongPrimary: // T1: the same sets
		return next, nil
	case StrongJoint: // T2
		switch {
		case joint:
			return next, refuse(ErrUnsettled, "partition %d is in a joint configuration", c.Partition)
		case sameStores(next.Sets[0], c.Stores):
			return next, refuse(ErrSame, "partition %d already has this set", c.Partition)
		}
		err := s.inService(part.Strong, c)
		next.Sets = [][]SID{next.Sets[0], slices.Clone(c.Stores)}
		if plant.Is(plant.StrongSubstitutes) {
			next.Sets = next.Sets[1:]
		}
		return next, err
	case StrongRecover: // T5
		if len(c.Stores) > 2 {
			return next, refuse(ErrInvalid, "partition %d: %d stores, but a recovery uses the logs of one or two",
				c.Partition, len(c.Stores))
		}
		err := s.inService(part.Strong, c)
		next = s.recovered(part.Strong, c.Stores)
		next.PossibleLoss = true
		return next, err
	}
	switch { // T3, T4
	case !joint:
		return next, refuse(ErrUnsettled, "partition %d is not in a joint configuration", c.Partition)
	case c.Kind == StrongAbort && !plant.Is(plant.StrongAbortForward):
		next.Sets = next.Sets[:1:1]
	case !next.Activated && !plant.Is(plant.StrongJointUnactivated) && !plant.Is(plant.StrongAbortForward):
		// The new set may lack writes that the old set acknowledged (S7).
		return next, refuse(ErrUnsettled, "partition %d: the joint epoch %d is not active", c.Partition, c.Epoch)
	default:
		next.Sets = next.Sets[1:]
	}
	return next, nil
}

// reconfigure begins the next strong epoch. The plan epoch stays, so requests to eventual buckets are
// unaffected.
func (part *Partition) reconfigure(primary SID, next StrongConfig) {
	part.Placed = part.PlanEpoch()
	part.Epoch++
	if plant.Is(plant.StrongEpochKept) && len(next.Sets) == 1 && next.Activated {
		part.Epoch--
	}
	next.Epoch, next.Activated = part.Epoch, false
	next.Incarnation = 0 // incarnateEpochs issues it, once the primaries are final
	part.Primary, part.Strong = primary, &next
}

// recovered returns the successor of a configuration that has lost its majority. It has one or two
// stores, so a majority includes all of them and every entry that either knows to be committed survives.
// The other members are recorded as lost: entries they consider committed may have been discarded.
func (s *State) recovered(old *StrongConfig, stores []SID) StrongConfig {
	next := StrongConfig{Recoveries: old.Recoveries + 1, Sets: [][]SID{slices.Clone(stores)}, PossibleLoss: old.PossibleLoss}
	for _, sid := range slices.Concat(old.Lost, old.Members(), old.Learners) {
		i, ok := s.StoreIndex(sid)
		if ok && s.Stores[i].State != StoreRetired && !slices.Contains(stores, sid) && !slices.Contains(next.Lost, sid) {
			next.Lost = append(next.Lost, sid)
		}
	}
	slices.SortFunc(next.Lost, SID.Compare)
	return next
}

// inService refuses unknown, retired, suspect or lost stores, and more stores than a replica list holds. A
// joint change may keep existing members that are out of service, because members are replaced one at a
// time.
func (s *State) inService(cfg *StrongConfig, c *StrongChange) error {
	if len(c.Stores) > s.Replicas {
		return refuse(ErrTooMany, "partition %d: %d stores, the limit is %d", c.Partition, len(c.Stores), s.Replicas)
	}
	for _, sid := range c.Stores {
		i, ok := s.StoreIndex(sid)
		if !ok {
			return refuse(ErrUnknownStore, "store %s", sid.Short())
		}
		if !s.Stores[i].State.serves() && (c.Kind != StrongJoint || !cfg.IsMember(sid)) {
			return refuse(ErrInvalid, "store %s is %s", sid.Short(), s.Stores[i].State)
		}
		if slices.Contains(cfg.Lost, sid) {
			return refuse(ErrInvalid, "partition %d was recovered without store %s: wipe the store before it rejoins",
				c.Partition, sid.Short())
		}
	}
	return nil
}

// mayLead reports whether a store may become primary. The failover controller checks liveness.
func (s *State) mayLead(sid SID) bool {
	i, ok := s.StoreIndex(sid)
	return ok && (s.Stores[i].State == StoreUp || s.Stores[i].State == StoreDraining)
}

func sameStores(a, b []SID) bool {
	return len(a) == len(b) && !slices.ContainsFunc(a, func(sid SID) bool { return !slices.Contains(b, sid) })
}

// without returns the stores that are not members of c, or nil if there are none.
func without(sids []SID, c *StrongConfig) (left []SID) {
	for _, sid := range sids {
		if !c.IsMember(sid) {
			left = append(left, sid)
		}
	}
	return left
}
