package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/internal/trust"
	"github.com/quoratedb/quorate/protocol"
)

func newTrust(a *app) *cobra.Command {
	return group("trust", "Create, check and rotate certificates and keys",
		newTrustCreate(a), newTrustAdd(a), newTrustRenew(a), newTrustRotate(a), newTrustStatus(a), newTrustRequire(a))
}

// trustRow is what "trust status" prints about a node.
type trustRow struct {
	Name    string              `json:"name"`
	Version string              `json:"version,omitempty"` // empty if the node did not answer
	Trust   *protocol.NodeTrust `json:"trust,omitempty"`
}

type trustDoc struct {
	Mode     string     `json:"trust_mode"`
	Nodes    []trustRow `json:"nodes"`
	Warnings []string   `json:"warnings"`
}

func newTrustStatus(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "status",
		Short: "Show each node's certificate, authorities and gossip keys",
		Args:  cobra.NoArgs,
		Long: `Show what each node has loaded from its trust directory. Certificates and keys appear as
fingerprints; a node sends with the first of its gossip keys. The warnings below the table name
nodes that differ from the others, cannot use their files, or expire within 30 days.`,
	}
	c.RunE = a.withAdmin(func(ctx context.Context, admin *client.Admin, _ []string) error {
		status, err := admin.Status(ctx)
		if err != nil {
			return err
		}
		d := trustDoc{
			Mode:  cmp.Or(status.Body.TrustMode, protocol.TrustOff), // there is no mode before there is a ring
			Nodes: []trustRow{},
		}
		for _, n := range status.Body.Nodes {
			d.Nodes = append(d.Nodes, trustRow{Name: n.Name, Version: n.Version, Trust: n.Trust})
		}
		g := d.grid(time.Now())
		d.Warnings = d.warnings(time.Now())
		table := func() string {
			text := "trust mode: " + printable(d.Mode) + "\n\n" + g.String()
			for _, w := range d.Warnings {
				text += "warning: " + printable(w) + "\n"
			}
			return text
		}
		return a.show(view{doc: d, table: table, raw: g.raw})
	})
	a.clientFlags(c, asTable)
	return c
}

func (d *trustDoc) grid(now time.Time) *grid {
	g := &grid{head: []string{"node", "certificate", "days left", "issuer", "authorities", "gossip keys"}, nums: []int{3}}
	for _, n := range d.Nodes {
		if t := n.Trust; t != nil {
			g.add(n.Name, t.Certificate, int(math.Floor(t.Expires.Sub(now).Hours()/24)), t.Issuer,
				strings.Join(t.Authorities, ","), strings.Join(t.GossipKeys, ","))
		} else {
			g.add(n.Name, "-", "-", "-", "-", "-")
		}
	}
	return g
}

func (d *trustDoc) warnings(now time.Time) []string {
	out := []string{}
	issuers := nodesBy{}
	bundles := nodesBy{}
	keyrings := nodesBy{}
	for _, n := range d.Nodes {
		t := n.Trust
		switch {
		case n.Version == "":
			out = append(out, n.Name+" does not answer")
		case t == nil:
			out = append(out, n.Name+" has no trust directory and speaks plain")
		case t.Problem != "":
			out = append(out, n.Name+" keeps its previous files: "+t.Problem)
		}
		if t == nil {
			continue
		}
		if t.Expires.Sub(now) < trust.ExpiryWarning {
			out = append(out, fmt.Sprintf("the certificate of %s expires on %s", n.Name, t.Expires.Format(time.DateOnly)))
		}
		issuers.add(n.Name, t.Issuer)
		bundles.add(n.Name, slices.Sorted(slices.Values(t.Authorities))...)
		keyrings.add(n.Name, t.GossipKeys...)
	}
	return slices.Concat(out, issuers.differ("issuers"), bundles.differ("authorities"), keyrings.differ("gossip keys"))
}

// nodesBy groups node names by the fingerprints that they report.
type nodesBy map[string][]string

func (m nodesBy) add(node string, fingerprints ...string) {
	key := strings.Join(fingerprints, ",")
	m[key] = append(m[key], node)
}

// differ returns a warning if there is more than one group.
func (m nodesBy) differ(what string) []string {
	if len(m) < 2 {
		return nil
	}
	var groups []string
	for _, key := range slices.Sorted(maps.Keys(m)) {
		groups = append(groups, key+" on "+strings.Join(m[key], " "))
	}
	return []string{"the " + what + " differ: " + strings.Join(groups, "; ")}
}

func newTrustRequire(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "require",
		Short: "Stop accepting plain connections and clients without credentials",
		Args:  cobra.NoArgs,
		Long: `Make a cluster that began without trust require it, on all ports of all nodes. This cannot be
undone. It is refused while a node is down or still speaks plain. It does not check clients:
those without TLS and credentials are refused from then on.

Until then, anybody who reached the peer port could act as a node. The command therefore ends
by naming the tokens that stay valid. Revoke any that you did not create.`,
	}
	c.RunE = a.withAdmin(func(ctx context.Context, admin *client.Admin, _ []string) error {
		doc, err := admin.RequireTrust(ctx)
		if err != nil {
			return err
		}
		a.noteTokens(ctx, admin)
		var g grid
		g.add("trust mode:", doc.Body.Mode)
		return a.show(view{doc: doc.JSON, table: g.String, raw: g.raw})
	})
	a.clientFlags(c, asTable)
	return c
}

// noteTokens names the cluster's tokens on standard error.
func (a *app) noteTokens(ctx context.Context, admin *client.Admin) {
	doc, err := admin.Tokens(ctx)
	if err != nil {
		fmt.Fprintf(a.stderr, "check \"quorate token list\" for tokens that you did not create; it failed just now: %v\n", err)
		return
	}
	for _, t := range doc.Body.Tokens {
		fmt.Fprintf(a.stderr, "token %s stays valid: it allows %s\n", t.Name, printable(strings.Join(t.Allow, " ")))
	}
}
