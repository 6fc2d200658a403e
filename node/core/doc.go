// Package core is one shard of a node: a deterministic state machine over the partitions that the shard
// is responsible for and the requests that it coordinates.
//
//	Step(now, events) -> Ready{ Batch, Now, AfterSync, Loads, Proposals, Reports, Deadline }
//
// Everything here relies on four invariants:
//
//  1. All durable effects of a step are in one Batch (D1).
//  2. A message that reveals state that is not durable yet goes into AfterSync and waits for its
//     batch. The store counts its own ack only when the Synced event arrives.
//  3. Steps continue while batches sync, so reads check the overlay of staged rows first.
//  4. Time, randomness, disk and network are arguments. Nothing here waits.
//
// A goroutine per request, with locks around the store, could be neither replayed nor batched.
//
// # Where a PUT is acknowledged
//
// In an eventual bucket, Core.route leads to requests.coordinateWrite (put.go), which mints the write,
// stages it and sends it to the other owners. They ack after their sync (onWrite, replica.go).
// putOp.settle (put.go) answers the client once W stores have synced the write.
//
// In a strong bucket, strongOp.submit (strong_op.go) gives the write to the primary's strong.Replica.
// That replies once a majority has synced it, and strongOp.end (strong_answer.go) answers the client.
//
// # Map
//
//	Core          core.go (Step, wiring), route.go (requests and messages), status.go,
//	              reclaim*.go (deleted buckets of both modes)
//	requests      coordinator: client, plan, replan, put, mint, skew, get, hedge, forward, late, list,
//	              inspect; other side: replica, hints, changes
//	convergence   repair*, exchange*, and the components that use them: handoff*, purge*, fill, leave, behind
//	strongDriver  strong*
//	watchers      watch*
//	kernel        kernel (ops), batch, overlay, part, timers, load, reply, ring, suspect, merge, guard,
//	              quarantine, pace, turns, hot, fifo, feed, journal;
//	              exported types: config, ready, request, message, engine, stats
//
// Each component is a struct that owns its state and embeds the kernel. Requests, convergence, watchers and the
// strong driver do not refer to each other or to Core, and the kernel refers to none of them. Where one
// must trigger another, New passes it a function. internal/tidy checks this file by file.
//
// # Why this is one package
//
// Separate packages would add no rule that internal/tidy does not check, and were counted in December
// 2026 to cost this: 217 unexported names of the kernel and 119 of the components would become exported,
// many of them mutable fields. Message, Request and the other shared types would have to move below the
// components, and 12 packages name this one about 2,500 times. 44 of 63 test files use unexported names.
package core
