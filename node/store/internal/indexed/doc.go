// Package indexed is goleveldb with lookups whose cost hardly depends on its size. Every table gets a hash index from
// key to block, and a lookup reads that one block itself. Writes, scans and compactions remain goleveldb's.
//
// # The way of a lookup
//
//  1. If the key was written since the last flush, goleveldb is asked, and finds it in its memtable.
//  2. Otherwise the tables that span the key are tried, newest first: a few of level 0, and one of each other level.
//  3. A table's index says that the key is absent, or names its block. That costs a miss of the processor's cache if
//     the index is in memory, and a read of 512 bytes if not.
//  4. The first block that holds the key decides. The few blocks that were just read twice are kept in memory, and
//     so are those that the caller finds worth it, in the room that the indexes leave.
//
// # Invariants
//
//  1. An index follows its table in the same file, behind the size that the manifest records. It is synced and removed
//     with the table, goleveldb never sees it, and a start neither reads nor builds any.
//  2. A key is noted as unflushed before it is written, and forgotten after its table is listed. A lookup looks in
//     the same order, so it cannot miss a row that is on its way from the memtable to a table.
//  3. A table is retired before goleveldb may remove its file or use its number again. What was read from a file
//     counts only if the table was not retired afterwards.
//  4. Every page of an index has a checksum. In any doubt goleveldb is asked, so a damaged or missing index costs
//     only speed, and damage to a table is reported in goleveldb's words.
//
// # Why not Bloom filters, or one table of all keys
//
// goleveldb searches a table's list of blocks before it asks the table's filter, and must hold both for every open
// table. One hash table of all keys takes four times the memory, and has to be rebuilt or logged.
// docs/design/2026-12-26-lookups.md has the whole argument.
package indexed
