package node

import (
	"github.com/quoratedb/quorate/node/admin"
	"github.com/quoratedb/quorate/node/gate"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/store"
)

// adminBackend is all that package admin needs of a node, whether its store serves or is suspect.
type adminBackend interface {
	admin.RingKeeper
	admin.Peers
	admin.LocalHealth
}

// newAdmin connects package admin to the node.
func (n *Node) newAdmin(id store.Identity, b adminBackend) *admin.Admin {
	return admin.New(admin.Config{
		Self:            render.Self{SID: id.SID, Node: n.cfg.Name, Cluster: id.Cluster},
		Ring:            b,
		Peers:           b,
		Health:          b,
		ManualRebalance: n.cfg.Rebalance == "manual",
		LatencyBoundsUS: gate.LatencyBounds(),
		RoundTrip:       n.roundTrip,
		Log:             n.log,
	})
}
