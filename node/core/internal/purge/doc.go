// Package purge drops tombstones and expired values from eventual partitions, without letting deleted values return
// (E5, E8, PROTOCOLS 2.1). The protocol of a round is in antientropy; this package runs it on the shard's rows.
//
// # Steps
//
//  1. A partition's first full owner, the lead, looks for something to drop (probe.go), and starts a round (round.go).
//  2. The owners survey what they would drop (survey.go), and every store reports that it holds no hint (answer.go).
//  3. The lead has its replica compared with those of the other owners, and commits the round to the ring.
//  4. Each owner walks over what the commit allows it to drop (walk.go).
//
// Probes, surveys and walks read the purge index (step.PurgeSlot), all in the same way (scan.go). A commit is a purge
// clock and a time. Each bucket has one lane for each actor, in the order of its counter, and one in the order of time.
// So a commit allows a beginning of each lane, and nothing else is read:
//
//	actor a   ░░░░░▓▓▓▓▓▓│·····       ░ deletion markers, before the lane's head
//	actor b   ░░▓▓│···                ▓ what the walk visits
//	timed     ░░░░░░░▓▓▓▓▓▓▓│······   · tombstones for a later round, values that expire later
//
// # Invariants
//
//  1. Only a committed round drops a tombstone, and in particular no timer (E5).
//  2. A record and its entry change in one batch. An entry may outlive its record, so it never decides what is dropped.
//  3. No entry lies before the head of its lane (kernel.PurgeHeads). Heads are not durable; a start finds them again.
//  4. Every slice is paid for at the pacer, from a share that repair does not use. Beside busy clients, rounds are
//     usually small (yield.go).
//
// # The design that lost
//
// Tombstones could simply be dropped after a grace period. A hint or an absent owner that outlasts the period then
// brings the deleted value back, and the operator must see to it that none does. A purge round proves that instead.
//
// One lane in the order of the tombstones' timestamps would be simpler. But a tombstone that was written while the
// clocks were a year ahead would then stay for a year.
package purge
