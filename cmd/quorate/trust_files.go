package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quoratedb/quorate/internal/trust"
	"github.com/quoratedb/quorate/internal/trust/authority"
)

// pki holds the flags of the commands that write trust directories. None of them contacts a node.
type pki struct {
	out  string
	days int
}

// daysMax is the lifetime of an authority.
const daysMax = 3650

func (p *pki) flags(c *cobra.Command) *cobra.Command {
	c.Flags().StringVar(&p.out, "out", "pki", "the directory that holds ca/ and one directory for each certificate")
	c.Flags().IntVar(&p.days, "days", 365, "how long new certificates are valid")
	c.PreRunE = func(*cobra.Command, []string) error {
		if p.days < 1 || p.days > daysMax {
			return usagef("--days: %d is outside 1 to %d", p.days, daysMax)
		}
		return nil
	}
	return c
}

func (p *pki) valid() time.Duration { return time.Duration(p.days) * 24 * time.Hour }

// issue writes a directory for each subject and lists them.
func (p *pki) issue(a *app, ca *authority.Authority, subjects []authority.Subject) error {
	var g grid
	for _, s := range subjects {
		dir, err := ca.Issue(s, p.valid())
		if err != nil {
			return err
		}
		g.add(dir, s.Identity, fmt.Sprintf("valid for %d days", p.days))
	}
	_, err := fmt.Fprint(a.stdout, g.String())
	return err
}

// parseSubjects parses nodes, given as NAME=HOST[,HOST...], and the names of admins and clients.
func parseSubjects(nodes, admins, clients []string) (all []authority.Subject, err error) {
	for _, arg := range nodes {
		name, hosts, ok := strings.Cut(arg, "=")
		if !ok {
			return nil, usagef("%q: want NAME=HOST, such as n1=10.0.0.1 or n1=10.0.0.1,n1.example.com", arg)
		}
		all = append(all, authority.Subject{Identity: trust.Identity{Role: trust.Node, Name: name}, Hosts: strings.Split(hosts, ",")})
	}
	for _, name := range admins {
		all = append(all, authority.Subject{Identity: trust.Identity{Role: trust.Admin, Name: name}})
	}
	for _, name := range clients {
		all = append(all, authority.Subject{Identity: trust.Identity{Role: trust.Client, Name: name}})
	}
	for i, s := range all {
		if err := s.Check(); err != nil {
			return nil, &usageError{err}
		}
		if slices.ContainsFunc(all[:i], func(o authority.Subject) bool { return strings.EqualFold(o.Name, s.Name) }) {
			return nil, usagef("the name %q is used twice", s.Name)
		}
	}
	return all, nil
}

func newTrustCreate(a *app) *cobra.Command {
	var p pki
	return p.flags(&cobra.Command{
		Use:   "create NAME=HOST[,HOST]...",
		Short: "Create a certificate authority and a trust directory for each node",
		Args:  cobra.MinimumNArgs(1),
		Long: `Create a certificate authority in ca/, a trust directory for each node, and one for an
operator in admin/. NAME is the node's --name; the hosts are those by which clients reach it.

Copy each node's directory to its machine and start it with --trust DIR. No node needs ca/:
keep it offline, because whoever holds it can issue certificates.`,
		Example: "  quorate trust create --out pki n1=10.0.0.1 n2=10.0.0.2 n3=10.0.0.3",
		RunE: func(_ *cobra.Command, args []string) error {
			subjects, err := parseSubjects(args, []string{"admin"}, nil)
			if err != nil {
				return err
			}
			ca, err := authority.Create(p.out)
			if err != nil {
				return fmt.Errorf("cannot create a new authority: %w", err)
			}
			return p.issue(a, ca, subjects)
		},
	})
}

func newTrustAdd(a *app) *cobra.Command {
	var p pki
	var admins, clients []string
	c := &cobra.Command{
		Use:     "add [NAME=HOST[,HOST]...]",
		Short:   "Issue certificates for further nodes, operators or clients",
		Example: "  quorate trust add --out pki n4=10.0.0.4\n  quorate trust add --out pki --client billing --admin alice",
		RunE: func(_ *cobra.Command, args []string) error {
			subjects, err := parseSubjects(args, admins, clients)
			if err != nil {
				return err
			}
			if len(subjects) == 0 {
				return usagef("name a node, an --admin or a --client")
			}
			ca, err := authority.Open(p.out)
			if err != nil {
				return err
			}
			return p.issue(a, ca, subjects)
		},
	}
	c.Flags().StringSliceVar(&admins, "admin", nil, "name of an operator, who may do everything")
	c.Flags().StringSliceVar(&clients, "client", nil, "name of an application")
	return p.flags(c)
}

func newTrustRenew(a *app) *cobra.Command {
	var p pki
	return p.flags(&cobra.Command{
		Use:   "renew [NAME...]",
		Short: "Issue new keys and certificates for the named directories, or for all",
		RunE: func(_ *cobra.Command, names []string) error {
			ca, err := authority.Open(p.out)
			if err != nil {
				return err
			}
			all, err := ca.Subjects()
			if err != nil {
				return err
			}
			for _, name := range names {
				if !slices.ContainsFunc(all, func(s authority.Subject) bool { return s.Name == name }) {
					return usagef(`%s holds no certificate; "quorate trust add" issues one`, ca.Dir(name))
				}
			}
			return p.issue(a, ca, slices.DeleteFunc(all, func(s authority.Subject) bool {
				return len(names) > 0 && !slices.Contains(names, s.Name)
			}))
		},
	})
}

func newTrustRotate(a *app) *cobra.Command {
	var p pki
	return p.flags(&cobra.Command{
		Use:   "rotate ca|gossip add|use|drop",
		Short: "Replace the certificate authority or the gossip key, in three steps",
		Args:  cobra.ExactArgs(2),
		Long: `Replace the certificate authority or the gossip key while the cluster runs:

  add    everybody accepts the new one as well as the old one
  use    everybody uses the new one; for ca, all certificates are issued again
  drop   nobody accepts the old one

Each step updates the directories in --out. Copy them to where they are used, and wait until
"quorate trust status" shows the change on all nodes before you take the next step.`,
		RunE: func(_ *cobra.Command, args []string) error {
			what, step := args[0], authority.Step(args[1])
			if what != "ca" && what != "gossip" || !slices.Contains([]authority.Step{authority.Add, authority.Use, authority.Drop}, step) {
				return usagef("want ca or gossip, and then add, use or drop")
			}
			ca, err := authority.Open(p.out)
			if err != nil {
				return err
			}
			whom := "nodes"
			if what == "ca" {
				whom, err = "nodes and clients", ca.RotateAuthority(step, p.valid())
			} else {
				err = ca.RotateGossip(step)
			}
			if err == nil {
				fmt.Fprintf(a.stderr, "updated the directories in %s: copy them to all %s, then check \"quorate trust status\"\n",
					p.out, whom)
			}
			return err
		},
	})
}
