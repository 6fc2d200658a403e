// Package loop is a node's event loop. One goroutine, the runner, reads the sockets, steps the shards, writes to the
// peers and commits, for as long as each of these is quick.
//
// Handing a request from goroutine to goroutine costs more than the work on it, and each stage then sees only a small
// batch. But one goroutine uses one core, and stops with whatever it calls. So every Task (a shard, or the committer) and
// every Fiber (a connection) also has a goroutine of its own, and the runner leaves to it what it cannot do at once.
//
// # A turn
//
//  1. Resume the fibers that have input. They put requests and messages into the shards' mailboxes, and park.
//  2. Run the due tasks of the first stage, the shards. If many clients wait, repeat 1 and 2 while more comes in.
//  3. Flush what the shards have sent, and resume the fibers that have their replies.
//  4. Run the second stage, the committer. The peers' disks work meanwhile. Flush its acks.
//
// # Work moves to its own goroutine
//
//   - while a task is slow (rating.go): the committer on a slow disk, or a shard with much work or cold files;
//   - when a fiber steps aside, before it blocks or works for long;
//   - if its part of the turn has used up its time, which spreads a high load over all cores.
//
// If a turn stalls all the same, as when a disk begins to hang, a watchdog starts another runner after 10 ms.
//
// # Invariants
//
//  1. A task or fiber runs on one goroutine at a time, and each run sees the effects of those before.
//  2. Every Wake is followed by a run that begins after it, and every run of a task by a flush.
//  3. The runner never waits for one socket, nor for work that runs elsewhere.
//
// docs/design/2026-12-29-event-loop.md has the measurements, and the designs that lost.
package loop
