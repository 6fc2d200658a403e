// Package node puts a node together. It decides nothing about keys or about the ring: it connects the packages that do,
// and runs the shards.
//
//	node.go, start.go   the parts of a node, and the order in which they start and stop
//	cluster.go          how membership, the peer port and gossip are connected to the rest
//	gate.go             the gate; http.go, frames.go and redis.go put the client ports in front of it
//	backend.go          what those ports call; local.go is what status and metrics read
//	router.go           the way of requests and messages to their shards, and of replies back
//	shard.go            steps one core; commit.go syncs the batches of all shards together; package loop runs both
//	prefetch.go         keeps a shard from waiting for the disk
//	health.go           readiness; quorum.go, clock.go and space.go keep what it and the shards need to know
//	suspect.go          the reduced node that runs while a store must not serve
//
// # Steps of a start
//
//  1. Open the trust directory, the listeners and the store. A store that must not serve starts the reduced node instead.
//  2. Build the shards, membership and the gate, and open the peer port.
//  3. Run the shards, and join the cluster.
//  4. Begin the background work, and serve the client ports.
//
// # Invariants
//
//   - A part starts after those that it calls, and stops before them. The client ports open last and close first.
//   - The shards get a ring, and so begin to serve, only once the cluster time has settled.
//   - Every goroutine belongs to a part, and Stop waits for all of them.
package node
