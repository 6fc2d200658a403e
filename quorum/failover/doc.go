// Package failover chooses the primary and the members of each strong partition. The Raft leader
// runs a [Controller], passes it the stores' reports, and commits the changes that it returns.
//
// # When a primary dies
//
//  1. After 2 s without a message from it (strong.Options.Silence), each follower sends the Raft
//     leader a [strong.Report] of kind Silent, with the position of its log.
//  2. Once a majority of every set has reported (silence.go), the controller chooses a live member,
//     normally the one with the most advanced log (primary.go).
//  3. Raft commits the choice as a new epoch (T1), and the new ring state reaches the nodes.
//  4. The new primary seals a majority of every set. Those stores wait out any lease, and from then
//     on refuse the old primary. It pulls the entries that it lacks and commits a barrier
//     (quorum/strong/lead.go). Every acknowledged write is now in its log.
//  5. It serves requests and reports Activate, and the controller marks the epoch active.
//
// Without a Raft majority, or a majority of the partition's members, the failover waits.
//
// # Other changes
//
//	the primary asks for a successor, or its disk stalls   T1
//	the primary's store is suspect or retired              T1
//	an epoch stays inactive although majorities are alive  T1
//	an operator moves the primary                          T1
//	a store leads more than its share                      T1 (spread.go)
//	the primary lies outside the home zone                 T1 (spread.go)
//	a store leads several hot partitions                   T1 (hot.go)
//	the members differ from the replica list               learners, T2, then T3 or T4 (sets.go)
//
// A member that is far behind says so (strong.Lagging). It is made the primary only if no other member can be, and
// no set is formed whose majority would need it.
//
// # Safety
//
// The controller affects only liveness: any primary must seal before it leads (S6). It keeps no
// durable state, because stores repeat their reports to a new leader. Two controllers at once do
// no harm, because every change is a compare-and-swap on the epoch (S1).
//
// # The design that lost
//
// The controller could act on gossip's verdict that a node is dead. But gossip says whether some node reaches the
// primary, not whether its followers do, and only they can tell that the partition has stopped.
package failover
