package main

import (
	"context"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/internal/access"
	"github.com/quoratedb/quorate/protocol"
)

func newToken(a *app) *cobra.Command {
	return group("token", "Create, list and revoke the tokens of clients", newTokenCreate(a), newTokenList(a), newTokenRevoke(a))
}

const tokenCreateHelp = `Create a token and print its secret, which cannot be shown again.

A rule is VERBS:BUCKET or VERBS:BUCKET/PREFIX, where BUCKET may be *. The verbs are:

  read     get values and counters, inspect and locate keys
  write    put, delete and increment
  list     list keys; with their values, read is needed too
  metrics  see the state of the cluster and /metrics; takes no bucket
  admin    everything; admin:BUCKET allows everything in one bucket, including deleting it

Each node applies the limits on its own. To rotate a token, create a second one with --like,
move the clients to it, and revoke the first.`

// tokenOptions holds the flags of "token create".
type tokenOptions struct {
	protocol.TokenRequest
	like, expires   string
	requests, bytes float64
}

func newTokenCreate(a *app) *cobra.Command {
	var o tokenOptions
	c := &cobra.Command{
		Use:     "create NAME",
		Short:   "Create a token and print its secret",
		Long:    tokenCreateHelp,
		Args:    cobra.ExactArgs(1),
		Example: "  quorate --trust pki/admin token create billing --allow read,write:invoices/2026/ --allow read:rates --expires 90d",
	}
	c.RunE = a.withAdmin(func(ctx context.Context, admin *client.Admin, args []string) error {
		o.Name = args[0]
		return a.createToken(ctx, admin, o)
	})
	f := c.Flags()
	f.StringArrayVar(&o.Allow, "allow", nil, "a rule, such as read,write:invoices/2026/; may be repeated")
	f.StringVar(&o.expires, "expires", "", "time until the token expires, such as 90d or 12h (default: never)")
	f.Var(&quantity{unit: countUnit, to: &o.requests}, "max-requests", "requests per second at each node; each key of a batch counts")
	f.Var(&quantity{unit: bandwidthUnit, to: &o.bytes}, "max-bytes", "bytes per second at each node, such as 10MB/s")
	f.Int64Var(&o.Limits.Connections, "max-connections", 0, "connections to each node")
	f.BoolVar(&o.Certificate, "certificate", false, "make no secret: the token applies to the client certificate NAME")
	f.StringVar(&o.like, "like", "", "copy the rules and limits of this token")
	for _, other := range []string{"allow", "max-requests", "max-bytes", "max-connections"} {
		c.MarkFlagsMutuallyExclusive("like", other)
	}
	a.clientFlags(c, asTable)
	inner := c.PreRunE
	c.PreRunE = func(c *cobra.Command, args []string) error {
		if err := c.ValidateFlagGroups(); err != nil {
			return &usageError{err}
		}
		return inner(c, args)
	}
	return c
}

func (a *app) createToken(ctx context.Context, admin *client.Admin, o tokenOptions) error {
	ttl, err := parseLifetime("--expires", o.expires)
	if err != nil {
		return err
	}
	o.TTLMS = ttl.Milliseconds()
	o.Limits.Requests = wholeLimit(o.requests)
	o.Limits.Bytes = wholeLimit(o.bytes)
	if o.like != "" {
		if err := copyToken(ctx, admin, o.like, &o.TokenRequest); err != nil {
			return err
		}
	}
	if len(o.Allow) == 0 {
		return usagef("a token needs at least one --allow, or --like")
	}
	doc, err := admin.CreateToken(ctx, o.TokenRequest)
	if err != nil {
		return err
	}
	made := &doc.Body
	line := made.Secret + "\n"
	if made.Certificate {
		line = ""
		fmt.Fprintf(a.stderr, "token %s created; it applies to the client certificate of that name\n", made.Name)
	} else {
		fmt.Fprintf(a.stderr, "token %s created; its secret cannot be shown again\n", made.Name)
	}
	return a.show(view{doc: doc.JSON, table: func() string { return line }, raw: func(w io.Writer) error {
		_, err := io.WriteString(w, line)
		return err
	}})
}

// wholeLimit rounds up, because 0 would mean no limit. The node rejects a number that is too large.
func wholeLimit(v float64) int64 { return int64(math.Ceil(min(v, 2*access.MaxLimit))) }

// parseLifetime reads a flag's duration, which may be given in days. "" is 0.
func parseLifetime(flag, text string) (time.Duration, error) {
	if text == "" {
		return 0, nil
	}
	d, err := time.ParseDuration(text)
	if number, ok := strings.CutSuffix(text, "d"); ok {
		var days uint64
		days, err = strconv.ParseUint(number, 10, 16)
		d = time.Duration(days) * 24 * time.Hour
	}
	if err != nil || d < time.Millisecond {
		return 0, usagef("%s: %q is not a time such as 90d or 12h", flag, text)
	}
	return d, nil
}

func copyToken(ctx context.Context, admin *client.Admin, name string, to *protocol.TokenRequest) error {
	doc, err := admin.Tokens(ctx)
	if err != nil {
		return err
	}
	for _, t := range doc.Body.Tokens {
		if t.Name == name {
			to.Allow, to.Limits = t.Allow, t.Limits
			return nil
		}
	}
	return &coded{exitNotFound, fmt.Errorf("--like: there is no token %s", printable(name))}
}

func newTokenList(a *app) *cobra.Command {
	c := &cobra.Command{Use: "list", Short: "List the tokens with their rules and limits", Args: cobra.NoArgs}
	c.RunE = a.withAdmin(func(ctx context.Context, admin *client.Admin, _ []string) error {
		doc, err := admin.Tokens(ctx)
		if err != nil {
			return err
		}
		g := grid{head: []string{"name", "kind", "expires", "limits", "allow"}}
		for _, t := range doc.Body.Tokens {
			kind := "secret"
			if t.Certificate {
				kind = "certificate"
			}
			g.add(t.Name, kind, expiryText(t.ExpiresMS), limitsText(t.Limits), strings.Join(t.Allow, " "))
		}
		return a.show(view{doc: doc.JSON, rows: rowsAt(doc.JSON, "tokens"), table: g.String, raw: g.raw})
	})
	a.clientFlags(c, asTable)
	return c
}

func expiryText(ms int64) string {
	if ms == 0 {
		return "never"
	}
	at := time.UnixMilli(ms).UTC()
	if at.Before(time.Now()) {
		return at.Format(time.RFC3339) + " (expired)"
	}
	return at.Format(time.RFC3339)
}

func limitsText(l protocol.TokenLimits) string {
	var parts []string
	if l.Requests != 0 {
		parts = append(parts, fmt.Sprint(l.Requests, " requests/s"))
	}
	if l.Bytes != 0 {
		parts = append(parts, decimalBytes(float64(l.Bytes))+"/s")
	}
	if l.Connections != 0 {
		parts = append(parts, fmt.Sprint(l.Connections, " connections"))
	}
	if parts == nil {
		return "-"
	}
	return strings.Join(parts, ", ")
}

func newTokenRevoke(a *app) *cobra.Command {
	c := &cobra.Command{Use: "revoke NAME", Short: "Revoke a token, also on open connections", Args: cobra.ExactArgs(1)}
	c.RunE = a.withAdmin(func(ctx context.Context, admin *client.Admin, args []string) error {
		if protocol.WellFormedSecret(args[0]) {
			return usagef("give the token's name, not its secret")
		}
		if err := admin.RevokeToken(ctx, args[0]); err != nil {
			return err
		}
		fmt.Fprintf(a.stderr, "token %s revoked\n", printable(args[0]))
		return nil
	})
	a.clientFlags(c, asTable)
	return c
}
