package hashring

import "github.com/quoratedb/quorate/internal/plant"

// Which places of a replica list a bucket has. That differs between partitions only while
// the bucket's n is being changed (V15).

// resizeOf is how far partition p is with b; at its target unless b's n is being changed.
func (r *Ring) resizeOf(b *Bucket, p uint32) Resize {
	if r.Resizing == 0 || b.ID != r.Resizing || int(p) >= len(r.Partitions) {
		return Resize{N: b.N}
	}
	return r.Partitions[p].Resize
}

// Width is the n of bucket b in partition p, however long its list is. Buckets of one width
// share a hash tree.
func (r *Ring) Width(b *Bucket, p uint32) int { return r.resizeOf(b, p).width() }

// Widths lists each width that a bucket has in partition p, rising.
func (r *Ring) Widths(p uint32) (widths []int) {
	for n := 1; n <= MaxReplicas; n++ {
		if r.fixedWidths&(1<<n) != 0 || n == r.Partitions[p].Resize.width() {
			widths = append(widths, n)
		}
	}
	return widths
}

// N is the number of places that get the writes of bucket b in partition p: its width, or
// fewer while there are fewer stores.
func (r *Ring) N(b *Bucket, p uint32) int {
	if int(p) >= len(r.Partitions) {
		return 0
	}
	return min(r.Width(b, p), len(r.Partitions[p].Replicas))
}

// Counted is N without a place that the bucket is only getting: the n to ask Full and Quorum with.
func (r *Ring) Counted(b *Bucket, p uint32) int { return min(r.N(b, p), r.resizeOf(b, p).N) }

// Filling tells whether store sid is getting a place of bucket b in partition p. It is
// building for b, and full for its other buckets.
func (r *Ring) Filling(b *Bucket, p uint32, sid SID) bool {
	return r.resizeOf(b, p).Stage == ResizeFill && r.Partitions[p].ResizeStore() == sid
}

var lastBuilding = [MaxReplicas]Role{MaxReplicas - 1: Building}

// RolesIn says what each owner of partition p is to bucket b. Shared: do not write to it.
func (r *Ring) RolesIn(b *Bucket, p uint32) []Role {
	if z := r.resizeOf(b, p); z.Stage == ResizeFill { // all others are full, or the stage would have ended
		return lastBuilding[MaxReplicas-z.width():]
	}
	return r.Roles(p, r.N(b, p))
}

// LeavingIn is the store that is giving up its place of bucket b in partition p, because the
// list or the bucket is to have fewer; zero when none is.
func (r *Ring) LeavingIn(b *Bucket, p uint32) SID {
	if r.resizeOf(b, p).Stage == ResizeLeave && !plant.Is(plant.ResizeLeaverSuffices) {
		return r.Partitions[p].ResizeStore()
	}
	return r.Leaving(p, r.N(b, p))
}
