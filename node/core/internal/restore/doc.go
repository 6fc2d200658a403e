// Package restore takes a batch of a backup's records to the stores that write them, in both modes (R3).
//
//  1. The shard that has the client's call divides the batch by partition, and sends each share to one store: the
//     primary, or the first full owner that can be reached (batch.go).
//  2. That store waits for the pacer, and has its mode's Writer write as many of the first rows as the pace allows
//     (restore.go).
//  3. The call is answered with the number of rows at its start that are restored. The caller goes on from there.
//
// Invariants:
//
//  1. A call that succeeds has restored at least one row, so a slow restore is never timed out.
//  2. Nothing is kept between calls, and each may be repeated.
//  3. A store writes only while its ring shows the restore as unfinished. A delayed message therefore cannot bring
//     back a key that was deleted and purged afterwards.
//
// A stream to each replica, as in a fill, would not do: restored records are new writes, which one store must mint or
// order, and the parts of a backup need not be this cluster's partitions.
package restore
