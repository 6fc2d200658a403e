package hashring

import "slices"

// Refound describes the recovery of a cluster whose Raft group has permanently lost its majority, because
// machines are gone or were restored from backups of different ages. An operator starts it with `quorate
// ring recover`. It is not a Command, since no group is left to commit one; its result is the first state
// of a new Raft group.
type Refound struct {
	// Copies lists the rolled-back stores (D6) that return to service, newest first.
	Copies []Copy
	// Away lists the stores that are unreachable or unreadable.
	Away []SID
	// Logs returns the members of a strong partition that have readable logs, most up-to-date first.
	Logs func(partition int) []SID
	// Seed is for the incarnation of the new epochs.
	Seed Seed
}

// Copy describes a restored data directory.
type Copy struct {
	SID   SID
	Boot  uint64 // the highest boot count that it knows for its store
	Nonce uint64 // the nonce of its latest boot
}

// TakenBack returns the nonce under which a copy is registered, given the nonce of its latest boot. No
// boot generates that value, so it matches no other ring and no other copy.
func TakenBack(nonce uint64) uint64 { return max(^nonce, 1) }

// epochGap exceeds the number of epochs that a partition can have begun since the newest surviving ring,
// so no store mistakes a decision of the former group for one of the new group.
const epochGap = 1 << 16

// Refounded returns the state after recovery r. The given version also identifies the new Raft group.
// Every store keeps its places.
func (s *State) Refounded(version uint64, r *Refound) (*State, error) {
	if version <= s.Version {
		return nil, refuse(ErrInvalid, "ring version %d is not above %d", version, s.Version)
	}
	next := *s
	next.Version, next.Group = version, version
	if s.Group == 0 {
		next.RecoveredFrom = s.Version
	}
	next.Stores = slices.Clone(s.Stores)
	for _, c := range r.Copies {
		i, ok := next.StoreIndex(c.SID)
		if !ok || next.Stores[i].State == StoreRetired {
			return nil, refuse(ErrUnknownStore, "cannot restore store %s: it is unknown or retired", c.SID.Short())
		}
		st := &next.Stores[i]
		st.Boot = max(c.Boot, st.Boot) + 1
		st.Nonce = TakenBack(c.Nonce)
		st.State = StoreUp
	}
	next.editPartitions()
	for p := range next.Partitions {
		next.Partitions[p].Epoch += epochGap
		next.refoundLeft(p, r)
		next.refoundPlaces(p, r)
		next.newStage(p)
		next.refoundStrong(p, r)
	}
	next.incarnateEpochs(s, r.Seed)
	if err := next.Check(); err != nil {
		return nil, err
	}
	return &next, nil
}

func (r *Refound) copied(sid SID) bool {
	return slices.ContainsFunc(r.Copies, func(c Copy) bool { return c.SID == sid })
}

// lost reports whether sid may lack acknowledged writes or cannot be asked.
func (r *Refound) lost(sid SID) bool { return r.copied(sid) || slices.Contains(r.Away, sid) }

// refoundLeft makes copies drop partition p if they have no place in it. The restore may have brought back
// dropped data that has since been purged (V9).
func (s *State) refoundLeft(p int, r *Refound) {
	part := &s.Partitions[p]
	for _, c := range r.Copies {
		if slices.Contains(part.Replicas, c.SID) || slices.Contains(part.Absent, c.SID) {
			continue
		}
		if m := part.Moving; m != nil && m.To == c.SID {
			part.Moving = nil
		}
		part.Left = withSID(withoutSID(part.Left, c.SID), c.SID)
	}
}

// refoundPlaces turns the lost owners of a partition into building replicas: their data is merged, but
// they do not count until they are filled. If no full owner remains, the newest copy becomes full. The
// caller must have called editPartitions.
func (s *State) refoundPlaces(p int, r *Refound) {
	part := &s.Partitions[p]
	was := part.Building
	lost := 0
	for _, sid := range part.Replicas {
		if r.lost(sid) && !slices.Contains(was, sid) {
			lost++
		}
	}
	if lost < Majority(len(part.Replicas)) && !slices.ContainsFunc(part.Replicas, r.copied) {
		return // the others have every acknowledged write
	}
	for _, sid := range part.Replicas {
		if r.lost(sid) {
			part.build(sid)
		}
	}
	widths := s.BucketWidths()
	for n := s.ownerless(part, widths, nil); n > 0; n = s.ownerless(part, widths, nil) {
		heir := r.newest(part.Replicas[:n], part.Building, was)
		if heir.IsZero() {
			break // this partition needs `repair force-full`
		}
		part.built(heir)
	}
	part.Loss = s.Version
	if g := part.Purge; g != nil { // a copy may hold purged data and lack live data; see forceOne
		part.Purge = &Purge{Generation: g.Generation + 1, TimeMS: g.TimeMS}
	}
}

// newest returns the newest copy among the building owners, preferring one that was full before.
func (r *Refound) newest(owners, building, before []SID) (best SID) {
	for _, c := range r.Copies {
		switch {
		case !slices.Contains(owners, c.SID) || !slices.Contains(building, c.SID):
		case !slices.Contains(before, c.SID):
			return c.SID
		case best.IsZero():
			best = c.SID
		}
	}
	return best
}

// refoundStrong recovers (T5) a partition that has lost its majority or has a copy as a member. A copy has
// forgotten its promises, so it must not count in its old configuration (S13). Unlike in a manual
// recovery, copies may become members again, because their logs are prefixes of the most up-to-date one.
func (s *State) refoundStrong(p int, r *Refound) {
	part := &s.Partitions[p]
	if part.Strong == nil {
		return
	}
	kept := !slices.ContainsFunc(part.Strong.Sets, func(set []SID) bool {
		left := slices.DeleteFunc(slices.Clone(set), func(sid SID) bool { return r.lost(sid) || !s.serves(sid) })
		return len(left) < Majority(len(set))
	})
	if kept && !slices.ContainsFunc(part.Strong.Members(), r.copied) {
		part.reconfigure(part.Primary, *part.Strong)
		return
	}
	logs := r.Logs(p)
	if len(logs) == 0 {
		return // the operator must choose a store with `ring recover --from`
	}
	next := s.recovered(part.Strong, logs[:min(2, len(logs))])
	var lost []SID // nil if empty, as it is after decoding
	for _, sid := range next.Lost {
		if !slices.Contains(logs, sid) {
			lost = append(lost, sid)
		}
	}
	next.Lost, next.PossibleLoss = lost, next.PossibleLoss || !kept
	if len(lost) <= MaxLost {
		part.reconfigure(logs[0], next)
	}
}
