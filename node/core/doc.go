// Package core is one shard of a node: a deterministic state machine over the partitions that the shard
// is responsible for and the requests that it coordinates.
//
//	Step(now, events) -> Ready{ Batch, Now, AfterSync, Loads, Proposals, Reports, Deadline }
//
// The types that enter and leave a step are in node/step. This package only wires the components together, routes
// requests and messages to them, and fixes the order in which they hear of an event.
//
// # A step
//
//  1. Each event goes to the components that it concerns (core.go, route.go).
//  2. The timers that are due fire, and the reads that waited for memory start.
//  3. The strong replicas that got input produce their output. That may end shared reads or wake watches, and
//     background work may give the replicas more input, so this repeats until nothing is due.
//  4. The batch is closed, and the Ready says when to step again.
//
// # Invariants
//
//  1. All durable effects of a step are in one Batch (D1).
//  2. A message that reveals state that is not durable yet goes into AfterSync and waits for its
//     batch. The store counts its own ack only when the Synced event arrives.
//  3. Steps continue while batches sync, so reads check the overlay of staged rows first.
//  4. Time, randomness, disk and network are arguments. Nothing here waits.
//
// # The design that lost
//
// A goroutine per request, with locks around the store, could be neither replayed nor batched.
//
// # The components, in internal
//
//	eventual      requests to eventual buckets, as coordinator and as replica; their side of watches and backups
//	strongdriver  the replicas of strong partitions and the requests to them; their side of watches and backups
//	converge      hand-off, exchanges, fills: what makes eventual replicas equal
//	purge         drops tombstones and expired values, once a round has shown that every owner has them
//	listing       merges the partitions of a bucket into ordered pages
//	watch         follows the partitions of a bucket for one client
//	restore       takes the records of a backup to the stores that write them
//	sharing       lets the reads of a hot key share one read
//	reclaim       deletes the rows of deleted buckets
//	scrub         reads everything once a day, to find damage
//	kernel        what they all share: time, ring, rows, ops, timers, replies and budgets
//
// The components import the kernel and not each other. One that needs another declares an interface or takes a
// function, and New connects the two.
//
// # Where a PUT is acknowledged
//
// In an eventual bucket, Core.route leads to coordinateWrite (eventual/put.go), which mints the write,
// stages it and sends it to the other owners. They ack after their sync (OnWrite, eventual/replica.go).
// putOp.settle answers the client once W stores have synced the write.
//
// In a strong bucket, clientOp.submit (strongdriver/op.go) gives the write to the primary's strong.Replica.
// That replies once a majority has synced it, and clientOp.end (strongdriver/answer.go) answers the client.
//
// # Tests
//
// The tests in this package drive a few whole shards through Step, on a simulated network and disks (world_test.go).
// What can be tested in one component alone is tested there.
package core
