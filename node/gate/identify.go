package gate

import (
	"context"
	"time"

	"github.com/quoratedb/quorate/internal/access"
	"github.com/quoratedb/quorate/internal/trust"
)

const unknownToken = "the token is unknown or has been revoked"

func unauthenticated(detail string) *access.Refusal {
	return &access.Refusal{Reason: access.Unauthenticated, Detail: detail}
}

// Allows reports whether the client has valid credentials that allow verb in the whole cluster. Unlike a Visit, it
// refuses nothing and logs nothing: a probe uses it to decide how much to tell.
func (c *Conn) Allows(ctx context.Context, secret string, now time.Time, verb access.Verb) bool {
	if c.port.gate.guard == nil {
		return true
	}
	caller, refusal := c.identify(ctx, secret, now)
	return refusal == nil && caller.token.Rules.Allow(verb, access.AnyBucket, nil)
}

// Accepts reports whether the credentials that a Visit identified on this connection are still good. It logs nothing.
func (c *Conn) Accepts(caller *Caller, now time.Time) bool {
	return c.port.gate.guard == nil || c.checkValid(caller, now) == nil
}

// identify returns the owner of secret or, if that is empty, of the client's certificate. The caller is never nil.
// With a refusal it serves only for the audit log.
func (c *Conn) identify(ctx context.Context, secret string, now time.Time) (*Caller, *access.Refusal) {
	caller, refusal := c.lookUp(ctx, secret)
	if refusal != nil {
		return caller, refusal
	}
	if refusal := c.checkValid(caller, now); refusal != nil {
		return caller, refusal
	}
	return caller, c.countAgainst(caller)
}

func (c *Conn) lookUp(ctx context.Context, secret string) (*Caller, *access.Refusal) {
	g := c.port.gate.guard
	switch {
	case secret != "" && !c.secure:
		const exposed = "a token was sent without TLS and may have been overheard: use https, and replace the token"
		return g.ownerOfExposed(secret), unauthenticated(exposed)
	case secret != "":
		return g.bySecret(ctx, secret)
	case c.cert == nil:
		return g.anonymous, nil
	case c.cert.Role == trust.Admin:
		return g.admin, nil
	case c.cert.Role == trust.Client:
		return g.byCertificate(ctx, c.cert.Name)
	}
	return g.stranger, unauthenticated("a node's certificate is not for clients")
}

func (g *guard) bySecret(ctx context.Context, secret string) (*Caller, *access.Refusal) {
	hash := access.HashOf(secret)
	caller := g.find(ctx, func(t *tokens) *Caller { return t.byHash[hash] })
	if caller == nil {
		return g.stranger, g.notFound(unknownToken)
	}
	return caller, nil
}

// byCertificate finds the token with the name of a client's certificate. A token with a secret is not for certificates.
func (g *guard) byCertificate(ctx context.Context, name string) (*Caller, *access.Refusal) {
	caller := g.find(ctx, func(t *tokens) *Caller {
		named := t.byName[name]
		if named == nil || !named.token.Hash.IsZero() {
			return nil
		}
		return named
	})
	if caller == nil {
		return g.stranger, g.notFound("no token applies to this certificate")
	}
	return caller, nil
}

// notFound returns the refusal for credentials without a token. A node without a ring cannot tell that they are wrong.
func (g *guard) notFound(detail string) *access.Refusal {
	if g.current().ring == nil {
		return &access.Refusal{Reason: access.Undecided, Detail: "the node does not know the tokens yet"}
	}
	return unauthenticated(detail)
}

// ownerOfExposed returns the owner of a secret that was sent in the clear, so that the audit log names the token to
// replace.
func (g *guard) ownerOfExposed(secret string) *Caller {
	if caller := g.current().byHash[access.HashOf(secret)]; caller != nil {
		return caller
	}
	return g.stranger
}

// checkValid returns nil if a caller's credentials are good on this connection now.
func (c *Conn) checkValid(caller *Caller, now time.Time) *access.Refusal {
	cfg := &c.port.gate.cfg
	g := c.port.gate.guard
	anonymous := caller == g.anonymous
	switch {
	case anonymous && !cfg.Required():
		return nil
	case anonymous && !c.secure:
		return unauthenticated("this cluster requires TLS (https) and a token or a client certificate")
	case anonymous:
		return unauthenticated("this cluster requires a token or a client certificate")
	case c.cert != nil && !c.cert.valid(cfg.Trust, now):
		return unauthenticated("the client certificate has expired, or its authority is no longer trusted")
	case caller == g.admin:
		return nil
	case g.current().byName[caller.token.Name] != caller:
		return unauthenticated(unknownToken)
	case caller.token.Expired(now.UnixMilli()):
		return unauthenticated("the token has expired")
	}
	return nil
}

// countAgainst makes the connection count against the limit of the caller that used it last.
func (c *Conn) countAgainst(caller *Caller) *access.Refusal {
	if c.user.Load() == caller {
		return nil
	}
	limit := caller.token.Limits.Connections
	open := caller.conns.Add(1)
	if limit != 0 && open > limit {
		caller.conns.Add(-1)
		c.surplus.Store(true)
		return overLimit("connections", burst)
	}
	c.setUser(caller)
	if c.closed.Load() { // Close may have run before setUser
		c.setUser(nil)
	}
	return nil
}
