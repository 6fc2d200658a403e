package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quoratedb/quorate/cmd/quorate/internal/rest"
)

func newNodes(a *app) *cobra.Command {
	return group("node", "List, drain, remove and wait for nodes", newNodeList(a), newNodeDrain(a), newNodeUndrain(a), newNodeRemove(a), newNodeReplace(a), newStopCheck(a), newNodeWait(a))
}

func newNodeList(a *app) *cobra.Command {
	c := &cobra.Command{Use: "list", Short: "List the nodes with their share of the data", Args: cobra.NoArgs, RunE: func(c *cobra.Command, _ []string) error {
		d, _, err := a.clusterDoc(c.Context())
		if err != nil {
			return err
		}
		g := grid{head: []string{"name", "state", "zone", "partitions", "disk", "free", "raft vote", "note"}, nums: []int{4, 5, 6}}
		for _, raw := range d.Nodes {
			var n struct {
				nodeRow
				Free *int64 `json:"room_bytes"`
			}
			if _, err := decode(raw, &n); err != nil {
				return err
			}
			g.add(n.Name, n.state(), dash(n.Zone), n.Partitions, n.figure(bytesText(n.Disk)), freeText(n.Free), yes(n.Voter), n.Note)
		}
		return a.show(view{doc: d.Nodes, rows: items(d.Nodes), table: g.String, raw: g.raw})
	}}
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

// nodeAnswer is the reply to a request that changes a node.
type nodeAnswer struct {
	Node      string `json:"node"`
	State     string `json:"state"`
	Places    int    `json:"places"`
	Operation string `json:"operation"`
}

// changeNode requests a change to a node. All such changes are idempotent.
func (a *app) changeNode(ctx context.Context, name, action string, body map[string]bool) (*nodeAnswer, json.RawMessage, error) {
	if body == nil {
		body = map[string]bool{}
	}
	req, err := jsonRequest(http.MethodPost, "/v1/nodes/"+url.PathEscape(name)+":"+action, body)
	if err != nil {
		return nil, nil, err
	}
	req.Repeat = true
	var d nodeAnswer
	doc, err := a.read(ctx, req, &d)
	return &d, doc, err
}

// showNode prints the reply, using text for table output.
func (a *app) showNode(d *nodeAnswer, doc json.RawMessage, text string) error {
	g := grid{}
	g.add(d.Node, d.State, d.Places)
	return a.show(view{doc: doc, table: func() string { return text + "\n" }, raw: g.raw})
}

func newNodeDrain(a *app) *cobra.Command {
	var fewerZones, wait bool
	c := &cobra.Command{Use: "drain NODE", Short: "Move all data off a node while it keeps serving", Args: cobra.ExactArgs(1),
		Long: `Move all of a node's data to other nodes. The node keeps serving and no request fails. "node
undrain" cancels the drain at any time. When the drain is complete, run "node remove".

The drain is refused if the other nodes cannot hold the data or another node is draining.`,
		RunE: func(c *cobra.Command, args []string) error {
			d, doc, err := a.changeNode(c.Context(), args[0], "drain", map[string]bool{"fewer_zones": fewerZones})
			if err != nil {
				return err
			}
			if err := a.showNode(d, doc, fmt.Sprintf("node %s is draining: %d replicas move to other nodes; \"quorate ring moves\" shows the progress", d.Node, d.Places)); err != nil {
				return err
			}
			if !wait {
				a.sayWait(c.Context(), d.Operation)
				return nil
			}
			_, err = a.await(c.Context(), d.Operation)
			return err
		}}
	c.Flags().BoolVar(&fewerZones, "fewer-zones", false, "allow partitions to span fewer zones than they do now")
	c.Flags().BoolVar(&wait, "wait", false, "show progress until the drain finishes; Ctrl-C stops waiting, but the drain continues")
	a.clientFlags(c, asTable)
	return c
}

func newNodeUndrain(a *app) *cobra.Command {
	c := &cobra.Command{Use: "undrain NODE", Short: "Cancel a drain", Args: cobra.ExactArgs(1), RunE: func(c *cobra.Command, args []string) error {
		d, doc, err := a.changeNode(c.Context(), args[0], "undrain", nil)
		if err != nil {
			return err
		}
		return a.showNode(d, doc, fmt.Sprintf("node %s is no longer draining; it still has %d replicas", d.Node, d.Places))
	}}
	a.clientFlags(c, asTable)
	return c
}

func newNodeRemove(a *app) *cobra.Command {
	var sure bool
	c := &cobra.Command{Use: "remove NODE", Short: "Permanently remove a drained or lost node from the cluster", Args: cobra.ExactArgs(1),
		Long: `Permanently remove a node from the cluster. Removing a drained node loses no data, and its
process exits. A lost node may hold the only copy of acknowledged writes, so removing it
requires --yes. A running node that still has data must be drained first.`,
		RunE: func(c *cobra.Command, args []string) error {
			d, doc, err := a.changeNode(c.Context(), args[0], "decommission", map[string]bool{"accept_loss": sure})
			if err != nil {
				return err
			}
			return a.showNode(d, doc, removedText(d))
		}}
	c.Flags().BoolVar(&sure, "yes", false, "remove a lost node even though it may hold the only copy of some writes")
	a.clientFlags(c, asTable)
	return c
}

func removedText(d *nodeAnswer) string {
	if d.Places > 0 {
		return fmt.Sprintf("node %s is removed; its %d replicas are being rebuilt on other nodes", d.Node, d.Places)
	}
	return fmt.Sprintf("node %s is removed; its data directory can be deleted", d.Node)
}

func newNodeReplace(a *app) *cobra.Command {
	var fewerZones bool
	c := &cobra.Command{Use: "replace NODE", Short: "Drain a node, wait until it is empty, and remove it", Args: cobra.ExactArgs(1),
		Long: `Retire a node in favour of a new machine. First start the new node under a different name;
you need not wait for it to fill. The old node's data moves to nodes with spare capacity,
mostly to the new one.

After Ctrl-C the drain continues. Run this command again, or run "node remove" when the
drain is complete.`,
		RunE: func(c *cobra.Command, args []string) error {
			d, _, err := a.changeNode(c.Context(), args[0], "drain", map[string]bool{"fewer_zones": fewerZones})
			if err != nil {
				return err
			}
			done, err := a.await(c.Context(), d.Operation)
			if err != nil || !done {
				return err
			}
			d, doc, err := a.changeNode(c.Context(), args[0], "decommission", nil)
			if err != nil {
				return err
			}
			return a.showNode(d, doc, removedText(d))
		}}
	c.Flags().BoolVar(&fewerZones, "fewer-zones", false, "allow partitions to span fewer zones than they do now")
	a.clientFlags(c, asTable)
	return c
}

func newStopCheck(a *app) *cobra.Command {
	c := &cobra.Command{Use: "stop-check NODE...", Short: "Check whether these nodes can be stopped safely", Args: cobra.MinimumNArgs(1),
		Long: `Check whether all data stays readable and writable if these nodes are stopped together. The
exit code is 0 if it does. Otherwise it is 4, and the output lists the affected partitions
and the nodes to wait for.`,
		RunE: func(c *cobra.Command, args []string) error {
			var d stopDoc
			doc, err := a.read(c.Context(), rest.Request{Method: http.MethodGet, Path: "/v1/cluster/safe-to-stop", Query: url.Values{"nodes": {strings.Join(args, ",")}}}, &d)
			if err != nil {
				return err
			}
			g := grid{}
			g.add(d.Safe, d.Suffer)
			if err := a.show(view{doc: doc, table: d.String, raw: g.raw}); err != nil || d.Safe {
				return err
			}
			return &reported{&coded{exitConflict, fmt.Errorf("it is not safe to stop %s", strings.Join(args, ", "))}}
		}}
	a.clientFlags(c, asTable)
	return c
}

type stopDoc struct {
	Safe       bool     `json:"safe"`
	Nodes      []string `json:"nodes"`
	Suffer     int      `json:"suffer"`
	Why        []string `json:"why"`
	Until      []string `json:"until"`
	Partitions []struct {
		Partition int    `json:"partition"`
		Why       string `json:"why"`
	} `json:"partitions"`
}

func (d *stopDoc) String() string {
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
		fmt.Fprintf(&b, "wait until %s serves all of its partitions: quorate node wait %s\n", strings.Join(d.Until, ", "), strings.Join(d.Until, " "))
	}
	return b.String()
}
