package hashring

import "slices"

// A bucket uses the first n places of each replica list. When its n changes (V15), Bucket.N holds the
// target immediately, and each partition moves toward it independently, one place at a time:
//
//	grow    clear, fill   the next store drops any old records, then receives all records
//	shrink  leave, clear  the others receive the last store's records, then it drops them
//
// The replica lists, and the stores' roles in other buckets, do not change.

// Resize is one partition's progress in resizing the bucket State.Resizing.
type Resize struct {
	N     int         `json:"n"` // places that count for the bucket here
	Stage ResizeStage `json:"stage,omitempty"`
}

// ResizeStage is the step in progress, or empty if there is none.
type ResizeStage string

// The stages. Places are counted from 1.
const (
	ResizeClear ResizeStage = "clear" // the store of place N+1 drops its records of the bucket
	ResizeFill  ResizeStage = "fill"  // it gets every write of the bucket and does not count yet
	ResizeLeave ResizeStage = "leave" // place N counts, but a write also needs a majority of the others
)

// ResizeStore returns the store affected by the current resize stage, or zero if there is no stage.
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

// Compares reports whether the stage ends with a comparison of all owners.
func (z Resize) Compares() bool { return z.Stage == ResizeFill || z.Stage == ResizeLeave }

// width returns the number of places that receive the bucket's writes.
func (z Resize) width() int {
	if z.Stage == ResizeFill {
		return z.N + 1
	}
	return z.N
}

// ResizingBucket returns the bucket whose n is being changed, if any.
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

// ResizeLeft counts the partitions that have not finished the resize.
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

// beginResize makes n the target of bucket b and cancels steps in the opposite direction.
func (s *State) beginResize(b Bucket, n int) error {
	if other, ok := s.ResizingBucket(); ok && other.ID != b.ID {
		return refuse(ErrUnsettled, "n of bucket %s is still being changed in %d partitions; only one bucket changes at a time",
			other.Name, s.ResizeLeft())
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

// quorumsFit refuses an r or w that exceeds the bucket's current n in some partition.
func (s *State) quorumsFit(b *Bucket) error {
	if b.ID != s.Resizing {
		return nil
	}
	for p := range s.Partitions {
		if n := s.Partitions[p].Resize.N; max(b.R, b.W) > n {
			return refuse(ErrUnsettled,
				"r is %d and w is %d, but keys of bucket %s still have %d replicas: change n first, then r and w once that is done",
				b.R, b.W, b.Name, n)
		}
	}
	return nil
}

// endResize ends the resize once all partitions have finished or the bucket is deleted.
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

// resizeStep begins or ends a resize stage of part, which is a copy.
func (s *State) resizeStep(part *Partition, c *PlaceChange) error {
	b, ok := s.ResizingBucket()
	z, list := &part.Resize, len(part.Replicas)
	switch ends := c.From == part.ResizeStore(); {
	case ends && c.Kind == PlaceCleared && z.Stage == ResizeClear:
		z.Stage = ""
		if z.N < b.N && s.MayResize(part) {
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
	case !s.MayResize(part):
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

// MayResize reports whether all owners are full and no other change is in progress.
func (s *State) MayResize(part *Partition) bool {
	return s.settled(part) && !part.Leaving && len(part.Absent) == 0
}

// cancel aborts the current step. The places that count stay the same.
func (z *Resize) cancel() {
	switch z.Stage {
	case ResizeFill:
		z.Stage = ResizeClear
	case ResizeLeave:
		z.Stage = ""
	}
}

// yieldResize cancels a resize step when the list changes in any other way, so that resizing never
// interacts with fills and moves. The planner restarts the step afterwards.
func (s *State) yieldResize(part *Partition) {
	z := &part.Resize
	if z.Compares() && (!s.MayResize(part) || z.width() > len(part.Replicas)) {
		z.cancel()
	}
	if z.Stage == ResizeClear && (z.N >= len(part.Replicas) || s.IsRetired(part.Replicas[z.N])) {
		z.Stage = ""
	}
}

// checkResize verifies that partitions have a Resize exactly while an eventual bucket is being resized,
// and that none is in a stage that yieldResize would cancel.
func (s *State) checkResize() error {
	if b, _ := s.ResizingBucket(); s.Resizing != 0 && b.Mode != Eventual {
		return refuse(ErrInvalid, "n of bucket %d cannot change: it is no eventual bucket", s.Resizing)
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
