package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/trust"
	"github.com/quoratedb/quorate/node/admin"
	"github.com/quoratedb/quorate/node/membership"
	"github.com/quoratedb/quorate/node/metrics"
	"github.com/quoratedb/quorate/protocol"
)

// trustEvery is how often the trust directory is read again.
const trustEvery = 30 * time.Second

// openTrust opens the node's trust directory, if it has one.
func (n *Node) openTrust() (err error) {
	if n.cfg.Trust == "" {
		return nil
	}
	n.trust, err = trust.Open(n.cfg.Trust)
	if err != nil {
		return fmt.Errorf("--trust: %w", err)
	}
	switch id := n.trust.Files().Identity; {
	case id.Role != trust.Node:
		return fmt.Errorf("--trust %s holds no node's certificate", n.cfg.Trust)
	case id.Name != n.cfg.Name:
		return fmt.Errorf("--trust %s holds the certificate of %s, but --name is %s", n.cfg.Trust, id, n.cfg.Name)
	}
	return nil
}

// acceptsPlain reports whether callers without TLS or without credentials are served (X3). While the node
// runs, it may change; ask for each connection or request.
func (n *Node) acceptsPlain() bool {
	if n.trust == nil {
		return true
	}
	if ring := n.membership.Ring(); ring != nil {
		return !ring.TrustRequired
	}
	return n.plainAtStart
}

// gate secures the peer and gossip ports.
func (n *Node) gate() trust.Gate { return trust.Gate{Dir: n.trust, Plain: n.acceptsPlain} }

// loadTrustMode decides, before the first connection is served, whether plain callers are accepted. It
// refuses to run without a trust directory in a cluster that requires one, and warns if the node is less
// protected than it could be.
func (n *Node) loadTrustMode(s membership.Store) error {
	saved, err := s.RingState() // an error is reported when membership reads the ring
	n.plainAtStart = err == nil && n.cfg.TrustMode == protocol.TrustAccept
	if saved != nil {
		n.plainAtStart = !saved.TrustRequired
	}
	switch {
	case n.trust == nil && saved != nil && saved.TrustRequired:
		return trust.ErrPlain
	case n.trust != nil && n.acceptsPlain():
		n.log.Warn(`this cluster still accepts plain connections and clients without credentials; "quorate trust require" ends that`)
	case n.isOpen():
		n.log.Warn("this node listens beyond loopback without --trust: anybody who reaches it can read and change all data",
			"listens", n.cfg.exposed())
	}
	return nil
}

// followTrust reads the trust directory again periodically and on request, and then calls after. It
// returns when ctx ends.
func (n *Node) followTrust(ctx context.Context, after func(context.Context)) {
	if n.trust == nil {
		return
	}
	tick := time.NewTicker(trustEvery)
	defer tick.Stop()
	var warned time.Time
	for {
		if n.expiresSoon() && time.Since(warned) > expiryWarnEvery {
			warned = time.Now()
			n.log.Warn(`this node's certificate expires soon; "quorate trust renew" issues a new one`, "expires", n.trust.Files().Expires())
		}
		select {
		case <-tick.C:
		case <-n.cfg.Reload:
		case <-ctx.Done():
			return
		}
		n.reloadTrust()
		after(ctx)
	}
}

const expiryWarnEvery = 6 * time.Hour

func (n *Node) expiresSoon() bool {
	return n.trust != nil && time.Until(n.trust.Files().Expires()) < trust.ExpiryWarning
}

func (n *Node) reloadTrust() {
	changed, err := n.trust.Reload()
	if err != nil {
		n.trustProblem.Store(new(err.Error()))
		n.log.Warn("cannot use the files in --trust; keeping the previous ones", "err", err)
		return
	}
	n.trustProblem.Store(nil)
	if f := n.trust.Files(); changed {
		n.log.Info("loaded new files from --trust", "certificate", trust.Fingerprint(f.Certificate.Leaf), "expires", f.Expires())
	}
}

// completeTrust makes the cluster require trust if the operator has set trust-mode to require. The default
// does not, because clients may not be ready.
func (n *Node) completeTrust(ctx context.Context) {
	ring := n.ring.Load()
	asked := n.cfg.TrustMode == protocol.TrustRequire && n.cfg.isExplicit("trust-mode")
	if !asked || ring == nil || ring.TrustRequired {
		return
	}
	err := admin.TrustObstacles(ring, n.status.Cluster(ctx).Nodes)
	if err == nil {
		_, err = n.propose(ctx, hashring.Command{Kind: hashring.KindRequireTrust, RequireTrust: &hashring.RequireTrust{}})
	}
	if err != nil && !errors.Is(err, hashring.ErrSame) && ctx.Err() == nil {
		n.log.Warn("trust-mode is require, but the cluster still accepts plain connections", "err", err)
	}
}

// trustReport describes the files in use, or returns nil without --trust.
func (n *Node) trustReport() *protocol.NodeTrust {
	if n.trust == nil {
		return nil
	}
	f := n.trust.Files()
	r := &protocol.NodeTrust{
		Certificate: trust.Fingerprint(f.Certificate.Leaf),
		Expires:     f.Expires(),
		Issuer:      trust.Fingerprint(f.Issuer),
		GossipKeys:  f.Gossip.Fingerprints(),
		PlainPeers:  n.peers.Plain(),
	}
	for _, c := range f.Authorities {
		r.Authorities = append(r.Authorities, trust.Fingerprint(c))
	}
	if problem := n.trustProblem.Load(); problem != nil {
		r.Problem = *problem
	}
	return r
}

func (n *Node) trustMetrics() metrics.Trust {
	if n.trust == nil {
		return metrics.Trust{}
	}
	return metrics.Trust{
		Required:      !n.acceptsPlain(),
		Expires:       n.trust.Files().Expires(),
		ExpiresSoon:   n.expiresSoon(),
		ReloadFailing: n.trustProblem.Load() != nil,
	}
}
