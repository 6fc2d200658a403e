//go:build !race

package ringraft

import (
	"slices"
	"testing"
)

// hashicorp/raft reads a follower's id without its lock while the leader changes that follower's address.
// The id stays the same, but the race detector reports it (findings/raft-address-change-races.sh).
func TestVoterAtANewAddress(t *testing.T) {
	g := newGroup(t, 3, nil)
	g.bootstrap()
	g.reconcile(1, 2, 3)
	g.propose(bucket("a"))
	moved := g.nodes[slices.IndexFunc(g.nodes, func(n *node) bool { return n != g.leader() })]
	moved.stop()
	moved.addr = "127.0.0.1:0"
	moved.open()
	g.reconcile(1, 2, 3)
	s := g.propose(bucket("b"))
	eventually(t, "it follows at its new address", func() bool { return moved.State().Version >= s.Version })
}
