// Package membership is a node's control plane. It forms or joins a cluster, registers each start of
// the store, keeps the ring state current, and drives ring changes while the node is the Raft leader.
// It never touches keys or values. It reads liveness from gossip, changes the ring only through Raft,
// and passes each new ring to Config.OnRing once it is durable.
//
// The peer transport and gossip call back into a Lifecycle, so the start-up order is New, peer.New,
// Open, gossip.Start, Start. Control calls that arrive before Start are refused. Start runs these
// loops, and Stop waits for them:
//
//	run          joins and registers (copies.go, bootstrap.go, register.go, replace.go)
//	confirmLoop  has peers confirm this start without Raft, D6 (register.go, quarantine.go)
//	followLoop   fetches newer rings (ring.go)
//	pushLoop     sends new rings to other nodes (push.go, changes.go)
//	reportLoop   sends the shards' reports to the Raft leader (reports.go)
//	leadLoop     does the Raft leader's work (lead.go, balance.go, silence.go, failover.go)
//	suspectLoop  replaces run, confirmLoop and reportLoop if the store must not serve (suspect.go)
//
// Ring commands enter in propose.go. One that any node may propose must be listed in remoteKinds.
package membership
