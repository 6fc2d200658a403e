package hashring

import "slices"

// Refound is how a cluster goes on whose Raft group has lost its majority for good:
// machines are gone, or were set back to backups of different age. An operator decides it
// (`quorate ring recover`). It is no command, because nobody is left to commit one: the
// state that it makes is the first one of a new Raft group.
type Refound struct {
	// Copies are stores that were rolled back (D6) and serve again, the newest first.
	Copies []Copy
	// Away are stores that do not answer, or whose data cannot be read.
	Away []SID
	// Logs gives the members of a strong partition whose logs can be read, the furthest first.
	Logs func(partition int) []SID
}

// Copy is a store as its directory stands now.
type Copy struct {
	SID   SID
	Boot  uint64 // the highest boot count that it knows of its store
	Nonce uint64 // of its newest start
}

// TakenBack is the nonce under which a copy is registered whose newest start had the given
// one. No start draws it, so no other ring can hold it, and no other copy answers to it.
func TakenBack(nonce uint64) uint64 { return max(^nonce, 1) }

// epochGap is more than the epochs that a partition can have had since the newest ring that is
// left: no store must take what the former group decided for a decision of the new one.
const epochGap = 1 << 16

// Refounded is the state after r, at the given version, which also names the new Raft group.
// Every store keeps its places.
func (s *State) Refounded(version uint64, r *Refound) (*State, error) {
	if version <= s.Version {
		return nil, refuse(ErrInvalid, "ring version %d is not above %d", version, s.Version)
	}
	next := *s
	next.Version, next.Group = version, version
	if s.Group == 0 && s.Feature >= FeatureLog {
		next.RecoveredFrom = s.Version
	}
	next.Stores = slices.Clone(s.Stores)
	// There is nobody who could raise the level before. Nodes of older builds are refused
	// until they are upgraded.
	next.Feature = max(s.Feature, FeatureRefound)
	for i := range next.Stores {
		next.Stores[i].FeatureMax = max(next.Stores[i].FeatureMax, next.Feature)
	}
	for _, c := range r.Copies {
		i, ok := next.find(c.SID)
		if !ok || next.Stores[i].State == StoreRetired {
			return nil, refuse(ErrUnknownStore, "store %s, to be taken back", c.SID.Short())
		}
		st := &next.Stores[i]
		st.Boot, st.Nonce, st.State = max(c.Boot, st.Boot)+1, TakenBack(c.Nonce), StoreUp
	}
	next.editPartitions()
	for p := range next.Partitions {
		next.Partitions[p].Epoch += epochGap
		next.refoundLeft(p, r)
		next.refoundPlaces(p, r)
		next.newStage(p)
		next.refoundStrong(p, r)
	}
	if err := next.Check(); err != nil {
		return nil, err
	}
	return &next, nil
}

func (r *Refound) copied(sid SID) bool {
	return slices.ContainsFunc(r.Copies, func(c Copy) bool { return c.SID == sid })
}

// lost tells whether sid may lack something that it has acknowledged, or cannot say.
func (r *Refound) lost(sid SID) bool { return r.copied(sid) || slices.Contains(r.Away, sid) }

// refoundLeft has copies drop what they hold where they have no place: they may have dropped
// it before, and it may have been purged since (V9).
func (s *State) refoundLeft(p int, r *Refound) {
	part := &s.Partitions[p]
	for _, c := range r.Copies {
		if s.Feature < FeatureMoves || slices.Contains(part.Replicas, c.SID) || slices.Contains(part.Absent, c.SID) {
			continue
		}
		if m := part.Moving; m != nil && m.To == c.SID {
			part.Moving = nil
		}
		part.Left = with(less(part.Left, c.SID), c.SID)
	}
}

// refoundPlaces has the lost owners of a partition compared and filled like new ones: what
// they hold is merged, and counts for nothing until then. Where no full owner is left the
// newest copy is full. It works on s's own Partitions.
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
		return // the others have all that was acknowledged
	}
	for _, sid := range part.Replicas {
		if r.lost(sid) {
			part.build(sid)
		}
	}
	widths := s.widths()
	for n := s.ownerless(part, widths, nil); n > 0; n = s.ownerless(part, widths, nil) {
		heir := r.newest(part.Replicas[:n], part.Building, was)
		if heir.IsZero() {
			break // `repair force-full` is for those
		}
		part.built(heir)
	}
	part.Loss = s.Version
	if g := part.Purge; g != nil { // a copy may hold what was purged, and lack what was not: as in forceOne
		part.Purge = &Purge{Generation: g.Generation + 1, TimeMS: g.TimeMS}
	}
}

// newest is the newest copy among owners that build, before all one that was full.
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

// refoundStrong recovers a partition (T5) that has lost a majority, or has a copy as a
// member: a copy has forgotten what it promised, so it must not count where it did (S13).
// Other than in a recovery by hand, copies may become members again: their logs are the
// beginning of the furthest one.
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
		return // `ring recover --from` names who begins anew
	}
	next := s.recovered(part.Strong, logs[:min(2, len(logs))])
	var lost []SID // nil when there is none: its form in the codec
	for _, sid := range next.Lost {
		if !slices.Contains(logs, sid) {
			lost = append(lost, sid)
		}
	}
	if next.Lost, next.PossibleLoss = lost, next.PossibleLoss || !kept; len(lost) <= MaxLost {
		part.reconfigure(logs[0], next)
	}
}
