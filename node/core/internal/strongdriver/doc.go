// Package strongdriver runs a shard's replicas of strong partitions, and brings requests to them (PROTOCOLS.md, 3).
// The protocol is in quorum/strong; this package is its disk, its network and its clients.
//
// # A request
//
//  1. It goes to a store that can serve it: the primary, or for some reads any member (op.go). If that is another
//     store, it is forwarded once (forward.go). If there is none, it waits for a new configuration.
//  2. The local replica gets it between Begin and Finish of a step (driver.go).
//  3. The replica's writes go into the step's batch (store.go). Its messages leave when the batch that they name is
//     durable, combined by recipient (message.go, beats.go).
//  4. Its reply becomes the client's (answer.go).
//
// Stores that catch up are served through catchup.go; watchers and backups read past entries through history.go.
//
// Applied values reach the disk up to two seconds later, because a start replays the log (deferred.go).
//
// # Invariants
//
//  1. A step visits only the replicas that have input or a timer that is due.
//  2. A write is sent a second time only if it has a request id, by which the log recognizes it.
//  3. A write is reported as not applied only if no copy of it can have been, or the log has refused all copies.
//  4. Deferred values are staged before any write that refers to them, and before any load of values (S12).
//  5. A store that is not confirmed opens no replica: it may have been rolled back, and forgotten a promise (D6).
//
// # The design that lost
//
// Each partition could have timers and heartbeats of its own. With 1,024 partitions on 40 nodes those alone kept the
// processors busy, and late heartbeats caused failovers. So wake-ups share one heap (wake.go), and the heartbeats of
// idle partitions one message for each pair of stores.
package strongdriver
