// Package reclaim deletes the rows of deleted buckets, one partition at a time (D10).
//
// # Steps
//
//  1. A partition is flagged when the ring deletes a bucket, when it has a tally of such a bucket or a row is staged,
//     and a minute after a start (reclaim.go).
//  2. Each store by itself deletes the records, leaf rows and hints of eventual buckets (eventual.go).
//  3. The primary deletes the values of strong buckets, through the log (strong.go).
//
// # Invariants
//
//  1. A row is deleted only if the ring proves that its bucket was. A bucket that the ring does not know yet keeps its
//     rows.
//  2. The flag is cleared when a walk begins, so a row that arrives behind the walk causes another.
//
// # The design that lost
//
// The ring could list the deleted buckets until every store has reported them gone. That list would grow for as long
// as one store is away. Instead no progress is saved: the rows and tallies say what is left to do.
package reclaim
