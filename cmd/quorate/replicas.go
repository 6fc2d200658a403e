package main

import (
	"cmp"
	"net/http"
	"strconv"

	"github.com/spf13/cobra"
)

func newReplicas(a *app) *cobra.Command {
	c := &cobra.Command{Use: "replicas N", Short: "Change how many replicas a partition has", Args: cobra.ExactArgs(1),
		Long: `Change the number of replicas per partition without interrupting clients. Buckets that use
all replicas, as strong buckets always do, follow the new number. "ring moves" shows the
progress.`,
		RunE: func(c *cobra.Command, args []string) error {
			n, err := strconv.Atoi(args[0])
			if err != nil {
				return usagef("%q is not a valid number of replicas", args[0])
			}
			req, err := jsonRequest(http.MethodPost, "/v1/cluster/replicas", map[string]int{"replicas": n})
			if err != nil {
				return err
			}
			req.Repeat = true
			var d struct {
				Replicas int `json:"replicas"`
				Becomes  int `json:"becomes"`
			}
			doc, err := a.read(c.Context(), req, &d)
			if err != nil {
				return err
			}
			a.sayWait(c.Context(), "moves")
			g := grid{head: []string{"replicas", "becoming"}, nums: []int{1, 2}}
			g.add(d.Replicas, cmp.Or(d.Becomes, d.Replicas))
			return a.show(view{doc: doc, table: g.String, raw: g.raw})
		}}
	a.clientFlags(c, asTable)
	return c
}
