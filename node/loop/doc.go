// Package loop runs a node's shards and its committer in turn on one goroutine, for as long as they are quick.
//
// Handing a request from goroutine to goroutine costs more than the work on it, and each stage then sees only a small
// batch. But one goroutine uses one core, and stops with whatever it calls. So every Task also has a goroutine of its own,
// and the loop leaves to it what it cannot do at once.
//
// # A turn
//
//  1. Run the due tasks of the first stage, the shards. If many clients wait, repeat that while more events come in.
//  2. Flush what they have sent.
//  3. Run the second stage, the committer. The peers' disks work meanwhile.
//
// If few clients wait, the goroutine that has an event takes steps 1 and 2 itself (guest.go).
//
// # A task runs on its own goroutine
//
//   - while hardly any of its runs is quick: the committer on a slow disk, or a shard with much work or cold files;
//   - if its stage has used up its time, which spreads a high load over all cores;
//   - while the loop is stalled in another task, as when a disk hangs. A watchdog notices that within 10 ms.
//
// # Invariants
//
//  1. A task runs on one goroutine at a time, and each run sees the effects of those before.
//  2. Every Wake is followed by a run that begins after it, and every run by a flush.
//  3. The loop never waits for a task that runs elsewhere.
//
// docs/design/2026-12-25-request-path.md has the measurements, and the designs that lost.
package loop
