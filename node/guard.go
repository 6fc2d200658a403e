package node

import (
	"net"

	"github.com/quoratedb/quorate/node/guard"
)

// guardPorts puts a guard in front of the client ports, unless the node runs without --trust.
func (n *Node) guardPorts(p *ports) {
	if n.trust == nil {
		return
	}
	p.guard = guard.New(guard.Config{Trust: n.trust, Ring: n.membership.Ring, Refresh: n.membership.Refresh, Log: n.log,
		Required: func() bool { return !n.acceptsPlain() }})
	for _, l := range []*net.Listener{&p.api, &p.frames, &p.redis} {
		if *l != nil {
			*l = p.guard.Listen(*l)
		}
	}
}
