package main

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quoratedb/quorate/client"
)

func newHomeZone(a *app) *cobra.Command {
	var none bool
	c := &cobra.Command{
		Use:   "home-zone ZONE",
		Short: "Name the zone that has the primaries",
		Args:  cobra.MaximumNArgs(1),
		Long: `Move the primaries of all strong buckets to one zone, so that its clients wait for one round
trip between zones instead of two. They leave while the zone is down, and return to it.

Where replicas or Raft voters cannot be spread evenly, the home zone gets the spare one. That may
move data, or wait for "ring apply": "ring moves" says which. "ring primaries" shows where the
primaries are.`,
	}
	c.Flags().BoolVar(&none, "none", false, "remove the home zone, and spread the primaries over all nodes")
	c.RunE = a.withAdmin(func(ctx context.Context, admin *client.Admin, args []string) error {
		zone := strings.Join(args, "")
		if none == (zone != "") {
			return usagef("name either a zone or --none")
		}
		doc, err := admin.SetHomeZone(ctx, zone)
		if err != nil {
			return err
		}
		g := grid{head: []string{"home zone"}}
		g.add(dash(doc.Body.Zone))
		table := func() string {
			text := g.String()
			for _, warning := range doc.Body.Warnings {
				text += "\n" + warning + "\n"
			}
			return text
		}
		return a.show(view{doc: doc.JSON, table: table, raw: g.raw})
	})
	a.clientFlags(c, asTable)
	return c
}
