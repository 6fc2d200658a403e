package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/protocol"
)

func newNodes(a *app) *cobra.Command {
	return group("node", "List, drain, remove and wait for nodes",
		newNodeList(a), newNodeDrain(a), newNodeUndrain(a), newNodeRemove(a), newNodeReplace(a), newStopCheck(a), newNodeWait(a))
}

func newNodeList(a *app) *cobra.Command {
	c := &cobra.Command{Use: "list", Short: "List the nodes with their share of the data", Args: cobra.NoArgs}
	c.RunE = a.withAdmin(func(ctx context.Context, admin *client.Admin, _ []string) error {
		doc, err := admin.Status(ctx)
		if err != nil {
			return err
		}
		g := grid{head: []string{"name", "state", "zone", "partitions", "disk", "free", "raft vote", "note"}, nums: []int{4, 5, 6}}
		for _, n := range doc.Body.Nodes {
			disk := nodeFigure(&n, bytesText(n.DiskBytes))
			g.add(n.Name, stateText(&n), dash(n.Zone), n.Partitions, disk, freeText(n.RoomBytes), yes(n.Voter), n.Note)
		}
		nodes := rowsAt(doc.JSON, "nodes")
		return a.show(view{doc: nodes, rows: nodes, table: g.String, raw: g.raw})
	})
	a.clientFlags(c, asTable)
	return c
}

func freeText(n *int64) string {
	if n == nil {
		return "-"
	}
	if *n < 0 { // less than moves must leave free
		return "-" + bytesText(-*n)
	}
	return bytesText(*n)
}

// showNode prints the reply, using text for table output.
func (a *app) showNode(doc *client.Document[protocol.NodeChange], text string) error {
	g := grid{}
	g.add(doc.Body.Node, doc.Body.State, doc.Body.Places)
	return a.show(view{doc: doc.JSON, table: func() string { return text + "\n" }, raw: g.raw})
}

func newNodeDrain(a *app) *cobra.Command {
	var fewerZones, wait bool
	c := &cobra.Command{
		Use:   "drain NODE",
		Short: "Move all data off a node while it keeps serving",
		Args:  cobra.ExactArgs(1),
		Long: `Move all of a node's data to other nodes. The node keeps serving and no request fails. "node
undrain" cancels the drain at any time. When the drain is complete, run "node remove".

The drain is refused if the other nodes cannot hold the data or another node is draining.`,
	}
	c.RunE = a.withAdmin(func(ctx context.Context, admin *client.Admin, args []string) error {
		doc, err := admin.DrainNode(ctx, args[0], protocol.NodeChangeRequest{FewerZones: fewerZones})
		if err != nil {
			return err
		}
		d := &doc.Body
		text := fmt.Sprintf("node %s is draining: %d replicas move to other nodes; \"quorate ring moves\" shows the progress",
			d.Node, d.Places)
		if err := a.showNode(doc, text); err != nil {
			return err
		}
		if !wait {
			a.sayWait(ctx, admin, d.Operation)
			return nil
		}
		_, err = a.await(ctx, admin, d.Operation)
		return err
	})
	c.Flags().BoolVar(&fewerZones, "fewer-zones", false, "allow partitions to span fewer zones than they do now")
	c.Flags().BoolVar(&wait, "wait", false, "show progress until the drain finishes; Ctrl-C stops waiting, but the drain continues")
	a.clientFlags(c, asTable)
	return c
}

func newNodeUndrain(a *app) *cobra.Command {
	c := &cobra.Command{Use: "undrain NODE", Short: "Cancel a drain", Args: cobra.ExactArgs(1)}
	c.RunE = a.withAdmin(func(ctx context.Context, admin *client.Admin, args []string) error {
		doc, err := admin.UndrainNode(ctx, args[0])
		if err != nil {
			return err
		}
		return a.showNode(doc, fmt.Sprintf("node %s is no longer draining; it still has %d replicas", doc.Body.Node, doc.Body.Places))
	})
	a.clientFlags(c, asTable)
	return c
}

func newNodeRemove(a *app) *cobra.Command {
	var sure bool
	c := &cobra.Command{
		Use:   "remove NODE",
		Short: "Permanently remove a drained or lost node from the cluster",
		Args:  cobra.ExactArgs(1),
		Long: `Permanently remove a node from the cluster. Removing a drained node loses no data, and its
process exits. A lost node may hold the only copy of acknowledged writes, so removing it
requires --yes. A running node that still has data must be drained first.`,
	}
	c.RunE = a.withAdmin(func(ctx context.Context, admin *client.Admin, args []string) error {
		doc, err := admin.RemoveNode(ctx, args[0], protocol.NodeChangeRequest{AcceptLoss: sure})
		if err != nil {
			return err
		}
		return a.showNode(doc, removedText(&doc.Body))
	})
	c.Flags().BoolVar(&sure, "yes", false, "remove a lost node even though it may hold the only copy of some writes")
	a.clientFlags(c, asTable)
	return c
}

func removedText(d *protocol.NodeChange) string {
	if d.Places > 0 {
		return fmt.Sprintf("node %s is removed; its %d replicas are being rebuilt on other nodes", d.Node, d.Places)
	}
	return fmt.Sprintf("node %s is removed; its data directory can be deleted", d.Node)
}

func newNodeReplace(a *app) *cobra.Command {
	var fewerZones bool
	c := &cobra.Command{
		Use:   "replace NODE",
		Short: "Drain a node, wait until it is empty, and remove it",
		Args:  cobra.ExactArgs(1),
		Long: `Retire a node in favour of a new machine. First start the new node under a different name;
you need not wait for it to fill. The old node's data moves to nodes with spare capacity,
mostly to the new one.

After Ctrl-C the drain continues. Run this command again, or run "node remove" when the
drain is complete.`,
	}
	c.RunE = a.withAdmin(func(ctx context.Context, admin *client.Admin, args []string) error {
		drain, err := admin.DrainNode(ctx, args[0], protocol.NodeChangeRequest{FewerZones: fewerZones})
		if err != nil {
			return err
		}
		done, err := a.await(ctx, admin, drain.Body.Operation)
		if err != nil || !done {
			return err
		}
		doc, err := admin.RemoveNode(ctx, args[0], protocol.NodeChangeRequest{})
		if err != nil {
			return err
		}
		return a.showNode(doc, removedText(&doc.Body))
	})
	c.Flags().BoolVar(&fewerZones, "fewer-zones", false, "allow partitions to span fewer zones than they do now")
	a.clientFlags(c, asTable)
	return c
}

func newStopCheck(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "stop-check NODE...",
		Short: "Check whether these nodes can be stopped safely",
		Args:  cobra.MinimumNArgs(1),
		Long: `Check whether all data stays readable and writable if these nodes are stopped together. The
exit code is 0 if it does. Otherwise it is 4, and the output lists the affected partitions
and the nodes to wait for.`,
	}
	c.RunE = a.withAdmin(func(ctx context.Context, admin *client.Admin, args []string) error {
		doc, err := admin.SafeToStop(ctx, args...)
		if err != nil {
			return err
		}
		verdict := &doc.Body
		g := grid{}
		g.add(verdict.Safe, verdict.Suffer)
		err = a.show(view{doc: doc.JSON, table: func() string { return stopVerdictText(verdict) }, raw: g.raw})
		if err != nil || verdict.Safe {
			return err
		}
		return &reported{&coded{exitConflict, fmt.Errorf("it is not safe to stop %s", strings.Join(args, ", "))}}
	})
	a.clientFlags(c, asTable)
	return c
}

func stopVerdictText(d *protocol.StopVerdict) string {
	nodes := strings.Join(d.Nodes, ", ")
	if d.Safe {
		return "yes: all data stays available without " + nodes + "\n"
	}
	const most = 10
	var b strings.Builder
	if d.Suffer > 0 {
		fmt.Fprintf(&b, "no: without %s %d partitions could not be read or written\n", nodes, d.Suffer)
	} else {
		fmt.Fprintf(&b, "no: it is not safe to stop %s\n", nodes)
	}
	for _, p := range d.Partitions[:min(most, len(d.Partitions))] {
		fmt.Fprintf(&b, "  partition %d: %s\n", p.Partition, p.Why)
	}
	if d.Suffer > most {
		fmt.Fprintf(&b, "  and %d more\n", d.Suffer-most)
	}
	for _, why := range d.Why {
		fmt.Fprintf(&b, "  %s\n", why)
	}
	if len(d.Until) > 0 {
		fmt.Fprintf(&b, "wait until %s serves all of its partitions: quorate node wait %s\n",
			strings.Join(d.Until, ", "), strings.Join(d.Until, " "))
	}
	return b.String()
}
