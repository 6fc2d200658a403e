// Package hashring defines which stores own which keys. It contains the ring state that the Raft group commits
// (PROTOCOLS.md section 1), the function that applies commands to it, and the preference lists that route requests.
// Package planner decides which commands should move data.
//
// A change of the ring takes these steps:
//
//  1. A node proposes a [Command]. One that depends on a partition names the epoch that it has seen.
//  2. Every voter of the Raft group calls [State.Apply], which returns the next state or a [Refusal].
//  3. The state reaches the other nodes, whole or as the difference from one that they have ([Ring.Change]).
//  4. Each node indexes it as a [Ring], which tells requests the owners, fallbacks and quorums of a partition.
//
// # Invariants
//
//   - The package is pure, and Apply is deterministic: all nodes compute the same state from the same commands.
//   - A published State is immutable. Apply copies what it changes and shares the rest.
//   - A refused command changes nothing.
//   - Every state that Apply returns passes [State.Check].
//
// # The design that lost
//
// Dynamo spreads its ring by gossip and merges diverging copies. That needs no leader, but two nodes can then give
// the same place to different stores, and no move or purge could rely on knowing all owners of a partition. Here the
// ring has one history, and only changing it needs a majority: reads and writes use the local copy.
package hashring
