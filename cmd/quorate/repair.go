package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/protocol"
)

func newRepair(a *app) *cobra.Command {
	return group("repair", "Show replica differences and pending repair work",
		newRepairStatus(a), newRepairStart(a), newRepairHints(a), newRepairForceFull(a))
}

func newRepairStatus(a *app) *cobra.Command {
	c := &cobra.Command{Use: "status", Short: "Show replica differences and blocked tombstone purges", Args: cobra.NoArgs}
	c.RunE = a.withAdmin(func(ctx context.Context, admin *client.Admin, _ []string) error {
		doc, err := admin.Repair(ctx)
		if err != nil {
			return err
		}
		nodes := doc.Body.Nodes
		g := repairNodes(nodes)
		table := func() string {
			return repairSummary(&doc.Body) + "\n" + g.String() + repairRows(nodes) + repairWaits(nodes)
		}
		return a.show(view{doc: doc.JSON, rows: rowsAt(doc.JSON, "nodes"), table: table, raw: g.raw})
	})
	a.clientFlags(c, asTable)
	return c
}

func repairSummary(d *protocol.RepairReport) string {
	g := grid{}
	g.add("in sync", progress(d.InSync, d.Partitions))
	g.add("repair debt", fmt.Sprintf("about %d keys", d.DebtKeys))
	g.add("behind", "at most "+ago(d.BehindMS))
	g.add("comparisons", fmt.Sprintf("%d running", d.Running))
	g.add("waiting tombstones", d.Tombstones)
	return g.String()
}

// progress formats a count and its percentage.
func progress(done, of int) string {
	if of == 0 {
		return "no partitions to compare"
	}
	return fmt.Sprintf("%d of %d partition replicas (%d %%)", done, of, done*100/of)
}

// ago formats milliseconds as a rounded duration.
func ago(ms int64) string {
	d := time.Duration(ms) * time.Millisecond
	if d >= time.Minute {
		return d.Round(time.Second).String()
	}
	return d.Round(100 * time.Millisecond).String()
}

func repairNodes(nodes []protocol.NodeRepair) *grid {
	g := &grid{
		head: []string{"node", "in sync", "debt keys", "behind", "running", "bytes/s", "tombstones", "note"},
		nums: []int{3, 4, 5, 6, 7},
	}
	for i := range nodes {
		n := &nodes[i]
		if !n.Answered {
			g.add(n.Node, "-", "-", "-", "-", "-", "-", "did not answer")
			continue
		}
		g.add(n.Node, fmt.Sprintf("%d/%d", n.InSync, n.Partitions), n.DebtKeys, ago(n.BehindMS), n.Running,
			n.RateBytes, n.Tombstones, omittedRows(n))
	}
	return g
}

// repairWaits explains the nodes that did not answer.
func repairWaits(nodes []protocol.NodeRepair) (text string) {
	for i := range nodes {
		if name := printable(nodes[i].Node); !nodes[i].Answered {
			text += fmt.Sprintf("\nthe totals leave out %s, and its comparisons and purges wait:\n  %s\n", name, startOrRemove(name))
		}
	}
	return text
}

func omittedRows(n *protocol.NodeRepair) string {
	var out []string
	if n.OmittedPairs > 0 {
		out = append(out, fmt.Sprintf("%d more pairs", n.OmittedPairs))
	}
	if n.OmittedPurges > 0 {
		out = append(out, fmt.Sprintf("%d more purges", n.OmittedPurges))
	}
	return strings.Join(out, ", ")
}

// repairRows lists the replica pairs that are not known to be in sync, and any purges.
func repairRows(nodes []protocol.NodeRepair) string {
	pairs := grid{
		head: []string{"node", "peer", "partition", "n", "state", "keys", "behind", "sent", "received", "note"},
		nums: []int{3, 4, 6, 7, 8, 9},
	}
	purges := grid{head: []string{"node", "partition", "tombstones", "expiring", "purge", "waits for", "since"}, nums: []int{2, 3, 4}}
	for i := range nodes {
		n := &nodes[i]
		for j := range n.Pairs {
			p := &n.Pairs[j]
			pairs.add(n.Node, p.Peer, p.Partition, p.N, pairState(p), p.Keys, ago(p.BehindMS), p.Sent, p.Received, pairNote(p))
		}
		for j := range n.Purges {
			p := &n.Purges[j]
			purges.add(n.Node, p.Partition, p.Tombstones, p.Expiring, dash(p.Phase), dash(purgeObstacle(p)), purgeBlockedFor(p))
		}
	}
	out := ""
	if len(pairs.rows) > 0 {
		out += "\n" + pairs.String()
	}
	if len(purges.rows) > 0 {
		out += "\n" + purges.String()
	}
	return out
}

func pairState(p *protocol.RepairPair) string {
	if p.Doing != "" {
		return p.State + ": " + p.Doing
	}
	return p.State
}

func pairNote(p *protocol.RepairPair) string {
	var out []string
	if p.Building {
		out = append(out, "being filled")
	}
	if p.Dirty {
		out = append(out, "needs a full comparison")
	}
	if p.Never {
		out = append(out, "not compared since startup")
	}
	return strings.Join(out, ", ")
}

func purgeObstacle(p *protocol.RepairPurge) string {
	out := p.Blocked
	if p.Count > 0 {
		out += fmt.Sprintf(" (%d)", p.Count)
	}
	if p.By != "" {
		out += " at " + p.By
	}
	return out
}

func purgeBlockedFor(p *protocol.RepairPurge) string {
	if p.Blocked == "" {
		return "-"
	}
	return ago(p.ForMS)
}

func newRepairStart(a *app) *cobra.Command {
	c := &cobra.Command{Use: "start", Short: "Compare replicas now, in addition to background repair", Args: cobra.NoArgs}
	c.RunE = a.withAdmin(func(ctx context.Context, admin *client.Admin, _ []string) error {
		doc, err := admin.StartRepair(ctx, ifSet(c.Flags(), "partition", c.Flags().GetInt))
		if err != nil {
			return err
		}
		g := grid{head: []string{"node", "answered", "comparisons"}, nums: []int{3}}
		for _, n := range doc.Body.Asked {
			g.add(n.Node, yes(n.Answered), n.Comparisons)
		}
		return a.show(view{doc: doc.JSON, rows: rowsAt(doc.JSON, "asked"), table: g.String, raw: g.raw})
	})
	c.Flags().Int("partition", -1, "only this partition")
	a.clientFlags(c, asTable)
	return c
}

func newRepairHints(a *app) *cobra.Command {
	c := &cobra.Command{Use: "hints", Short: "Show the hints stored for unreachable nodes", Args: cobra.NoArgs}
	c.RunE = a.withAdmin(func(ctx context.Context, admin *client.Admin, _ []string) error {
		doc, err := admin.Hints(ctx)
		if err != nil {
			return err
		}
		g := grid{head: []string{"for", "hints", "bytes", "oldest", "dirty partitions", "kept by"}, nums: []int{2, 3, 4, 5}}
		for _, t := range doc.Body.Targets {
			name := cmp.Or(t.Node, "store "+t.SID)
			g.add(name, t.Hints, bytesText(int64(t.Bytes)), ago(t.OldestAgeMS), t.DirtyPartitions, strings.Join(t.Holders, " "))
		}
		table := func() string {
			if silent := doc.Body.Silent; len(silent) > 0 {
				return g.String() + "\nno reply from: " + strings.Join(silent, " ") + "\n"
			}
			return g.String()
		}
		return a.show(view{doc: doc.JSON, rows: rowsAt(doc.JSON, "targets"), table: table, raw: g.raw})
	})
	a.clientFlags(c, asTable)
	return c
}
