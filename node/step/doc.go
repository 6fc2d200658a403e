// Package step holds what enters and leaves one step of a shard. Ports, codec, store and simulator share these types
// with node/core without depending on it.
//
//  1. The driver collects Events (event.go): requests, peer Messages (messages.go), and news of ring, peers and disk.
//  2. The shard steps on them at a time Now. It reads only through Engine (engine.go), and returns a Ready (ready.go).
//  3. The driver commits the Ready's Batch, sends its messages and replies, and starts its Loads (load.go) and Proposals.
//  4. Their results, Synced, Loaded and Decided, are events of later steps.
//
// # Invariants
//
//  1. Batches become durable in the order of their Seq.
//  2. Nothing in Ready.AfterSync leaves before its batch is durable. Otherwise a peer or client could see a write that
//     a crash then undoes.
//  3. Keys, values and objects are shared between shards, store and transport, and never changed.
//
// # Why a type for each message
//
// One flat struct for all kinds also costs one allocation. But only comments could say which fields a kind uses, and
// the smallest ack would be as large as all kinds together.
package step
