// Package peer is the transport between nodes. One port carries peer messages, control calls and raw Raft
// streams; the first bytes of a connection say which.
//
// # Connections
//
// Two stores share one connection for small messages. Large messages use a second one, opened on demand,
// so that a 4 MiB value never delays an ack. Both are bidirectional, which lets TCP piggyback its acks on
// replies. Either side dials if it has no connection. If both dial at once, they keep both connections and
// send on the one dialled by the smaller store id.
//
// # Sending
//
// Queue encodes a message into the peer's outbox, a bounded buffer. Flush swaps it for an empty one and writes it with
// one system call, unless that might block. Then the peer's writer goroutine does, and messages accumulate meanwhile.
// Messages on one connection arrive in order. They may be lost with the connection, but are never sent twice.
//
// # Trust
//
// With a trust directory every connection is mutual TLS, and its hello must agree with the certificate.
// The dialler replaces a connection within an hour and after its files change. Both ends then write to the
// new one and keep reading the old one until it is quiet, so no message is lost.
//
// # Goroutines
//
// There is an accept loop, a janitor, a notifier for Up and Down, two writers per peer (which also dial),
// a reader per connection, and one goroutine per control call. Close waits for all.
//
// # Why not an RPC library
//
// Most messages are a few hundred bytes, and a shard never waits for one. A call per message would cost a goroutine
// and a system call each. The outbox shares one write among all messages that are ready.
package peer
