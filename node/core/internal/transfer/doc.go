// Package transfer copies the eventual records of a partition to a store that is to own them: a new node, a replaced
// disk, the destination of a move, or a further owner of one bucket (E19). internal/bulk is the protocol.
//
// # Steps
//
//  1. The source's fill asks for the copy. It waits for one of the shard's few slots, and for one at the receiver.
//  2. The receiver names the position up to which it has been sent records before, by whichever source.
//  3. The source reads the records from there in key order, and sends them in batches (send.go).
//  4. The receiver merges each batch, and saves its position in the same synced write (receive.go).
//  5. The fill goes on with its exchanges. They find what has changed behind the copy, and their equal trees are its proof.
//
// # Invariants
//
//  1. A copy proves nothing. A wrong position, a skipped record or a lost batch costs time in step 5, and never data.
//  2. Records are joined with what the receiver holds, so clients' writes that overtake the copy stay.
//  3. A batch skips the purge guard, so it is merged only in the stage in which a full owner has read it (E6b, E7). No
//     purge round commits in such a stage. A new stage ends the stream, and the next goes on from the position.
//
// # The design that lost
//
// An exchange alone also fills an empty replica. But it goes by the hash of the keys, so every record costs the source a
// random read and the receiver a lookup and a random write, and it waits a round trip for every 128 of them.
package transfer
