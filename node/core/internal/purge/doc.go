// Package purge drops tombstones and expired values from eventual partitions, without letting deleted values return
// (E5, E8, PROTOCOLS 2.1). The protocol of a round is in antientropy; this package runs it on the shard's rows.
//
// # Steps
//
//  1. A partition's first full owner, the lead, starts a round when there is something to drop (purge.go, round.go).
//  2. The owners survey what they would drop, and every store reports that it holds no hint (answer.go).
//  3. The lead has its replica compared with those of the other owners, and commits the round to the ring.
//  4. Each owner walks over what the commit allows it to drop (walk.go).
//
// # Invariants
//
//  1. Only a committed round drops a tombstone, and in particular no timer (E5).
//  2. Every slice is paid for at the pacer, from a share that repair does not use.
//
// # The design that lost
//
// Tombstones could simply be dropped after a grace period. A hint or an absent owner that outlasts the period then
// brings the deleted value back, and the operator must see to it that none does. A purge round proves that instead.
package purge
