package node

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/quoratedb/quorate/internal/intake"
	"github.com/quoratedb/quorate/node/gate"
)

// openGate builds the gate that all client ports share.
func (n *Node) openGate(behind gate.Backend, metrics prometheus.Registerer) {
	n.clients = gate.New(gate.Config{
		Backend:     behind,
		Trust:       n.trust,
		Required:    func() bool { return !n.acceptsPlain() },
		MaxValue:    n.cfg.MaxValueBytes,
		MaxInFlight: n.cfg.MaxInFlight,
		Memory:      intake.New(n.budget.Clients, nil),
		Metrics:     metrics,
		Log:         n.log,
	})
}
