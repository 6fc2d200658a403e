// Package strong implements strong buckets (PROTOCOLS.md, 3) as pure state machines: a Replica
// per store and partition, and a QuorumRead per read that bypasses the primary. They take events
// and return what to store, send, answer and report. They use no network, disk or clock.
//
// The protocol is Raft without elections: an epoch is a term and a promise is a vote. Package
// failover chooses each epoch's primary and records it in the ring state. The primary evaluates
// conditions and increments and logs their effects; followers only apply them.
//
// The life of an epoch e, with the replicas A (primary), B and C:
//
//	ring: T1 ──▶ Configure(e, primary A)
//	A  promise e, sync ─┐
//	   Seal ───────────▶│ B, C: e < promised? NAK : promise e, sync
//	   ◀── SealAck: full?, last (epoch, index)         sealing
//	A  majority of full attestations in EVERY set, its own among them
//	   best log elsewhere ── Pull ──▶ ◀── entries      pulling, sync, seal itself again
//	   append the barrier                              leading
//	   Append ──▶ ◀── AppendAck (after the sync)
//	   barrier committed ── Activate ──▶ ring          active: reads are answered
//	   │
//	   Submit ─ condition against the newest value, in flight or not ─▶ entry
//	   own sync ∥ Append; a majority of every set has synced it ─▶ commit ─▶ apply ─▶ Reply
//	   Read ─ joins the next round ─▶ Confirm ─▶ majority of every set ─▶ Reply
//	   │
//	   NAK, or a newer configuration: step down; for pending writes see deposed.go
//
// How a shard drives a Replica:
//
//	Begin(now, seq)                  seq: the batch that this step writes to
//	Receive, Submit, Read, ...       any number of inputs
//	Out = Finish()                   outputs
//
// Writes go through Storage.Stage into the step's batch and are visible to later reads. A Send
// waits until batch Gate is durable, which the shard announces with Synced. Replies and Loads do
// not wait, because a reply reveals only what a majority has synced.
//
//	log      base ─ cut off ┤ applied ├ committed ├ staged
//	                        │         │           └ newest, ids: what conditions, retries
//	                        │         │             and quorum reads look at
//	                        │         └ Hard.Commit
//	                        └ Hard.Applied: values of Hard.Generation
//
// A store that is too far behind for the log catches up from the history on disk (catchup.go), and
// beyond that from a snapshot (snapshot.go, install.go). Both are paced (pace.go). A restarted primary
// never resumes its epoch; it asks for a new one (AskOut). For leases, see lease.go,
// and for values that expire, expiry.go.
//
// # Invariants
//
//  1. An epoch has at most one primary, and a store that has promised an epoch accepts nothing from older ones.
//  2. A new primary holds every committed entry before it appends: it has sealed a majority of every set, and pulled
//     the best log among them.
//  3. An entry is committed once a majority of every set has synced it, and it never changes afterwards.
//  4. A reply reveals only committed entries.
//
// # The design that lost
//
// A Raft group for each partition would hold hundreds of elections when one node dies, and could choose primaries and
// members that the ring knows nothing of. Here the ring's one group decides both, and a partition only replicates.
package strong
