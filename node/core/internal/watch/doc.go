// Package watch follows the changes of a bucket for the clients of this node (PROTOCOLS.md, 8).
//
// # Steps
//
//  1. The port pulls changes with one OpWatch after another. The first pull begins the watch (watch.go).
//  2. The watch polls one store for each partition, its source, first for a position and then for the changes after
//     it (poll.go). A poll waits at the source until there is a change.
//  3. Answers gather until the next pull. The watch polls only while it has room for them.
//  4. If a source no longer knows the changes after a position, the whole watch begins anew and says so.
//
// # Invariants
//
//  1. A partition has one poll at a time, which keeps the changes of a key in order (N1).
//  2. No change is reported until every partition has a position.
//  3. The bytes that a watch has asked for, and those that it holds, are bounded (N6).
//  4. A watch keeps nothing that its positions do not imply. It can be dropped at any time, and any node can
//     continue it.
//
// # The design that lost
//
// Sources could push their changes. Each would then have to remember every watcher, and buffer for the slowest. A poll
// carries the position and the room for the answer, so a source remembers nothing beyond that one poll.
package watch
