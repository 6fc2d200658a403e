// Package bulk moves a large, sorted set of rows from one store to another. It is a pair of pure state machines, which
// know neither the rows nor how they are read, encoded or stored.
//
// # Steps
//
//	Sender                                    Receiver
//	│ open ─────────────────────────────────▶ │ admits the stream, or refuses it
//	│ ◀──────────── ack: my durable position  │
//	│ data 1, 2, 3 ─────────────────────────▶ │ puts them in order, checks the running hash
//	│ ◀──────────── ack: 3 received, 1 stored │ stores each batch together with its position
//	│ data 4 ───────────────────────────────▶ │
//	│ probe, at intervals ──────────────────▶ │ answers at once, however far behind its disk is
//
// A window of batches is in flight, so the round trip does not bound the rate. Batches that are not received in time are
// sent again. A stream lives in memory only: after any failure a new one begins, at the position that the receiver has
// stored. It may come from another sender.
//
// # Invariants
//
//  1. The receiver hands out each batch once, in order, and each begins where the one before it has ended.
//  2. The window moves only when a batch is durable, so a slow receiver slows the sender, and memory is bounded at both.
//  3. Only silence ends a stream. One that waits for a pacer or a disk goes on probing and answering.
//
// # The design that lost
//
// The receiver could ask for one slice at a time, with a deadline for each. That needs no window, but moves one slice per
// round trip, and takes a peer that yields to its clients for one that has failed.
package bulk
