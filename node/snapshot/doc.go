// Package snapshot is the protocol of backups and restores (PROTOCOLS.md, 7). It has the record that both backup
// files and /v1/snapshots carry, the node's side of the calls (Serve), and the caller's side of a partition's copy
// (Copy). It starts no goroutine and reads no clock, so the simulator runs it too.
//
// A Copy brings an earlier copy of a partition up to date in one of two ways. Follow asks the history, and costs what
// has changed (follow.go):
//
//  1. In a strong bucket it takes the log since the earlier cut.
//  2. In an eventual bucket it takes the keys that have changed at the owners that the earlier copy was read from, and
//     reads those keys from the same owners.
//
// Walk needs no history, and examines every key (walk.go):
//
//  1. It sends the fingerprints that the earlier copy has of the next keys. The node answers with the keys that differ.
//  2. It reads those keys whose values the answer does not have.
//  3. In a strong bucket each answer also has the log since the previous one. After the last slice it asks for the log
//     until it has caught up. That index is its cut.
//
// Invariants:
//
//  1. The node keeps nothing between calls, so every call may be repeated.
//  2. The copy of a strong partition is exactly its state at the cut. If the log has a gap, the copy starts again.
//  3. A copy has bookmarks only if each key was read from exactly their stores, and has not changed at one of them
//     between that read and its bookmark.
//  4. A value is verified against its checksum before it becomes a record.
//
// A snapshot of the storage engine would be simpler, but it would pin segments for as long as a slow upload takes, and
// end with its node. docs/design/2026-12-25-backup.md has the details.
package snapshot
