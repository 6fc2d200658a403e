package admin

import (
	"testing"

	"github.com/quoratedb/quorate/protocol"
)

func TestRequiringTrustNamesTheNodesItWouldCutOff(t *testing.T) {
	c, a := newCluster(t)
	requireTrust := func(changeN2 func(*protocol.NodeStatus)) error {
		c.report(func(node *protocol.NodeStatus) {
			node.Version = "1"
			node.Trust = &protocol.NodeTrust{Issuer: "ca", Authorities: []string{"ca"}, GossipKeys: []string{"key"}}
		})
		changeN2(&c.survey.Nodes[1])
		return a.Trust.Set(t.Context(), 0, &protocol.TrustSetting{Mode: protocol.TrustRequire})
	}
	for want, change := range map[string]func(*protocol.NodeStatus){
		"n2 does not answer":                    func(n2 *protocol.NodeStatus) { n2.Version, n2.Trust = "", nil },
		"n2 still speaks plain":                 func(n2 *protocol.NodeStatus) { n2.Trust = nil },
		"n2 still has a plain connection to n3": func(n2 *protocol.NodeStatus) { n2.Trust.PlainPeers = []string{"n3"} },
		"n1 does not trust the authority of n2": func(n2 *protocol.NodeStatus) { n2.Trust.Issuer = "next" },
		"n1 lacks the gossip key of n2":         func(n2 *protocol.NodeStatus) { n2.Trust.GossipKeys = []string{"next", "key"} },
	} {
		wantError(t, requireTrust(change), protocol.Conflict, want)
		if c.ring.TrustRequired {
			t.Fatalf("the ring requires trust although %s", want)
		}
	}
	err := requireTrust(func(n2 *protocol.NodeStatus) { n2.Trust.GossipKeys = []string{"key", "next"} })
	if err != nil || !c.ring.TrustRequired {
		t.Errorf("a gossip key that seals nothing yet is no obstacle; got error %v", err)
	}
}
