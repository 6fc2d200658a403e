// Package backup creates, checks, restores and prunes backups (docs/BACKUP.md). It talks to a cluster through
// /v1/snapshots, and keeps its files in a Store. A backup holds what clients can read, not what replicas hold.
//
// # The steps of a backup
//
//  1. Claim an id that follows all others.
//  2. Find the newest earlier copy of each part, and record that base, so that a prune keeps its files.
//  3. Copy what differs in each partition of each bucket, as a new layer on top of the base.
//  4. Write the manifest. Withdraw it if the backup was pruned meanwhile.
//
// A restore merges the layers of each part and sends the records as new writes. Its progress is kept in the ring, so
// any machine can continue it.
//
// # Invariants
//
//  1. A backup and a prune take no lock. Each writes first and reads afterwards, so at least one sees the other (R7).
//  2. Nothing is removed because of one answer that a file is absent: a proxy's 404 looks the same (R8).
//  3. A part that could not be copied is named as a gap. It is never filled from an older backup (R9).
//  4. A restore never replaces a live value (R3).
//
// # The design that lost
//
// Copies of the stores' files would be simpler. But they depend on the nodes, the partitions and n, and a cluster must
// refuse a store that has gone back in time. docs/design/2026-12-25-backup.md has the details.
package backup
