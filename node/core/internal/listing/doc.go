// Package listing merges a bucket's partitions into one ordered page, in both modes.
//
// # Steps
//
// Keys are spread by hash, so any partition may hold the next key.
//
//  1. The listing asks one full owner of each partition for a slice (R=1). An owner that says that it is behind is
//     passed over (behind.go).
//  2. It moves the least of the buffered keys to the page, again and again.
//  3. When a partition's slice runs out, it asks for a longer one. A slice passes a bounded number of dead keys, and
//     says how far it has got.
//  4. The page ends when it is full, has passed many dead keys, or reaches its deadline. Its cursor is the key that all
//     partitions have reached, so a page may be empty and still advance.
//
// # Invariants
//
//  1. A key enters the page only once every partition has been read up to it, so the page is in order.
//  2. A page that may lack keys, because a partition had no owner to ask, says that it is incomplete.
//
// # The design that lost
//
// Asking each node for all its partitions at once would take fewer messages. But frames are coalesced, so that saves
// little, and a partition whose owner is late or behind could not turn to another owner by itself.
package listing
