package hashring

import (
	"slices"

	"github.com/quoratedb/quorate/internal/plant"
)

// SetReplicas changes the number of replicas per partition. Buckets that use all replicas continue to do
// so.
//
// After an increase, lists grow one store at a time, and each counts once it is full. After a decrease,
// State.Fewer holds the target and each list removes its last place in the stages of V12; State.Replicas
// and the buckets change when all lists are short enough. Setting the current value cancels a pending
// decrease.
type SetReplicas struct {
	Replicas int `json:"replicas"` // 1..MaxReplicas
}

func (s *State) setReplicas(c *SetReplicas) error {
	switch {
	case c.Replicas == s.Replicas && s.Fewer == 0, c.Replicas == s.Fewer:
		return refuse(ErrSame, "%d replicas", c.Replicas)
	case c.Replicas < s.Replicas:
		for _, b := range s.Buckets {
			if err := s.mayHave(&b, c.Replicas); err != nil {
				return err
			}
		}
		if c.Replicas > s.Fewer { // some lists may be shrinking below the new target
			s.cancelLeaving()
		}
		s.Fewer = c.Replicas
		return nil
	}
	if n := len(s.Partitions) * c.Replicas; s.hasStrongBucket() && n > MaxStrongPlaces {
		return refuse(ErrTooMany, "%d partitions with %d replicas, strong buckets allow %d places",
			len(s.Partitions), c.Replicas, MaxStrongPlaces)
	}
	s.Fewer = 0
	s.cancelLeaving()
	s.widen(c.Replicas)
	return nil
}

// mayHave checks that a bucket's n, r and w fit the given replica count. A bucket that uses all replicas
// adapts its n.
func (s *State) mayHave(b *Bucket, replicas int) error {
	keepsItsN := b.N < s.Replicas
	tooWide := keepsItsN && b.N > replicas
	if tooWide || b.R > replicas || b.W > replicas {
		return refuse(ErrUnsettled, "bucket %s has n=%d, r=%d and w=%d, but partitions will have %d replicas",
			clip(b.Name), b.N, b.R, b.W, replicas)
	}
	return nil
}

// cancelLeaving cancels all pending removals of last places.
func (s *State) cancelLeaving() {
	s.editPartitions()
	for p := range s.Partitions {
		if part := &s.Partitions[p]; part.Leaving {
			part.Leaving = false
			s.newStage(p)
		}
	}
}

// TargetReplicas returns the target length of replica lists.
func (s *State) TargetReplicas() int {
	if s.Fewer != 0 {
		return s.Fewer
	}
	return s.Replicas
}

// widen sets the replica count and the n of buckets that use all replicas. That moves them to another hash
// tree and invalidates running comparisons, so every partition begins a new stage.
func (s *State) widen(replicas int) {
	if replicas != s.Replicas {
		s.editPartitions()
		for p := range s.Partitions {
			s.newStage(p)
		}
	}
	buckets := make(map[string]Bucket, len(s.Buckets))
	for name, b := range s.Buckets {
		if b.N == s.Replicas {
			b.N = replicas
		}
		buckets[name] = b
	}
	s.Replicas, s.Buckets = replicas, buckets
}

// TooLong counts the places that replica lists and strong sets must still remove to reach State.Fewer.
func (s *State) TooLong() (places int) {
	if s.Fewer == 0 {
		return 0
	}
	for p := range s.Partitions {
		part := &s.Partitions[p]
		longest := len(part.Replicas)
		if c := part.Strong; c != nil {
			longest = max(longest, len(c.Learners))
			for _, set := range c.Sets {
				longest = max(longest, len(set))
			}
		}
		places += max(0, longest-s.Fewer)
	}
	return places
}

// shorten completes a decrease in replicas once no list or set is too long.
func (s *State) shorten() {
	if s.Fewer == 0 || s.TooLong() > 0 {
		return
	}
	fewer := s.Fewer
	s.Fewer = 0
	s.widen(fewer)
}

// leave begins removing the last place of a list (V12). The place still counts, but a write also needs a
// majority of the others.
//
// A retired store is removed first: leave moves it to the end of the list.
func (s *State) leave(part *Partition, c *PlaceChange) error {
	i := slices.Index(part.Replicas, c.From)
	switch {
	case s.Fewer == 0 || len(part.Replicas) <= s.Fewer:
		return refuse(ErrSame, "partition %d has %d replicas", c.Partition, len(part.Replicas))
	case i < 0 || i < len(part.Replicas)-1 && !s.Superfluous(part, i, s.BucketWidths()):
		return refuse(ErrStaleEpoch, "partition %d: store %s does not have the last place", c.Partition, c.From.Short())
	case part.Leaving:
		return refuse(ErrSame, "partition %d is already removing its last place", c.Partition)
	}
	part.Replicas = append(slices.Delete(slices.Clone(part.Replicas), i, i+1), c.From)
	if s.IsRetired(c.From) {
		part.built(c.From)
	}
	if !s.mayLeave(part) {
		return refuse(ErrUnsettled, "partition %d: not all of its stores are full", c.Partition)
	}
	part.Leaving = true
	return nil
}

// Superfluous reports whether the store at place i is retired and the stores after it can move up. They
// can if every bucket that uses place i uses the whole list, because then they hold the same data.
func (s *State) Superfluous(part *Partition, i int, widths uint32) bool {
	for n := max(i+1, 2); n < len(part.Replicas); n++ {
		if part.hasWidth(widths, n) {
			return false
		}
	}
	return s.IsRetired(part.Replicas[i]) && part.Resize.Stage == "" // a resize stage identifies its store by position
}

// IsRetired reports whether sid is a registered store that is retired.
func (s *State) IsRetired(sid SID) bool {
	i, ok := s.StoreIndex(sid)
	return ok && s.Stores[i].State == StoreRetired
}

// mayLeave reports whether the last place can be removed: no move is in progress and all owners are full,
// except that the last may be retired.
func (s *State) mayLeave(part *Partition) bool {
	last := len(part.Replicas) - 1
	if last < 1 || part.Moving != nil {
		return false
	}
	if !s.FullAt(part, last) && !s.IsRetired(part.Replicas[last]) {
		return false
	}
	for i := range last {
		if !s.FullAt(part, i) {
			return false
		}
	}
	return true
}

// endLeaving cancels the removal of the last place, or completes it once every remaining store has the
// others' data.
func (s *State) endLeaving(part *Partition, c *PlaceChange) error {
	last := len(part.Replicas) - 1
	switch {
	case !part.Leaving || part.Replicas[last] != c.From:
		return refuse(ErrStaleEpoch, "partition %d is not removing store %s", c.Partition, c.From.Short())
	case c.Kind == PlaceStay:
		part.Leaving = false
		return nil
	case c.Session != part.Session && !plant.Is(plant.MoveOldSession):
		return refuse(ErrStaleEpoch, "partition %d: the pass belongs to session %d, but the current session is %d",
			c.Partition, c.Session, part.Session)
	}
	part.Leaving = false
	if !s.IsRetired(c.From) {
		part.Left = withSID(part.Left, c.From)
	}
	part.Replicas = slices.Clone(part.Replicas[:last])
	if part.Primary == c.From && part.Strong == nil {
		part.Primary = SID{}
	}
	return nil
}
