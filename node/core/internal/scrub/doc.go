// Package scrub reads everything that a shard holds, in both modes, once per Config.ScrubEvery, to find the damage that
// no request runs into (D5). It reads in the order of the files, and looks rows up only where sums differ.
//
// # Steps
//
// The partitions take turns (scrub.go). A turn goes through these steps (turn.go, eventual.go):
//
//  1. Check the partition's share of the store's value log, front to back. Step 3 or 5 reads the values near any damage.
//  2. Add up the leaf rows. Where the tallies or trees differ from that sum, correct them.
//  3. Add up the records, and check their checksums. Correct the totals of each bucket whose digest is right.
//  4. Only in the leaves where records and tallies differ, look up each record's leaf row, and each leaf row's record.
//  5. Have the strong replica add up its values (quorum/strong/scrub.go).
//
// A damaged record goes into the kernel's quarantine, from where converge repairs it.
//
// # Invariants
//
//  1. Nothing is held between two slices. Writes go on, and the sums follow them (recount.go).
//  2. A sum that differs damages no record. Only a checksum does, or a record and a leaf row from one snapshot.
//  3. The end of a turn is durable. After a restart the partition that has waited the longest is next, so a restart
//     repeats at most one turn.
//
// # The design that lost
//
// Looking up the leaf row of every record, and the record of every leaf row, needs no sums. But it takes two random reads
// for each key, 14,000 a second on a full node. One snapshot of the partition would spare the sums from following writes,
// but goleveldb removes no file for as long as it is open.
package scrub
