// Package status finds out how the nodes of a cluster are doing. It supplies the facts from which the
// administration builds its answers, and decides nothing.
//
// Every question takes the same steps:
//
//  1. The [Collector] of the node that was asked calls the other nodes concurrently, on the peer port.
//  2. The Collector of each node answers from its own shards, through [Local].
//  3. The first one returns a row for every store in service. A node that has not answered in time gets a row
//     that says so: an answer is never held up by the very fault that the operator is looking for.
//
// Gossip alone could say which nodes are up, without any call. But it shows only that a process is running,
// and a node that is refused or blocked on the peer port serves nothing, whatever gossip says. So nodes are
// probed on the port that carries the data.
//
// A node whose store must not serve has no shards and asks nobody. [Unfit] answers for it.
package status
