// Package admin carries out what an operator asks of a cluster: status, buckets, tokens, plans, drains, repair
// and recovery. It takes and returns the documents of package protocol, and knows nothing of HTTP. Checking
// who may ask is the caller's job.
//
// A call that changes the cluster takes these steps:
//
//  1. It reads this node's copy of the ring, after a refresh if an old copy could mislead the operator.
//  2. If the decision depends on the nodes' health or disks, it surveys them.
//  3. It refuses what would not work or would lose data, and says what to do instead.
//  4. It commits one ring command, or a few. The Raft leader and the nodes then do the work by themselves.
//
// Invariants:
//
//   - The package keeps no state. Operations are derived from the ring, and a plan's id holds all that is
//     needed to compute the plan again. So every node gives the same answers, and no drain depends on the node
//     that started it.
//   - The checks of step 3 only give better errors, and guard against mistakes. The ring checks each command
//     again when it applies it, since two operators may race.
//   - Every error wraps a *render.Fault, whose code tells whether the ring may have changed. If a call fails
//     after it has committed a command, the error also wraps ErrPartlyApplied.
//   - Nothing is given up without consent: a recovery is only a plan unless the request says apply, and a node
//     that may hold the last copy of a write is removed only with accept_loss.
//
// The obvious design is a table of stored plans and jobs, each with a runner. It would need a replicated store
// of its own, a new runner whenever a node dies, and cleaning up, all to repeat what the ring already records.
package admin
