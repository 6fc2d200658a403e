package hashring

import "slices"

// A bucket has the first n places of each replica list. When its n is changed (V15), Bucket.N
// is the target at once, and each partition gets there by itself, one place at a time:
//
//	one more    clear, fill    the store of the next place drops any old records, then gets all
//	one fewer   leave, clear   the others get what the last one holds, then it drops its records
//
// The lists stay as they are, and so do the roles of their stores in all other buckets.

// Resize is how far one partition is with the bucket State.Resizing.
type Resize struct {
	N     int         `json:"n"` // places that count for the bucket here
	Stage ResizeStage `json:"stage,omitempty"`
}

// ResizeStage is the step that is under way; empty: none is.
type ResizeStage string

// The stages. Places are counted from 1.
const (
	ResizeClear ResizeStage = "clear" // the store of place N+1 drops its records of the bucket
	ResizeFill  ResizeStage = "fill"  // it gets every write of the bucket and does not count yet
	ResizeLeave ResizeStage = "leave" // place N counts, but a write also needs a majority of the others
)

// ResizeStore is the store that the present stage is about; zero without one.
func (part *Partition) ResizeStore() SID {
	switch z := part.Resize; z.Stage {
	case "":
		return SID{}
	case ResizeLeave:
		return part.Replicas[z.N-1]
	default:
		return part.Replicas[z.N]
	}
}

// Compares tells whether the stage ends with a comparison of all owners.
func (z Resize) Compares() bool { return z.Stage == ResizeFill || z.Stage == ResizeLeave }

// width is how many places get the bucket's writes.
func (z Resize) width() int {
	if z.Stage == ResizeFill {
		return z.N + 1
	}
	return z.N
}

// ResizingBucket is the bucket whose n is being changed; false: none's is.
func (s *State) ResizingBucket() (Bucket, bool) {
	if s.Resizing != 0 {
		for name := range s.Buckets {
			if s.Buckets[name].ID == s.Resizing {
				return s.Buckets[name], true
			}
		}
	}
	return Bucket{}, false
}

// ResizeLeft counts the partitions in which that bucket does not have its n yet.
func (s *State) ResizeLeft() (partitions int) {
	b, ok := s.ResizingBucket()
	if !ok {
		return 0
	}
	for p := range s.Partitions {
		if s.Partitions[p].Resize != (Resize{N: b.N}) {
			partitions++
		}
	}
	return partitions
}

// beginResize makes n the target of bucket b. Steps that lead away from it are given up.
func (s *State) beginResize(b Bucket, n int) error {
	if s.Feature < FeatureMoves {
		return refuse(ErrNotSupported, "changing n needs feature level %d, the cluster is at %d", FeatureMoves, s.Feature)
	}
	if other, ok := s.ResizingBucket(); ok && other.ID != b.ID {
		return refuse(ErrUnsettled, "n of bucket %s is still being changed in %d partitions; only one bucket changes at a time", other.Name, s.ResizeLeft())
	}
	s.editPartitions()
	for p := range s.Partitions {
		switch z := &s.Partitions[p].Resize; {
		case s.Resizing == 0:
			z.N = b.N
		case z.Stage == ResizeFill && n <= z.N, z.Stage == ResizeLeave && n >= z.N:
			z.cancel()
			s.newStage(p)
		}
	}
	s.Resizing = b.ID
	return nil
}

// quorumsFit refuses an r or w that some partition could not give the bucket yet.
func (s *State) quorumsFit(b *Bucket) error {
	if b.ID != s.Resizing {
		return nil
	}
	for p := range s.Partitions {
		if n := s.Partitions[p].Resize.N; max(b.R, b.W) > n {
			return refuse(ErrUnsettled, "r is %d and w is %d, but keys of bucket %s still have %d replicas: change n first, then r and w once that is done", b.R, b.W, b.Name, n)
		}
	}
	return nil
}

// endResize ends the change once all partitions are there, or the bucket is deleted.
func (s *State) endResize() {
	if s.Resizing == 0 || s.ResizeLeft() > 0 {
		return
	}
	s.Resizing = 0
	s.editPartitions()
	for p := range s.Partitions {
		s.Partitions[p].Resize = Resize{}
	}
}

// resizeStep begins or ends a stage of part, a copy.
func (s *State) resizeStep(part *Partition, c *PlaceChange) error {
	b, ok := s.ResizingBucket()
	z, list := &part.Resize, len(part.Replicas)
	switch ends := c.From == part.ResizeStore(); {
	case ends && c.Kind == PlaceCleared && z.Stage == ResizeClear:
		if z.Stage = ""; z.N < b.N && s.mayResize(part) {
			z.Stage = ResizeFill
		}
	case ends && c.Kind == PlaceResized && z.Stage == ResizeFill:
		*z = Resize{N: z.N + 1}
	case ends && c.Kind == PlaceResized && z.Stage == ResizeLeave:
		*z = Resize{N: z.N - 1, Stage: ResizeClear}
	case ends && c.Kind == PlaceStay && z.Stage == ResizeLeave:
		z.cancel()
	case !ok || c.Kind != PlaceResize || z.Stage != "" || z.N == b.N:
		return refuse(ErrStaleEpoch, "partition %d does not expect %s of store %s", c.Partition, c.Kind, c.From.Short())
	case !s.mayResize(part):
		return refuse(ErrUnsettled, "partition %d: its replica list is changing", c.Partition)
	case min(z.N, b.N) >= list: // the bucket has the whole list either way
		z.N = b.N
	case z.N < b.N:
		z.Stage = ResizeClear
	default:
		*z = Resize{N: min(z.N, list), Stage: ResizeLeave}
	}
	return nil
}

// mayResize tells whether all owners are full and nothing else happens to the list.
func (s *State) mayResize(part *Partition) bool {
	return s.settled(part) && !part.Leaving && len(part.Absent) == 0
}

// cancel gives a step up. The places that count are still those from before it.
func (z *Resize) cancel() {
	switch z.Stage {
	case ResizeFill:
		z.Stage = ResizeClear
	case ResizeLeave:
		z.Stage = ""
	}
}

// yieldResize gives a step up when anything else happens to the list, so that no rule of
// fills and moves has to hold together with it. It begins again afterwards.
func (s *State) yieldResize(part *Partition) {
	z := &part.Resize
	if z.Compares() && (!s.mayResize(part) || z.width() > len(part.Replicas)) {
		z.cancel()
	}
	if z.Stage == ResizeClear && (z.N >= len(part.Replicas) || s.retired(part.Replicas[z.N])) {
		z.Stage = ""
	}
}

// checkResize holds the invariants: all partitions have a Resize while an eventual bucket is
// being changed and none otherwise, and no stage stands that yieldResize would end.
func (s *State) checkResize() error {
	if b, _ := s.ResizingBucket(); s.Resizing != 0 && (b.Mode != Eventual || s.Feature < FeatureMoves) {
		return refuse(ErrInvalid, "n of bucket %d cannot change at feature level %d", s.Resizing, s.Feature)
	}
	for p := range s.Partitions {
		if z := s.Partitions[p].Resize; !s.validResize(s.Partitions[p]) {
			return refuse(ErrInvalid, "partition %d has n=%d and stage %q for bucket %d", p, z.N, clip(string(z.Stage)), s.Resizing)
		}
	}
	return nil
}

func (s *State) validResize(part Partition) bool {
	z := part.Resize
	switch {
	case s.Resizing == 0:
		return z == Resize{}
	case z.N < 1 || z.N > MaxReplicas, z.Stage == ResizeLeave && z.N == 1:
		return false
	}
	s.yieldResize(&part)
	return part.Resize == z && slices.Contains([]ResizeStage{"", ResizeClear, ResizeFill, ResizeLeave}, z.Stage)
}
