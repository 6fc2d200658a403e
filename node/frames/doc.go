// Package frames is a node's binary front end: pipelined frames on a separate port.
// Requests, receipts, errors and fates are the same as over HTTP; node/api holds the shared
// rules. docs/FRAMES.md specifies the protocol.
//
// The server runs one reader and one writer goroutine per connection. The reader submits all requests from
// one read system call to their shards as a batch, without waiting. Shards append replies to the
// connection's queue, and the writer sends everything queued with one system call. Requests on one
// connection therefore run in parallel and are answered in order of completion. Three more goroutines run
// until Close: the accept loop, a janitor that closes idle and stuck connections, and a fetcher that
// refreshes the ring.
package frames
