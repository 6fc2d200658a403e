// Package protocol is quorate's public contract: what clients and nodes say to each other, whichever port they use.
// It imports nothing of the server, and does no I/O of its own.
//
// # The way of a request
//
//  1. A client fills in a [Request], and finds the key's partition with [Placement] and [PartitionOf].
//  2. It sends the request as HTTP (docs/API.md) or as a frame ([AppendRequest], docs/FRAMES.md).
//  3. The node's port parses it into a Request again. Only then is it validated, by the same rules for all ports.
//  4. The result is a [Code]. Its row of the error table, [Code.Info], gives the HTTP status, the fate of a write,
//     and whether a retry may help.
//  5. The client gets a [Reply]. Over HTTP an error is a [Problem]; the other JSON documents serve requests for
//     several keys, and administration.
//
// # Invariants
//
//  1. A Request holds only what a client may say. What a node derives from it, or adds to it, is in the node's own
//     type, which embeds this one. So no client can set it.
//  2. The frames encoding is canonical: whatever a decoder accepts is encoded to the same bytes again. No decoder
//     allocates more than a small multiple of its input.
//  3. [Hash], [Tag] and [PartitionOf] decide where stored keys lie, so their results never change.
//  4. Clients see the names of codes, never their numbers. A client handles a name that it does not know by the
//     status, the outcome and the retry advice that come with it.
//
// # The design that lost
//
// Each layer could have types of its own, with a conversion between each two. That keeps a layer free to change, but
// every new field must then be copied several times, and a copy that is forgotten drops the field silently on one
// port. Only the reply still has two forms, because they differ in substance: a shard answers with tombstones,
// expired values and store ids, none of which a client may see.
package protocol
