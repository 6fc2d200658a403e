package client

import (
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/quoratedb/quorate/internal/trust"
	"github.com/quoratedb/quorate/protocol"
)

// credentials holds what may change while a client runs.
type credentials struct {
	dir    *trust.Dir // nil without Config.Trust
	token  atomic.Pointer[string]
	source func() string // replaces token if it is not nil
}

// bearer returns the token's secret, or "" if there is none.
func (c *credentials) bearer() string {
	if c.source != nil {
		return c.source()
	}
	if t := c.token.Load(); t != nil {
		return *t
	}
	return ""
}

// openTrust reads Config.Trust and derives the TLS configuration from it.
func (c *Client) openTrust() (err error) {
	switch {
	case c.cfg.Trust == "":
		return nil
	case c.cfg.TLS != nil:
		return errors.New("quorate: Trust and TLS are mutually exclusive")
	}
	c.cfg.creds.dir, err = trust.Open(c.cfg.Trust)
	if err != nil {
		return fmt.Errorf("quorate: Trust: %w", err)
	}
	c.cfg.TLS = c.cfg.creds.dir.ClientConfig()
	return nil
}

// reloadTrust picks up a renewed certificate or a new authority.
func (c *Client) reloadTrust() {
	if dir := c.cfg.creds.dir; dir != nil {
		if _, err := dir.Reload(); err != nil {
			c.log.Warn("the trust directory cannot be read; its previous content stays in use", "error", err)
		}
	}
}

// SetToken replaces Config.Token for all requests that are sent from now on. A running Watch changes to it within
// a few seconds. Revoke the old token once the
// calls that were running have returned. It fails if secret is malformed or the endpoints are not https.
func (c *Client) SetToken(secret string) error {
	switch {
	case secret == "":
	case !protocol.WellFormedSecret(secret):
		return errors.New("quorate: the token is not a secret as \"quorate token create\" prints it")
	case c.scheme != "https":
		return errors.New("quorate: a token is sent only over TLS: set Trust, or use https endpoints")
	}
	c.cfg.creds.token.Store(&secret)
	return nil
}
