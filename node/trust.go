package node

import (
	"context"
	"fmt"
	"time"

	"github.com/quoratedb/quorate/internal/trust"
)

// trustEvery is how often the trust directory is read again.
const trustEvery = 30 * time.Second

// openTrust opens the node's trust directory, if it has one.
func (n *Node) openTrust() (err error) {
	if n.cfg.Trust == "" {
		return nil
	}
	if n.trust, err = trust.Open(n.cfg.Trust); err != nil {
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

// acceptsPlain reports whether callers without TLS or without credentials are served. While the node
// runs, it may change; ask for each connection or request.
func (n *Node) acceptsPlain() bool { return n.trust == nil || n.cfg.TrustMode == "accept" }

// followTrust reads the trust directory again periodically and on request.
func (n *Node) followTrust(ctx context.Context) {
	if n.trust == nil {
		return
	}
	n.rest.Go(func() {
		tick := time.NewTicker(trustEvery)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
			case <-n.cfg.Reload:
			case <-ctx.Done():
				return
			}
			n.reloadTrust()
		}
	})
}

func (n *Node) reloadTrust() {
	changed, err := n.trust.Reload()
	switch {
	case err != nil:
		n.log.Warn("cannot use the files in --trust; keeping the previous ones", "err", err)
	case changed:
		n.log.Info("loaded new files from --trust", "expires", n.trust.Files().Expires(), "accepts_plain", n.acceptsPlain())
	}
}
