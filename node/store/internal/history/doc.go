// Package history keeps what has changed in a store's partitions, for a limited time and within a limited size (D14).
// Replicas catch up from it, watches resume from it, and backups find their changes in it.
//
// Each partition has a stream for each mode. That of its eventual buckets has the changed keys, numbered by stamps.
// That of its strong buckets has the log's entries, numbered by their indexes.
//
// # The way of a change
//
//  1. A commit describes its changes in a Note, which goes into the log's frame with its rows. That costs no sync.
//  2. Once the frame is durable, the note's changes are appended to the last blocks of their streams, in memory.
//     Eventual ones pass through a short backlog.
//  3. A checkpoint writes all those blocks to one file, with an index. The same write that marks the log's segment as
//     covered records that file as the newest.
//  4. The oldest files are deleted when they are too old, or take too much.
//
// A start reads the indexes, and gets the rest from the log's replay.
//
// # Invariants
//
//  1. A change is in a synced file, or in a segment that a start replays, or it is gone. Replaying gives it the same stamp.
//  2. A block knows the number that precedes its first item, and a stream the number of its last one. So a reader notices
//     whatever is missing, and gets step.ErrHistoryGone. A stream without changes loses nothing, however old.
//  3. No failure here stops the store. It costs only the history, whose readers all have a slower way.
//
// # The designs that lost
//
// A row in goleveldb for each change would cost a put, a delete and their compactions. Keeping the log's segments for an
// hour would keep every overwritten value, and a reader of one partition would have to read those of all.
package history
