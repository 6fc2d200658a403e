// Package sharing lets the reads of a hot key share rounds, in both modes (H1). A round is one ordinary read, made on
// behalf of several readers.
//
// # Steps
//
//  1. A read of a hot key joins the round that is gathering for its kind of read, or opens one (rounds.go).
//  2. The round begins when the one before it has ended, or after GatherFor. In a strong bucket it may ask a replica
//     in place of the primary (replicas.go).
//  3. Each reader gets the reply. One whose session the reply does not meet reads again, alone.
//  4. If the bucket allows it, the reply also answers later reads for a while (cache.go).
//
// # Invariants
//
//  1. A round begins after the last of its readers has arrived. Each could have made that very read itself, so no
//     consistency level promises less.
//  2. Each reader keeps its own deadline.
//  3. A cached reply is dropped by every write of its key that passes this shard, and by every new ring.
//
// # The design that lost
//
// A reader could join the read that is already running. But that may have missed a write which was acknowledged before
// the reader arrived.
package sharing
