// Package membership is a node's control plane. It forms or joins a cluster, registers each start of the store and
// keeps the ring state current. It never touches keys or values. It reads liveness from gossip, changes the ring only
// through Raft, and passes each new ring to Config.OnRing.
//
// # The steps of a start
//
// The peer transport and gossip call back into a [Lifecycle], so a node calls New, peer.New, Open, gossip.Start and
// Start, in that order. Control calls that arrive before Start are refused. Then:
//
//  1. copyCheck makes sure that no other process runs this store. Until then it has no peers and no vote.
//  2. founder finds a cluster for a store that has none, or forms one.
//  3. registrar records this start in the ring. A new store with the name of a dead one replaces it.
//  4. Meanwhile confirmer asks the other stores to accept this start. Their admission compares it with the starts
//     that they have seen.
//
// The start is confirmed by step 3 or by a majority in step 4, whichever comes first. Only then does the store answer
// as an owner. A store that is damaged or rolled back takes none of these steps: retirement has it replaced.
//
// # While the node runs
//
//	ringCopy     holds the ring, and adopts newer ones
//	fetcher      fetches a newer ring from whoever has one
//	pusher       sends new rings to the other nodes
//	proposer     takes ring commands to the Raft leader
//	reporter     takes the shards' reports on strong partitions there
//	votingGroup  runs Raft, and knows or asks who leads and who votes
//	refounder    founds a new Raft group when an operator says that the old one is lost
//
// Package leader does the work of the Raft leader. All parts share start, which says who this process is, and links,
// which makes calls. Each part has its own state and lock, and uses only parts that wiring.go builds before it.
//
// # Invariants
//
//   - A ring is durable before it is published, and rings are published in version order.
//   - A ring that shows a later start of this store is not even saved: the saved ring tells an operator how old a
//     restored directory is.
//   - A command that may have reached the leader is never sent again. Its outcome is reported as unknown.
//   - No lock is held during a call to another node.
//
// # The design that lost
//
// Letting Raft alone confirm a start would be simpler. But then a node that restarts while the group has no majority
// could not serve, although reads and writes need no Raft. Acceptance by a majority of the other stores exposes a
// rolled-back store without a commit.
package membership
