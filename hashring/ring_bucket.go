package hashring

import "github.com/quoratedb/quorate/internal/plant"

// This file determines which places of a replica list a bucket uses. That differs between partitions only
// while the bucket is being resized (V15).

// resizeOf returns the resize progress of b in partition p. A bucket that is not being resized is at its
// target.
func (r *Ring) resizeOf(b *Bucket, p uint32) Resize {
	if r.Resizing == 0 || b.ID != r.Resizing || int(p) >= len(r.Partitions) {
		return Resize{N: b.N}
	}
	return r.Partitions[p].Resize
}

// Width returns the n of bucket b in partition p, regardless of the length of the replica list. Buckets of
// equal width share a hash tree.
func (r *Ring) Width(b *Bucket, p uint32) int { return r.resizeOf(b, p).width() }

// Widths returns the distinct bucket widths in partition p, in ascending order.
func (r *Ring) Widths(p uint32) (widths []int) {
	for n := 1; n <= MaxReplicas; n++ {
		if r.fixedWidths&(1<<n) != 0 || n == r.Partitions[p].Resize.width() {
			widths = append(widths, n)
		}
	}
	return widths
}

// N returns the number of places that receive writes of bucket b in partition p: its width, or the length
// of the replica list if that is smaller.
func (r *Ring) N(b *Bucket, p uint32) int {
	if int(p) >= len(r.Partitions) {
		return 0
	}
	return min(r.Width(b, p), len(r.Partitions[p].Replicas))
}

// Counted is like N but excludes a place that is still being filled for b. Pass it to Filled and Quorum.
func (r *Ring) Counted(b *Bucket, p uint32) int { return min(r.N(b, p), r.resizeOf(b, p).N) }

// Filling reports whether store sid is getting a place of bucket b in partition p. It is
// building for b, and full for its other buckets.
func (r *Ring) Filling(b *Bucket, p uint32, sid SID) bool {
	return r.resizeOf(b, p).Stage == ResizeFill && r.Partitions[p].ResizeStore() == sid
}

var lastBuilding = [MaxReplicas]Role{MaxReplicas - 1: Building}

// RolesIn returns the role of each owner of partition p for bucket b. The caller must not modify the
// result.
func (r *Ring) RolesIn(b *Bucket, p uint32) []Role {
	if z := r.resizeOf(b, p); z.Stage == ResizeFill { // all others are full, or the stage would have ended
		return lastBuilding[MaxReplicas-z.width():]
	}
	return r.Roles(p, r.N(b, p))
}

// LeavingIn returns the store that is losing its place for bucket b in partition p because the list or the
// bucket is shrinking, or zero if there is none.
func (r *Ring) LeavingIn(b *Bucket, p uint32) SID {
	if r.resizeOf(b, p).Stage == ResizeLeave && !plant.Is(plant.ResizeLeaverSuffices) {
		return r.Partitions[p].ResizeStore()
	}
	return r.Leaving(p, r.N(b, p))
}

// AwaitsCopy reports whether store sid is yet to be filled with some bucket of partition p (E19).
func (r *Ring) AwaitsCopy(p uint32, sid SID) bool {
	role, owns := r.Role(p, sid)
	if !owns {
		return false
	}
	part := &r.Partitions[p]
	return role == Building || part.Resize.Stage == ResizeFill && part.ResizeStore() == sid
}

// AwaitsCopyOf reports whether store sid is yet to be filled with bucket b in partition p.
func (r *Ring) AwaitsCopyOf(b *Bucket, p uint32, sid SID) bool {
	role, _ := r.Role(p, sid)
	return role == Building && r.Owns(p, r.N(b, p), sid) || r.Filling(b, p, sid)
}
