package main

import (
	"fmt"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/protocol"
)

// showRefound prints the recovery of a cluster whose Raft group has lost its majority. It shows what
// each store holds and says whether the recovery was applied.
func (a *app) showRefound(doc *client.Document[protocol.Recovery]) error {
	c := doc.Body.Cluster
	g := grid{head: []string{"node", "store", "ring version", "keys", "size", "log ends at"}, nums: []int{3, 4, 5}}
	for _, r := range c.Stores {
		log := "-"
		if r.Log != nil {
			log = logPosition(r.Log)
		}
		g.add(r.Node, r.State, r.RingVersion, r.Keys, bytesText(int64(r.Bytes)), log)
	}
	fmt.Fprintln(a.stderr, "the Raft group has lost the majority of its voters")
	fmt.Fprintf(a.stderr, "possible loss in %d of %d partitions of eventual buckets, and in %d of strong ones: "+
		"acknowledged writes may be missing, and deleted keys may reappear\n",
		len(c.PossibleLoss), c.Partitions, len(c.PossibleLossStrong))
	switch {
	case doc.Body.Applied:
		fmt.Fprintln(a.stderr, "the Raft group was re-created; \"quorate cluster\" shows the nodes as they rejoin")
	case c.Refused != "":
		fmt.Fprintln(a.stderr, "it cannot be recovered now: "+c.Refused)
	default:
		fmt.Fprintln(a.stderr,
			"nothing was changed; --yes applies this plan, which cannot be undone. First start every node that can still be started")
	}
	return a.show(view{doc: doc.JSON, rows: rowsAt(doc.JSON, "cluster", "stores"), raw: g.raw, table: g.String})
}
