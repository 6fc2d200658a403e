// Package tally keeps the step.Tally of every bucket in every partition durable, so that a start need not read the rows
// to know their hash trees and totals (D5).
//
// # Steps
//
//  1. Each commit adds one row to the journal, with all that its batches add to tallies: about 16 bytes for each write.
//     The same changes wait in memory, by tally.
//  2. When the journal has grown as large as the tallies, a round begins. Commits carry it on, in proportion to their
//     size: they fold each tally's waiting changes into its row, which then names the last journal row that it includes.
//  3. Then they delete the journal rows from before the round.
//  4. Open reads the tallies, and the changes in the journal that each of them lacks.
//
// # Invariants
//
//  1. Every row is written in the atomic, synced batch of a commit. So after any crash a tally's row and its later changes
//     in the journal add up to exactly the records that are there.
//  2. A journal row is deleted only when every tally includes it.
//  3. The row of an empty tally is deleted only after the journal rows that it includes. They would otherwise count again.
//
// # The design that lost
//
// A row for each leaf would need no journal, but each write would put one more row into the log, the write buffer and
// every compaction. Saving the trees only at a clean stop would not survive a crash, and saving them now and then with
// a mark on the leaves that have changed since would not help: a busy node changes all of them within a minute.
package tally
