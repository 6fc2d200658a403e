// Package store is a node's data directory. It implements step.Engine on its storage engine, internal/logdb, and
// defines the key layout, the identity of a directory, and the checks before a store may serve (PROTOCOLS.md, 0).
//
// A directory holds `identity` (format, store id, cluster, boot count), `lock`, and `data`, with goleveldb's files
// and the log in `data/segments`.
//
// # Opening
//
//  1. Lock the directory and read the identity. Refuse another format, a quarantine or recorded damage.
//  2. Open the database, which replays its log, and check that it belongs to this identity.
//  3. Read the tallies, and index the logs of the strong partitions.
//  4. Count this start and draw its nonce, durably, before any peer can see either.
//
// # Invariants
//
//  1. A batch is atomic and durable when CommitAll returns. A record, its leaf row and the change of its tally are in one batch.
//  2. After a failed write nothing more is written, and the process ends (Fatal): what the disk holds is unknown.
//  3. A damaged row is step.ErrCorrupt, never "absent". Absence would let a deleted value return, or lose a write.
//  4. No boot count is used twice, so that the cluster can tell a rolled-back copy from the original.
//
// # Why strong log entries are packed
//
// An entry lives for seconds. As a row of its own, each cost one put and one delete. Now the entries of a commit
// share one row, a pack, which is deleted with its last live entry (packs.go).
package store
