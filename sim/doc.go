// Package sim is a deterministic simulator. It runs a cluster of production shards, with the production
// codec, on one goroutine. The network, disks, clocks, gossip and the Raft group are models. One seed
// decides everything, so every run can be replayed exactly.
//
// A run has two phases. In the first, clients read and write while a nemesis injects faults. The simulator
// sees every dot being minted, and checks every step against this ground truth. In the second phase all
// faults are healed and the cluster must settle within a bounded virtual time: every request answered,
// every hint delivered, all replicas equal, no acked write lost and no overwritten value resurrected.
//
// See docs/SIMULATION.md and docs/DEBUGGING.md.
package sim
