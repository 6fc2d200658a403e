package node

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/quoratedb/quorate/node/httpapi"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/store"
)

// serveHTTP starts the HTTP port, of a node whose store serves or of a suspect one.
func (n *Node) serveHTTP(p *ports, id store.Identity, behind adminBackend, metrics *prometheus.Registry) {
	server := httpapi.New(n.clients, httpapi.Options{
		Self:         render.Self{SID: id.SID, Node: n.cfg.Name, Cluster: id.Cluster},
		Admin:        n.newAdmin(id, behind),
		Gatherer:     metrics,
		MaxConns:     n.maxConns.http,
		MaxWatches:   n.cfg.MaxWatches,
		AllowedHosts: p.allowedHosts(n.cfg),
		Profile:      n.cfg.Profile,
		Loop:         n.loop,
		RoundTrip:    n.roundTrip,
		Registerer:   metrics,
		Log:          n.log,
	})
	server.Serve(p.api)
}
