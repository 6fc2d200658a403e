// Package eventual serves the requests to eventual buckets, both as their coordinator and as a replica
// (PROTOCOLS.md, 2).
//
// # A write
//
//  1. The key is planned: its owners and quorums, all from one ring (plan.go).
//  2. A store that is no full owner forwards the write to one (forward.go). If none takes it and the quorum is sloppy,
//     the store coordinates it as a fallback.
//  3. The coordinator mints a dot, stages the object, and sends it to the other owners while its own disk syncs
//     (put.go). An owner that is late or gone is replaced by a fallback, which keeps a hint.
//  4. The client is answered when W stores have synced it. The op goes on until every owner has the write, a hint or
//     a mark.
//
// # A read
//
//  1. The coordinator asks R owners, itself first, and one more if a reply is slow (get.go, hedge.go).
//  2. It joins their objects, and sends the result to those that were behind.
//  3. A strict read answers only when a write quorum has that result, so that no later read returns less (E11).
//
// Source answers the polls of watches with such reads (changes.go), and scan.go reads the slices of backups.
//
// # Invariants
//
//  1. A store mints a dot only if it holds all that the dot's actor has minted for the key (E1).
//  2. No ack or reply reveals an object that is not durable at the store that sends it.
//  3. A write is reported as not applied only if no copy of it was minted, and none can still be (late.go).
//  4. A quorum is counted within one stage of the partition. When that ends, the request is planned again (replan.go).
//  5. A retry of a write mints nothing new where its earlier attempt is known (retry.go, increment_claim.go).
//
// # The design that lost
//
// The client's node could mint every write itself, and save the forward. But a dot must follow all of its actor's
// earlier dots for the key, which only a store that holds the key can ensure. Every node would also become an actor of
// every key, and contexts would grow with the cluster instead of with the number of owners.
package eventual
