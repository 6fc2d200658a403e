package node

import "github.com/quoratedb/quorate/node/guard"

// guardPorts puts a guard in front of the client ports, unless the node runs without --trust.
func (n *Node) guardPorts(p *ports) {
	if n.trust == nil {
		return
	}
	p.guard = guard.New(guard.Config{Trust: n.trust, Ring: n.membership.Ring, Refresh: n.membership.Refresh, Log: n.log,
		Required: func() bool { return !n.acceptsPlain() }})
	p.api = p.guard.Listen(p.api)
}
