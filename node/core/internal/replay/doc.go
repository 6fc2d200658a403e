// Package replay lets an eventual replica that was away catch up from another owner's history of changes (E24).
//
// An exchange finds a changed key by comparing all rows of its leaf: about 900 in a partition of 4 million keys. After a
// few thousand missed writes all leaves differ, and it reads the whole partition's rows at both ends.
//
// # Steps
//
//  1. A store that has fallen behind in a large partition holds its exchanges back, and asks another owner (fetch.go).
//  2. That owner knows where its history stood when their last exchange began. While their trees differ, it lists the keys
//     that have changed since, a page at a time, with the versions that it has now (serve.go).
//  3. The store asks for the records whose versions differ from its own, and merges them. Hints may have brought the rest.
//  4. The exchanges follow as always. They find little or nothing, and are the proof that the store has caught up.
//
// # Invariants
//
//  1. A replay proves nothing, and merges through the purge guard. If it begins too late, ends early or does not take place,
//     that costs time in step 4, and never data.
//  2. It ends at the change that was the owner's last when it began, however fast clients write meanwhile.
//  3. It is never timed out while it advances. An owner that waits for its pacer says so; one whose read hangs refuses.
//
// # The design that lost
//
// The store could say since when it has been away. But it would have to guess that from clocks, and after a second restart in
// the middle of catching up it would guess wrong. The owner that stayed up knows.
package replay
