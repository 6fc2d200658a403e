// Package resp is a node's port for Redis clients. It speaks RESP2 and RESP3, and turns Redis' string commands into
// the same requests that HTTP and frames make. Connections, credentials and limits belong to node/gate.
// docs/REDIS.md lists the commands and errors.
//
// # Steps
//
// Each connection has one goroutine, which does this for one command after another:
//
//  1. It parses the command. One that exceeds a limit is skipped and refused, and the connection stays open.
//  2. The gate checks the credentials and all keys, finds the database's bucket and grants in-flight slots.
//  3. The command makes its requests. Only those for the keys of one command run in parallel.
//  4. It prints the reply, or an error whose first word tells the fate of a write.
//
// # Invariants
//
//  1. Pipelined commands take effect in order.
//  2. A command is answered within four seconds, and never with a word on which clients repeat it. They would
//     repeat writes whose outcome is unknown.
//  3. A command that reads and then writes, such as APPEND, writes only if the key is unchanged.
//
// # The design that lost
//
// Serving the commands of a pipeline in parallel, as frames do with their requests, would let them share syncs. But
// Redis clients rely on their order, and keys lie in different partitions, between which nothing else keeps it.
package resp
