package hashring

import (
	"slices"

	"github.com/quoratedb/quorate/internal/plant"
)

// SetReplicas changes how many replicas a partition has. Buckets that have all of them go
// on having all.
//
// More: lists grow as they do after a first start, one store at a time, which counts once
// it is full. Fewer: State.Fewer is the aim, and the last place of each list is given up
// by the stages of V12; State.Replicas and the buckets follow when all lists are short.
// Replicas as it is takes a Fewer back that has not come about.
type SetReplicas struct {
	Replicas int `json:"replicas"` // 1..MaxReplicas
}

func (s *State) setReplicas(c *SetReplicas) error {
	switch {
	case s.Feature < FeatureMoves:
		return refuse(ErrNotSupported, "%s needs feature level %d, the cluster is at %d", KindSetReplicas, FeatureMoves, s.Feature)
	case c.Replicas == s.Replicas && s.Fewer == 0, c.Replicas == s.Fewer:
		return refuse(ErrSame, "%d replicas", c.Replicas)
	case c.Replicas < s.Replicas:
		for _, b := range s.Buckets {
			if err := s.mayHave(&b, c.Replicas); err != nil {
				return err
			}
		}
		if c.Replicas > s.Fewer { // lists that were to get shorter than that
			s.stay()
		}
		s.Fewer = c.Replicas
		return nil
	}
	if n := len(s.Partitions) * c.Replicas; s.hasStrongBucket() && n > MaxStrongPlaces {
		return refuse(ErrTooMany, "%d partitions with %d replicas, strong buckets allow %d places", len(s.Partitions), c.Replicas, MaxStrongPlaces)
	}
	s.Fewer = 0
	s.stay()
	s.widen(c.Replicas)
	return nil
}

// mayHave refuses what a bucket asks for where there are to be so many replicas. One with
// all replicas goes on having all.
func (s *State) mayHave(b *Bucket, replicas int) error {
	if b.N < s.Replicas && b.N > replicas || b.R > replicas || b.W > replicas {
		return refuse(ErrUnsettled, "bucket %s has n=%d, r=%d and w=%d, partitions are to have %d replicas", clip(b.Name), b.N, b.R, b.W, replicas)
	}
	return nil
}

// stay takes back that last places are given up.
func (s *State) stay() {
	s.editPartitions()
	for p := range s.Partitions {
		if part := &s.Partitions[p]; part.Leaving {
			part.Leaving = false
			s.newStage(p)
		}
	}
}

// aim is how long lists should be.
func (s *State) aim() int {
	if s.Fewer != 0 {
		return s.Fewer
	}
	return s.Replicas
}

// widen gives the buckets that have all replicas the new number of them. That moves them to
// another hash tree, so comparisons that began before prove nothing: every partition gets a new stage.
func (s *State) widen(replicas int) {
	if replicas != s.Replicas && s.Feature >= FeatureLog { // older builds must compute the same state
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

// TooLong counts the places that lists, and sets of strong partitions, have yet to give up
// on the way to fewer replicas.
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

// shorten ends the way to fewer replicas once no list and no set has more.
func (s *State) shorten() {
	if s.Fewer == 0 || s.TooLong() > 0 {
		return
	}
	fewer := s.Fewer
	s.Fewer = 0
	s.widen(fewer)
}

// leave begins to give up the last place of a list (V12): it counts as before, and a write
// also needs a majority of the others.
//
// A retired store gives up its place first, whichever it is: it gets the last one.
func (s *State) leave(part *Partition, c *PlaceChange) error {
	i := slices.Index(part.Replicas, c.From)
	switch {
	case s.Fewer == 0 || len(part.Replicas) <= s.Fewer:
		return refuse(ErrSame, "partition %d has %d replicas", c.Partition, len(part.Replicas))
	case i < 0 || i < len(part.Replicas)-1 && !s.superfluous(part, i, s.widths()):
		return refuse(ErrStaleEpoch, "partition %d: store %s does not have the last place", c.Partition, c.From.Short())
	case part.Leaving:
		return refuse(ErrSame, "partition %d gives up its last place", c.Partition)
	}
	part.Replicas = append(slices.Delete(slices.Clone(part.Replicas), i, i+1), c.From)
	if s.retired(c.From) {
		part.built(c.From)
	}
	if !s.mayLeave(part) {
		return refuse(ErrUnsettled, "partition %d: not all of its stores are full", c.Partition)
	}
	part.Leaving = true
	return nil
}

// superfluous tells whether the store at place i is retired and those behind it can move up:
// no bucket has the place and not the last one, so they hold what it held.
func (s *State) superfluous(part *Partition, i int, widths uint32) bool {
	for n := max(i+1, 2); n < len(part.Replicas); n++ {
		if part.hasWidth(widths, n) {
			return false
		}
	}
	return s.retired(part.Replicas[i]) && part.Resize.Stage == "" // a stage names its store by place
}

func (s *State) retired(sid SID) bool {
	i, ok := s.find(sid)
	return ok && s.Stores[i].State == StoreRetired
}

// mayLeave tells whether the last place can be given up: all are full, or only the last one
// is not, for good.
func (s *State) mayLeave(part *Partition) bool {
	last := len(part.Replicas) - 1
	if last < 1 || part.Moving != nil || !s.full(part, last) && !s.retired(part.Replicas[last]) {
		return false
	}
	for i := range last {
		if !s.full(part, i) {
			return false
		}
	}
	return true
}

// endLeaving ends it: every store that stays has had what the others held, or the last one
// keeps its place.
func (s *State) endLeaving(part *Partition, c *PlaceChange) error {
	last := len(part.Replicas) - 1
	switch {
	case !part.Leaving || part.Replicas[last] != c.From:
		return refuse(ErrStaleEpoch, "partition %d does not give up store %s", c.Partition, c.From.Short())
	case c.Kind == PlaceStay:
		part.Leaving = false
		return nil
	case c.Session != part.Session && !plant.Is(plant.MoveOldSession):
		return refuse(ErrStaleEpoch, "partition %d: a pass of session %d, this is %d", c.Partition, c.Session, part.Session)
	}
	part.Leaving = false
	if !s.retired(c.From) {
		part.Left = with(part.Left, c.From)
	}
	part.Replicas = slices.Clone(part.Replicas[:last])
	if part.Primary == c.From && part.Strong == nil {
		part.Primary = SID{}
	}
	return nil
}
