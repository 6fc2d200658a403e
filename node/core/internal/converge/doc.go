// Package converge makes the replicas of eventual partitions equal, in the background. The protocols themselves are
// in antientropy; this package runs them on the shard's rows, at the pace that the kernel grants.
//
// # Steps
//
// A write that an owner has missed reaches it in the first of these ways that applies:
//
//  1. A fallback holds a hint, and the owner pulls it once it is back (handoff.go).
//  2. There was no room for a hint, so a store holds a mark. The owner is told, and compares the partition with the
//     other owners (handoff_marks.go).
//  3. A routine exchange of hash trees finds the difference (exchange.go).
//
// The other workers need to know that some stores are equal. Each asks the repairer for a ticket, which is met by a
// complete exchange that began after it was issued:
//
//	behind.go       after a restart or a cut, until this store has caught up
//	fill.go         before a building store counts as full, or a place moves
//	comparison.go   for package purge, before tombstones are dropped
//
// leave.go drops what this store no longer owns. repair_record.go replaces damaged records
// with those of the other owners.
//
// # Invariants
//
//  1. A message of an exchange leaves only when all that it reveals is durable, so equal trees stay equal in a crash.
//  2. An exchange, and any proof that rests on it, belongs to one stage and purge generation of its partition (E7).
//  3. A hint is dropped only when its target has synced it, or else the other owners have (E3).
//  4. Every slice that is read or sent is paid for at the pacer.
//
// # The design that lost
//
// Each worker could compare replicas in a way of its own. With tickets there is one protocol to get right, and one
// exchange serves all who wait for it.
package converge
