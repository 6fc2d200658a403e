package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/quoratedb/quorate/client"
)

func newInspect(a *app) *cobra.Command {
	var f kvFlags
	c := &cobra.Command{Use: "inspect KEY", Short: "Show the state of a key on each replica", Args: cobra.ExactArgs(1)}
	c.RunE = a.withAdmin(func(ctx context.Context, admin *client.Admin, args []string) error {
		key, err := f.key(args[0])
		if err != nil {
			return err
		}
		doc, err := admin.Inspect(ctx, f.bucket, key)
		if err != nil {
			return err
		}
		g := grid{head: []string{"node", "role", "state", "in sync", "size", "etag"}, nums: []int{5}}
		for _, r := range doc.Body.Replicas {
			g.add(r.Node, r.Role, r.State, yes(r.InSync), r.Size, r.ETag)
		}
		return a.show(view{doc: doc.JSON, rows: rowsAt(doc.JSON, "replicas"), table: g.String, raw: g.raw})
	})
	f.addKey(c)
	a.clientFlags(c, asTable)
	return c
}

func yes(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}
