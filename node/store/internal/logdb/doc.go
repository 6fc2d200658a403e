// Package logdb is an ordered key-value store that writes large values once. Keys and values are separated as in
// WiscKey (Lu et al., FAST 2016). The rules are D8 and D9.
//
// # The way of a write
//
//  1. Write appends one frame to the newest segment of the log, and syncs it. Large values stay there.
//  2. Keys, small values and pointers to the large ones collect in a write buffer.
//  3. When the segment or the buffer is full, a checkpoint copies the buffer to goleveldb (the tree), and then
//     records the segment as covered.
//  4. A background walk counts the live bytes of covered segments. It writes the live values of sparse ones again,
//     and removes them.
//
// # Invariants
//
//  1. A frame is synced before it is readable, and before the next is written. So only the last can be torn.
//  2. Open replays every segment after the last covered one. Rows are whole values, so replaying them over half a
//     checkpoint is harmless.
//  3. Pointers into a covered segment only ever disappear. A value there that a walk does not reach is dead for good.
//  4. A segment's file is removed only after all reads that began earlier have ended.
//
// # Why not goleveldb alone
//
// It writes a value to its journal, to a table, and again with every compaction of that table, so the cost of a write
// grows with the store. Here compactions copy only keys and pointers. docs/design/2026-12-25-value-log.md has the
// whole crash argument and the measurements.
package logdb
