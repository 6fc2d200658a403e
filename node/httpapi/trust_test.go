package httpapi

import (
	"strings"
	"testing"

	"github.com/quoratedb/quorate/hashring"
)

func TestRequiringTrustNamesTheNodesItWouldCutOff(t *testing.T) {
	r := newRig(t)
	s := *testState(t)
	const path, body = "/v1/cluster/trust", `{"mode":"require"}`
	report := func(change func(*NodeStatus)) {
		r.b.ring = hashring.NewRing(new(s))
		r.b.status.Nodes = NodesFromRing(r.b.ring, func(hashring.SID) Liveness { return Liveness{Alive: true} })
		for i := range r.b.status.Nodes {
			n := &r.b.status.Nodes[i]
			n.Version, n.Trust = "1", &NodeTrust{Issuer: "ca", Authorities: []string{"ca"}, GossipKeys: []string{"key"}}
			if n.Name == "n2" {
				change(n)
			}
		}
	}
	report(func(*NodeStatus) {})
	r.want(422, "not_supported", "POST", path, body)
	s.Feature = hashring.FeatureTrust
	for want, change := range map[string]func(*NodeStatus){
		"n2 does not answer":                    func(n *NodeStatus) { n.Version, n.Trust = "", nil },
		"n2 still speaks plain":                 func(n *NodeStatus) { n.Trust = nil },
		"n2 still has a plain connection to n3": func(n *NodeStatus) { n.Trust.PlainPeers = []string{"n3"} },
		"n1 does not trust the authority of n2": func(n *NodeStatus) { n.Trust.Issuer = "next" },
		"n1 lacks the gossip key of n2":         func(n *NodeStatus) { n.Trust.GossipKeys = []string{"next", "key"} },
	} {
		report(change)
		if a := r.want(409, "conflict", "POST", path, body); !strings.Contains(a.problem(t).Detail, want) || r.b.ring.TrustRequired {
			t.Errorf("want %q: %s", want, a.body)
		}
	}
	report(func(n *NodeStatus) { n.Trust.GossipKeys = []string{"key", "next"} })
	r.want(400, "invalid_argument", "POST", path, `{"mode":"accept"}`)
	for range 2 {
		if r.want(200, "", "POST", path, body); !r.b.ring.TrustRequired {
			t.Error("the ring does not require trust")
		}
	}
}
