// Package logdb is an ordered key-value store that writes large values once. Keys and values are separated as in
// WiscKey (Lu et al., FAST 2016). The rules are D8 and D9.
//
// # The way of a write
//
//  1. Write appends one frame to the newest segment of the log, and syncs it. Large values stay there.
//  2. Keys, small values and pointers to the large ones collect in a write buffer.
//  3. When the segment or the buffer is full, or after 30 s, a checkpoint records in the ledger which values were born
//     and which died. Then it copies the buffer to goleveldb (the tree), and records the segment as covered.
//  4. The reclaimer picks a sparse segment. The mover copies its live values to a segment of its own and syncs that.
//     The next commit carries the new pointers, unless their keys were written meanwhile. Then the segment goes.
//
// Before step 1, and outside the write lock, values are compressed where that pays. One that the segment already has
// within another is not written again (share.go).
//
// # Invariants
//
//  1. A frame is synced before it is readable, and before the next is written. So only the last can be torn.
//  2. Open replays every segment after the last covered one. Rows are whole values, so replaying them over half a
//     checkpoint is harmless.
//  3. Each segment is counted in the ledger once, in one atomic write, before any of its rows reaches the tree.
//  4. Rows of separable keys reach the tree only through a checkpoint. Otherwise the ledger would miss a death, and
//     the mover would bring the value back.
//  5. A copy is synced before a frame points to it, and that frame is synced before the original goes.
//  6. A segment's file is removed only after all reads that began earlier have ended.
//
// # The designs that lost
//
// goleveldb alone writes a value to its journal, to a table, and again with every compaction of that table, so the cost
// of a write grows with the store. Here compactions copy only keys and pointers.
//
// Without a ledger, what is live must be found by a walk over all keys, which grows with the store, or by a lookup for
// each value, which reads more than a small value frees.
//
// docs/design/2026-12-25-value-log.md and 2026-12-26-reclaiming.md have the whole crash argument and the measurements.
package logdb
