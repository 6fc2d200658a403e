// Package gaps lets an iterator skip the deletion markers that an earlier one has passed.
//
// goleveldb keeps a marker for each deleted row until a compaction takes it to the deepest level, and one call of Next
// passes any number of them. The head of a queue would cost more with every job that was ever done. A gap is a range of
// keys in which the database is known to have no row.
//
// # Steps
//
//  1. An iterator reads only the pieces of its range that lie between gaps.
//  2. If one of its moves is slow, the range that the move has crossed becomes a gap, and merges with its neighbours.
//  3. A write cuts the gaps in which it puts a row.
//
// # Invariants
//
//  1. A gap is cut before the row is written, and an iterator's finding is refused if its part of the keys has been
//     written since its snapshot. So no gap ever holds a row.
//  2. An iterator uses only gaps that were known both before and after its snapshot was taken.
//
// The clock only decides what is worth remembering. No result depends on it.
//
// # The design that lost
//
// A compaction of the range would remove the markers for good. But it rewrites all tables that overlap the range, on
// every level, and a busy queue would need that every few seconds in every partition.
package gaps
