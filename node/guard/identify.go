package guard

import (
	"context"
	"time"

	"github.com/quoratedb/quorate/internal/access"
	"github.com/quoratedb/quorate/internal/trust"
)

func unauthenticated(detail string) *access.Refusal {
	return &access.Refusal{Reason: access.Unauthenticated, Detail: detail}
}

// Identify returns who sent a request on this connection: the owner of secret, or, if that is empty, of the
// client's certificate. The caller is never nil. With a refusal it serves only for the audit log.
func (c *Conn) Identify(ctx context.Context, secret string, now time.Time) (*Caller, *access.Refusal) {
	who, no := c.lookUp(ctx, secret)
	if no == nil {
		no = c.Valid(who, now)
	}
	if no == nil {
		no = c.countFor(who)
	}
	return who, no
}

func (c *Conn) lookUp(ctx context.Context, secret string) (*Caller, *access.Refusal) {
	g := c.g
	var who *Caller
	switch {
	case secret != "" && !c.secure:
		return c.exposed(secret), unauthenticated("a token was sent without TLS and may have been overheard: use https, and replace the token")
	case secret != "":
		hash := access.HashOf(secret)
		who = g.find(ctx, func(t *tokens) *Caller { return t.byHash[hash] })
	case c.cert == nil:
		return g.anonymous, nil
	case c.cert.Role == trust.Admin:
		return g.admin, nil
	case c.cert.Role == trust.Client:
		who = g.find(ctx, func(t *tokens) *Caller {
			if named := t.byName[c.cert.Name]; named != nil && named.token.Hash.IsZero() {
				return named
			}
			return nil
		})
	default:
		return g.stranger, unauthenticated("a node's certificate is not for clients")
	}
	switch {
	case who != nil:
		return who, nil
	case g.current().ring == nil:
		return g.stranger, &access.Refusal{Reason: access.Undecided, Detail: "the node does not know the tokens yet"}
	case secret == "":
		return g.stranger, unauthenticated("no token applies to this certificate")
	}
	return g.stranger, unauthenticated("the token is unknown or has been revoked")
}

// exposed returns the owner of a secret that was sent in the clear, so that the audit log names the token to
// replace.
func (c *Conn) exposed(secret string) *Caller {
	if who := c.g.current().byHash[access.HashOf(secret)]; who != nil {
		return who
	}
	return c.g.stranger
}

// Valid returns nil if the credentials that Identify accepted on this connection are still good.
func (c *Conn) Valid(who *Caller, now time.Time) *access.Refusal {
	g := c.g
	switch {
	case who == g.anonymous && !g.cfg.Required():
	case who == g.anonymous && !c.secure:
		return unauthenticated("this cluster requires TLS (https) and a token or a client certificate")
	case who == g.anonymous:
		return unauthenticated("this cluster requires a token or a client certificate")
	case c.cert != nil && !c.cert.valid(g.cfg.Trust, now):
		return unauthenticated("the client certificate has expired, or its authority is no longer trusted")
	case who == g.admin:
	case g.current().byName[who.token.Name] != who:
		return unauthenticated("the token is unknown or has been revoked")
	case who.token.Expired(now.UnixMilli()):
		return unauthenticated("the token has expired")
	}
	return nil
}

// countFor makes the connection count against the limit of the caller that used it last.
func (c *Conn) countFor(who *Caller) *access.Refusal {
	if c.user.Load() == who {
		return nil
	}
	if n, most := who.conns.Add(1), who.token.Limits.Connections; most != 0 && n > most {
		who.conns.Add(-1)
		c.surplus.Store(true)
		return overLimit("connections", burst)
	}
	c.setUser(who)
	if c.closed.Load() { // Close may have run before setUser
		c.setUser(nil)
	}
	return nil
}

func (c *Conn) setUser(who *Caller) {
	if old := c.user.Swap(who); old != nil {
		old.conns.Add(-1)
	}
}
