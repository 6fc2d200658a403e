package main

import (
	"cmp"
	"context"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/protocol"
)

func newReplicas(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "replicas N",
		Short: "Change how many replicas a partition has",
		Args:  cobra.ExactArgs(1),
		Long: `Change the number of replicas per partition without interrupting clients. Buckets that use
all replicas, as strong buckets always do, follow the new number. "ring moves" shows the
progress.`,
	}
	c.RunE = a.withAdmin(func(ctx context.Context, admin *client.Admin, args []string) error {
		n, err := strconv.Atoi(args[0])
		if err != nil {
			return usagef("%q is not a valid number of replicas", args[0])
		}
		doc, err := admin.SetReplicas(ctx, n)
		if err != nil {
			return err
		}
		a.sayWait(ctx, admin, protocol.OperationMoves)
		g := grid{head: []string{"replicas", "becoming"}, nums: []int{1, 2}}
		g.add(doc.Body.Replicas, cmp.Or(doc.Body.Becomes, doc.Body.Replicas))
		return a.show(view{doc: doc.JSON, table: g.String, raw: g.raw})
	})
	a.clientFlags(c, asTable)
	return c
}
