// Package frames is a node's binary port: pipelined frames, with the same requests, receipts, errors and fates as
// over HTTP. Connections, credentials, validation and limits belong to node/gate, and the encoding to protocol.
// docs/FRAMES.md specifies it.
//
// # Steps
//
// After the handshake a connection has two goroutines, a reader and a writer.
//
//  1. The reader decodes all frames of one read system call, and takes each request through the gate.
//  2. It submits them to their shards together, and does not wait. Those that need a newer ring wait aside.
//  3. A shard appends its reply to the connection's queue. That frees the request's in-flight slot.
//  4. The writer encodes everything queued, and sends it with one system call.
//
// # Invariants
//
//  1. Every request gets exactly one reply, in order of completion, unless the connection ends.
//  2. A shard never waits for a client. A client that does not read is first no longer read from, then refused, and
//     then disconnected.
//  3. The reply to a write is never replaced by "overloaded", which would say that it was not applied.
//
// # The design that lost
//
// A goroutine for each request, waiting for its shard as over HTTP, would be simpler. But the point of this port is
// that many requests share a system call and a wake-up of their shard, and such goroutines would share neither.
package frames
