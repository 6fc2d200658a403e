package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/cmd/quorate/internal/term"
	"github.com/quoratedb/quorate/protocol"
)

func newCluster(a *app) *cobra.Command {
	c := &cobra.Command{Use: "cluster", Short: "Show a summary of the cluster's state", Args: cobra.NoArgs}
	c.RunE = a.withAdmin(func(ctx context.Context, admin *client.Admin, _ []string) error {
		doc, err := admin.Status(ctx)
		if err != nil {
			return err
		}
		status := &doc.Body
		table := func() string {
			text := clusterSummary(status) + "\n" + nodeTable(status.Nodes)
			if a.colours(a.outTTY) {
				text = term.Highlight(text)
			}
			return text + nodeNotes(status.Nodes) + inactiveText(inactivePartitions(status))
		}
		return a.show(view{doc: doc.JSON, rows: rowsAt(doc.JSON, "nodes"), table: table, raw: nodeGrid(status.Nodes).raw})
	})
	a.clientFlags(c, asTable)
	return c
}

// inactivePartitions returns the partitions listed as having no active primary.
func inactivePartitions(d *protocol.ClusterStatus) (out []inactive) {
	if d.Strong != nil {
		for _, p := range d.Strong.Inactive {
			out = append(out, inactive{p.ID, p.Epoch, orEmpty(p.Primary), p.Why})
		}
	}
	return out
}

// clusterSummary returns the lines above the table of nodes.
func clusterSummary(d *protocol.ClusterStatus) string {
	nodes := d.Nodes
	p := d.Partitions
	leader := d.RaftLeader
	if leader == "" {
		leader = "none"
	}
	g := grid{}
	if d.Waiting != "" {
		g.add("no ring yet", d.Waiting)
	}
	g.add("ring version", d.RingVersion)
	g.add("raft leader", leader)
	if versions := versionText(nodes); versions != "" {
		g.add("version", versions)
	}
	g.add("partitions", fmt.Sprintf("%d: %d ok, %d degraded, %d below quorum, %d lost", p.Total, p.OK, p.Degraded, p.BelowQuorum, p.Lost))
	if d.Strong != nil && d.Strong.Partitions > 0 {
		g.add("primaries", fmt.Sprintf("%d: %d active, %d not", d.Strong.Partitions, d.Strong.Active, d.Strong.Partitions-d.Strong.Active))
	}
	if l := d.PossibleLoss; l != nil {
		g.add("possible loss", lossText(l.Eventual, "eventual")+lossText(l.Strong, "strong")+"accepted by an operator")
	}
	hints := fmt.Sprintf("%d pending (%s)", d.Hints.Pending, bytesText(int64(d.Hints.Bytes)))
	if d.Hints.DirtyPartitions > 0 {
		hints += fmt.Sprintf("; %d partitions await a full comparison (not included in the repair debt)", d.Hints.DirtyPartitions)
	}
	g.add("hints", hints+withoutSilent(nodes))
	g.add("repair debt", fmt.Sprintf("%d keys", d.Repair.DebtKeys)+withoutSilent(nodes))
	if disk := diskText(nodes); disk != "" {
		g.add("disk", disk+withoutSilent(nodes))
	}
	if d.TrustMode != "" && d.TrustMode != protocol.TrustOff {
		g.add("trust mode", d.TrustMode)
	}
	if open := openNodes(nodes); open != nil {
		g.add("unprotected", strings.Join(open, ", ")+": reachable from other machines without credentials; see docs/SECURITY.md")
	}
	if d.StoresLeft != nil {
		g.add("stores left", fmt.Sprintf(`%d more new nodes or disks can ever join; see "The limit of stores" in docs/OPERATIONS.md`,
			*d.StoresLeft))
	}
	for _, c := range d.Foreign {
		g.add("other cluster", fmt.Sprintf("%s: node %s at %s was refused by %s; check --join",
			c.Cluster, c.Node, c.Address, strings.Join(c.SeenBy, ", ")))
	}
	if d.Testing != nil {
		g.add("testing is on", strings.Join(d.Testing, ", "))
	}
	return g.wrapped()
}

// versionText returns the nodes' version or, during an upgrade, who runs which.
func versionText(nodes []protocol.NodeStatus) string {
	names := map[string][]string{}
	for _, n := range nodes {
		if n.Version != "" {
			names[n.Version] = append(names[n.Version], n.Name)
		}
	}
	versions := sortedKeys(names)
	if len(versions) > 1 {
		for i, v := range versions {
			versions[i] += " on " + strings.Join(names[v], ", ")
		}
	}
	return strings.Join(versions, "; ")
}

// openNodes returns the nodes that other machines can use without credentials.
func openNodes(nodes []protocol.NodeStatus) (names []string) {
	for _, n := range nodes {
		if n.Open {
			names = append(names, n.Name)
		}
	}
	return names
}

// diskText sums the disk usage that the nodes reported. It returns "" if none did.
func diskText(nodes []protocol.NodeStatus) string {
	var all, dead int64
	var reclaiming []string
	for _, n := range nodes {
		all += n.DiskBytes
		dead += n.DeadBytes
		if n.Reclaiming {
			reclaiming = append(reclaiming, n.Name)
		}
	}
	if all == 0 {
		return ""
	}
	text := fmt.Sprintf("%s live, %s dead", bytesText(all-dead), bytesText(dead))
	if len(reclaiming) > 0 {
		text += "; reclaiming on " + strings.Join(reclaiming, ", ")
	}
	return text
}

// lossText lists the first few partitions that may have lost data.
func lossText(partitions []int, mode string) string {
	const most = 12
	if len(partitions) == 0 {
		return ""
	}
	out := fmt.Sprintf("%d partitions of %s buckets:", len(partitions), mode)
	for _, p := range partitions[:min(most, len(partitions))] {
		out += fmt.Sprintf(" %d", p)
	}
	if len(partitions) > most {
		out += " ..."
	}
	return out + "; "
}

// nodeFigure returns a value that the node reports about itself, or "-" if it has not reported.
func nodeFigure(n *protocol.NodeStatus, v any) any {
	if n.Version == "" {
		return "-"
	}
	return v
}

// withoutSilent qualifies a total to which some nodes have not contributed.
func withoutSilent(nodes []protocol.NodeStatus) string {
	var names []string
	for _, n := range nodes {
		if n.Version == "" && n.State != protocol.NodeRetired {
			names = append(names, n.Name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "; no reply from " + strings.Join(names, ", ")
}

// stateWord returns a node's state, but does not call a node up that has not answered.
func stateWord(n *protocol.NodeStatus) string {
	if n.Silent {
		return "not answering"
	}
	return string(n.State)
}

// stateText returns a node's state and, if the node is down, since when.
func stateText(n *protocol.NodeStatus) string {
	if n.DownSince != nil {
		return string(n.State) + " since " + n.DownSince.Format(time.RFC3339Nano)
	}
	return stateWord(n)
}

// nodeGrid has the columns of raw output.
func nodeGrid(nodes []protocol.NodeStatus) *grid {
	g := &grid{}
	for _, n := range nodes {
		g.add(n.Name, stateText(&n), dash(n.Zone), dash(n.Version), n.Partitions, n.Hints, yes(n.Voter), dash(n.API), n.Note)
	}
	return g
}

// nodeTable shows the nodes in one table, or in two if long names and addresses make it too wide.
func nodeTable(nodes []protocol.NodeStatus) string {
	all := grid{head: []string{"name", "state", "partitions", "hints", "voter", "zone", "api"}, nums: []int{3, 4}}
	what := grid{head: all.head[:5], nums: all.nums}
	where := grid{head: []string{"name", "zone", "api"}}
	for _, n := range nodes {
		row := []any{n.Name, stateWord(&n), n.Partitions, nodeFigure(&n, n.Hints), yes(n.Voter), dash(n.Zone), dash(n.API)}
		all.add(row...)
		what.add(row[:5]...)
		where.add(n.Name, row[5], row[6])
	}
	if text := all.String(); term.Fits(text) {
		return text
	}
	return what.String() + "\n" + where.String()
}

// nodeNotes says since when nodes are down, and what else there is to know about them.
func nodeNotes(nodes []protocol.NodeStatus) string {
	g := grid{}
	for _, n := range nodes {
		if n.DownSince != nil {
			g.add(n.Name, stateText(&n))
		}
		if n.Note != "" {
			g.add(n.Name, n.Note)
		}
	}
	if g.rows == nil {
		return ""
	}
	return "\n" + g.wrapped()
}

func newRing(a *app) *cobra.Command {
	c := &cobra.Command{Use: "ring", Short: "Show which nodes own which partitions", Args: cobra.NoArgs}
	c.RunE = a.withAdmin(func(ctx context.Context, admin *client.Admin, _ []string) error {
		doc, err := admin.Ring(ctx)
		if err != nil {
			return err
		}
		g := grid{head: []string{"partition", "epoch", "primary", "replicas"}, nums: []int{1, 2}}
		for _, p := range doc.Body.Partitions {
			g.add(p.ID, p.Epoch, dash(orEmpty(p.Primary)), strings.Join(p.Replicas, " "))
		}
		title := fmt.Sprintf("ring version %d", doc.Body.Version)
		if doc.Body.HomeZone != "" {
			title += ", home zone " + doc.Body.HomeZone
		}
		table := func() string { return title + "\n\n" + g.String() }
		return a.show(view{doc: doc.JSON, rows: rowsAt(doc.JSON, "partitions"), table: table, raw: g.raw})
	})
	a.clientFlags(c, asTable)
	c.AddCommand(newLocate(a), newPrimaries(a), newMovePrimary(a), newRecover(a), newPlan(a), newApply(a), newReplicas(a), newMoves(a),
		newHomeZone(a),
		newMovesAction(a, "pause", (*client.Admin).PauseMoves, "Stop starting new moves; moves in progress finish"),
		newMovesAction(a, "resume", (*client.Admin).ResumeMoves, "Resume starting moves"),
		newMovesAction(a, "abort", (*client.Admin).CancelMoves, "Cancel the moves in progress and start no new ones"))
	return c
}

func dash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}

func newLocate(a *app) *cobra.Command {
	var f kvFlags
	c := &cobra.Command{Use: "locate KEY", Short: "Show which nodes hold a key", Args: cobra.ExactArgs(1)}
	c.RunE = a.withAdmin(func(ctx context.Context, admin *client.Admin, args []string) error {
		key, err := f.key(args[0])
		if err != nil {
			return err
		}
		doc, err := admin.Locate(ctx, f.bucket, key)
		if err != nil {
			return err
		}
		at := &doc.Body
		g := grid{head: []string{"partition", "epoch", "primary", "replicas", "fallbacks"}, nums: []int{1, 2}}
		g.add(at.Partition, at.Epoch, dash(orEmpty(at.Primary)), strings.Join(at.Replicas, " "), dash(strings.Join(at.Fallbacks, " ")))
		return a.show(view{doc: doc.JSON, table: g.String, raw: g.raw})
	})
	f.addKey(c)
	a.clientFlags(c, asTable)
	return c
}
