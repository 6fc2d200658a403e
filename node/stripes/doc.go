// Package stripes spreads a counter over several keys, so that its increments do not all meet in one partition. It
// works in buckets of either mode, sits between the gate and the shards, and makes only ordinary requests.
//
// A stripe is a counter under a hidden key. The counter's own key, the head, records the number of stripes.
//
//   - An increment writes the head unless this node has done so lately, which gives it a lease. It then adds to one
//     stripe, and is acknowledged only within a lease.
//   - A read sums the head and all stripes.
//   - A delete clears the stripes, removes the head, waits until all leases have ended, and clears the stripes again.
//
// Invariants (E14c):
//
//  1. The head lists the stripe of every acknowledged increment that has not been deleted, so reads find it.
//  2. A retry of an increment reaches the same stripe through every node, so it counts once.
//  3. The reply of a shard may be shared between readers. Only copies of it are changed.
//
// Writing the head with every increment would need no lease, but the head would be as hot as the plain counter was.
// docs/design/2026-12-25-counters.md has the details.
package stripes
