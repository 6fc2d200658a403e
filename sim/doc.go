// Package sim is a deterministic simulator. It runs a cluster of production shards, with the production
// codec, on one goroutine. The network, disks, clocks, gossip and the Raft group are models. One seed
// decides everything, so every run can be replayed exactly.
//
// A run has two phases. In the first, clients read and write while a nemesis injects faults. The simulator
// sees every dot being minted, and checks every step against this ground truth. In the second phase all
// faults are healed and the cluster must settle within a bounded virtual time: every request answered,
// every hint delivered, all replicas equal, no acked write lost and no overwritten value resurrected.
//
// The invariant: a run depends on nothing but its seed and its options. Two runs with equal trace hashes did the same.
//
// The design that lost checks only real processes, as package live does. That sees a fault only once a client does,
// cannot replay it, and needs minutes for what a seed does in seconds.
//
// See docs/SIMULATION.md and docs/DEBUGGING.md.
package sim
