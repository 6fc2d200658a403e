package main

import (
	"encoding/json"
	"fmt"
	"strconv"
)

// refoundDoc is what `ring recover` shows when the Raft group has lost its majority.
type refoundDoc struct {
	Refused            string            `json:"refused"`
	Stores             []json.RawMessage `json:"stores"`
	PossibleLoss       []int             `json:"possible_loss"`
	PossibleLossStrong []int             `json:"possible_loss_strong"`
	Partitions         int               `json:"partitions"`
}

type refoundRow struct {
	Node        string `json:"node"`
	State       string `json:"state"`
	RingVersion uint64 `json:"ring_version"`
	Keys        uint64 `json:"keys"`
	Bytes       int64  `json:"bytes"`
	Log         *struct {
		Epoch uint64 `json:"epoch"`
		Index uint64 `json:"index"`
	} `json:"log"`
}

// showRefound prints what each store holds and says whether the recovery was applied.
func (a *app) showRefound(doc any, d *lossDoc) error {
	g := grid{head: []string{"node", "store", "ring version", "keys", "size", "log ends at"}, nums: []int{3, 4, 5}}
	for _, raw := range d.Cluster.Stores {
		var r refoundRow
		if _, err := decode(raw, &r); err != nil {
			return err
		}
		log := "-"
		if r.Log != nil {
			log = strconv.FormatUint(r.Log.Epoch, 10) + "." + strconv.FormatUint(r.Log.Index, 10)
		}
		g.add(r.Node, r.State, r.RingVersion, r.Keys, bytesText(r.Bytes), log)
	}
	c := d.Cluster
	fmt.Fprintln(a.stderr, "the Raft group has lost the majority of its voters")
	fmt.Fprintf(a.stderr, "possible loss in %d of %d partitions of eventual buckets, and in %d of strong ones: acknowledged writes may be missing, and deleted keys may reappear\n",
		len(c.PossibleLoss), c.Partitions, len(c.PossibleLossStrong))
	switch {
	case d.Applied:
		fmt.Fprintln(a.stderr, "the Raft group was re-created; \"quorate cluster\" shows the nodes as they rejoin")
	case c.Refused != "":
		fmt.Fprintln(a.stderr, "it cannot be recovered now: "+c.Refused)
	default:
		fmt.Fprintln(a.stderr, "nothing was changed; --yes applies this plan, which cannot be undone. First start every node that can still be started")
	}
	return a.show(view{doc: doc, rows: items(c.Stores), raw: g.raw, table: g.String})
}
