// Package gate is what lies between a client's socket and a shard, for all ports. The ports themselves (HTTP, frames
// and Redis) only parse requests and print replies.
//
// # Steps
//
// A connection is accepted by [Port.Serve], which keeps each port within its limit of connections and hands the
// connection to the port as a [Session]. Each request is then a [Visit]:
//
//  1. [Visit.Identify], or [Visit.Resume] where credentials belong to the connection, finds out who sent it.
//  2. [Visit.Admit] counts it against the rate of its token.
//  3. [Visit.Enter] takes an in-flight slot.
//  4. [Visit.Prepare] validates it, checks it against the token's rules and finds its bucket. If the bucket is
//     unknown, or the client has seen a newer ring, the node first catches up with the cluster.
//  5. [Visit.Do] hands it to its shard.
//  6. [Visit.Leave] frees the slot, and [Port.Observe] counts the request.
//
// Requests and replies that outgrow a connection's own buffers are charged to [Gate.Memory]. [Gate.Shutdown] drains
// all ports.
//
// # Invariants
//
//  1. The requests of all ports together hold at most MaxInFlight slots. A request with many keys holds one for
//     each key that it serves at a time. Administration may use a few more, and probes need none. A call of a backup
//     and a request for a striped counter hold one, however many shards they ask. A watch has a limit of its own.
//  2. A slot is held only while the node works, never while it waits for the client. So a slow or silent client
//     holds none, and cannot starve another port.
//  3. Memory that waits for a client can be taken away by a faster one, whichever ports the two use.
//  4. A refusal at the gate means that the request was not applied.
//  5. Every refusal for credentials, rules or a token's limits is in the audit log before the port hears of it.
//  6. Tokens come from the ring, which every request consults, so revocation and expiry reach open connections.
//  7. A plain GET or PUT passes without an allocation, a lock or a change of goroutine, unless its token has limits.
//
// # The design that lost
//
// A middleware that wraps one handler, as in net/http, would make the order of the steps impossible to get wrong.
// But the ports need different orders. HTTP validates a request before it reads the body and takes the slot after
// it. Frames submit a whole read's requests at once, and never wait. One Redis command makes several requests.
// So the gate offers steps, and one table of cases in package node holds all three ports to the same results.
//
// Connections are limited for each port, not for all together. Otherwise a flood on one port could close the
// connections of another, or keep health probes out.
package gate
