// Package antientropy brings replicas back in sync. Its types are pure state machines that take
// events and return what to load, send and merge, and when to wake. They use no network, disk or clock.
//
//	writes ──Add──▶ Tree (one per partition and n, 4,096 leaves, kept in memory)
//	                 │
//	                 ▼
//	Schedule ─pair─▶ Exchange ◀──Message──▶ Serving     one pair of replicas, E12
//	   ▲                │ Apply: rows to merge, through Strip (E6)
//	   │ Debt           ▼
//	HintIndex ─mark─▶ Result ──complete──▶ Round        PROTOCOLS 2.1
//	  (E3)                                   │ cuts, passes, Commit through Raft
//	                                         ▼
//	                                  Purgeable, Expire (E5, E8)
//
//	Pacer: limits the bytes that all of these read and ship
//
// An exchange between the replicas A (leads) and B, of one partition:
//
//	A                                        B
//	│ open: root ──────────────────────────▶ │ epoch, generation, tree known?
//	│ ◀──────────── root, 16 children         │ equal: done, nothing was read
//	│ digests of the nodes that differ ─────▶ │ level by level down to the leaves
//	│ compare: my rows of those leaves ─────▶ │ loads its rows of them
//	│ ◀──── the keys that differ              │
//	·   wait for the second look, so that writes in flight can land
//	│ look: the clocks of those keys ───────▶ │ still different? who lacks what?
//	│ ◀──── objects that A lacks, and wants   │
//	│ push: objects that B lacks ───────────▶ │ merges, syncs, then answers
//
// A leaf that is empty on one side skips compare and look, and is shipped whole after the wait.
// Only one request, of at most one slice, is in flight at a time. An end that waits for its pacer
// or its disk says so, and only silence ends an exchange.
//
// Each shard has one Schedule, one HintIndex and one Pacer, and a Tree for each (partition, n)
// of which it is a full owner. It drives them as follows:
//
//   - It passes every staged record to Backlog.Add, and every ring, liveness view and mark to the
//     Schedule. At startup it adds the leaves that it has saved.
//   - It takes a pair from Schedule.Next, calls Start, and executes each Do, asking the Pacer
//     before it loads or merges. The result goes to Schedule.End.
//   - It checks a peer's open with Schedule.Admit and its other requests with Serves, then passes
//     them to Serve. MsgEnd goes to Served.
//   - For each hint it calls Admit, then Kept or Missed. Sweep says which hints to drop. The target
//     of a mark calls Want for each other owner; once all are Met, the mark's holder calls Clear.
//   - The lead of a Round answers its requests like any other store, and calls Want for its
//     exchanges. After the commit each owner raises its purge clock, calls Expire on each key, and
//     drops those that are Purgeable.
//
// # Invariants
//
//  1. Repair only joins objects. No exchange removes anything, so a wrong tree or a lost message costs time and not data.
//  2. Two replicas compare trees only under the same epoch and generation.
//  3. A tombstone is dropped only below a purge clock that Raft has committed, after a round has shown that every owner
//     has it.
//
// # The design that lost
//
// Tombstones could expire after a grace period, as Cassandra's do. A replica that is away for longer then brings deleted
// values back. A purge round needs no such bet on time: while an owner is away, tombstones stay.
package antientropy
