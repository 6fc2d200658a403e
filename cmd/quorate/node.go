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
	return group("node", "List nodes, drain them, remove them", newNodeList(a), newNodeDrain(a), newNodeUndrain(a), newNodeRemove(a), newNodeReplace(a), newStopCheck(a))
}

func newNodeList(a *app) *cobra.Command {
	c := &cobra.Command{Use: "list", Short: "List the nodes with their share of the data", Args: cobra.NoArgs, RunE: func(c *cobra.Command, _ []string) error {
		d, _, err := a.clusterDoc(c.Context())
		if err != nil {
			return err
		}
		g := grid{head: []string{"name", "state", "zone", "partitions", "disk", "room", "raft vote", "note"}, nums: []int{4, 5, 6}}
		for _, raw := range d.Nodes {
			var n struct {
				nodeRow
				Room *int64 `json:"room_bytes"`
			}
			if _, err := decode(raw, &n); err != nil {
				return err
			}
			g.add(n.Name, n.state(), dash(n.Zone), n.Partitions, bytesText(n.Disk), roomText(n.Room), yes(n.Voter), n.Note)
		}
		return a.show(view{doc: d.Nodes, rows: items(d.Nodes), table: g.String, raw: g.raw})
	}}
	a.clientFlags(c, asTable)
	return c
}

func roomText(n *int64) string {
	if n == nil {
		return "-"
	}
	return bytesText(*n)
}

// nodeAnswer is what the node that was asked says of a change.
type nodeAnswer struct {
	Node      string `json:"node"`
	State     string `json:"state"`
	Places    int    `json:"places"`
	Operation string `json:"operation"`
}

// changeNode asks for a change of a node. All of them can be asked for twice.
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

// showNode prints the answer; text is for people.
func (a *app) showNode(d *nodeAnswer, doc json.RawMessage, text string) error {
	g := grid{}
	g.add(d.Node, d.State, d.Places)
	return a.show(view{doc: doc, table: func() string { return text + "\n" }, raw: g.raw})
}

func newNodeDrain(a *app) *cobra.Command {
	var fewerZones, wait bool
	c := &cobra.Command{Use: "drain NODE", Short: "Move everything that a node holds to others, while it serves", Args: cobra.ExactArgs(1),
		Long: `Move everything that a node holds to other nodes. It serves all the while, no request fails, and
"node undrain" takes it back at any time. When it is done, "node remove" takes the node out.

It is refused, and nothing changes, if the other nodes could not take the data, or while another
node is draining.`,
		RunE: func(c *cobra.Command, args []string) error {
			d, doc, err := a.changeNode(c.Context(), args[0], "drain", map[string]bool{"fewer_zones": fewerZones})
			if err != nil {
				return err
			}
			if err := a.showNode(d, doc, fmt.Sprintf("node %s drains: %d replicas move to other nodes; \"quorate ring moves\" shows how far it is", d.Node, d.Places)); err != nil || !wait {
				return err
			}
			_, err = a.await(c.Context(), d.Operation)
			return err
		}}
	c.Flags().BoolVar(&fewerZones, "fewer-zones", false, "partitions may end in fewer zones than now")
	c.Flags().BoolVar(&wait, "wait", false, "show the progress until it is done; Ctrl-C leaves it to go on")
	a.clientFlags(c, asTable)
	return c
}

func newNodeUndrain(a *app) *cobra.Command {
	c := &cobra.Command{Use: "undrain NODE", Short: "Take a drain back", Args: cobra.ExactArgs(1), RunE: func(c *cobra.Command, args []string) error {
		d, doc, err := a.changeNode(c.Context(), args[0], "undrain", nil)
		if err != nil {
			return err
		}
		return a.showNode(d, doc, fmt.Sprintf("node %s takes its share again; it still has %d replicas", d.Node, d.Places))
	}}
	a.clientFlags(c, asTable)
	return c
}

func newNodeRemove(a *app) *cobra.Command {
	var sure bool
	c := &cobra.Command{Use: "remove NODE", Short: "Take a drained or a lost node out of the cluster for good", Args: cobra.ExactArgs(1),
		Long: `Take a node out of the cluster for good. A drained node loses nothing with it, and its process ends.
A lost one may have acknowledged writes that nobody else has: it is removed with --yes only.
A node that runs and has data is refused: drain it first.`,
		RunE: func(c *cobra.Command, args []string) error {
			d, doc, err := a.changeNode(c.Context(), args[0], "decommission", map[string]bool{"accept_loss": sure})
			if err != nil {
				return err
			}
			return a.showNode(d, doc, removedText(d))
		}}
	c.Flags().BoolVar(&sure, "yes", false, "remove a lost node though it may hold what nobody else has")
	a.clientFlags(c, asTable)
	return c
}

func removedText(d *nodeAnswer) string {
	if d.Places > 0 {
		return fmt.Sprintf("node %s is removed; its %d replicas are rebuilt on other nodes", d.Node, d.Places)
	}
	return fmt.Sprintf("node %s is removed; its data directory can be deleted", d.Node)
}

func newNodeReplace(a *app) *cobra.Command {
	c := &cobra.Command{Use: "replace NODE", Short: "Drain a node, wait until it is empty, and remove it", Args: cobra.ExactArgs(1),
		Long: `For a machine that another one has taken over from: start the new node first, under another name,
and wait for nothing. The data goes from the old node to where there is room, which is mostly the
new one. Ctrl-C leaves the drain to go on; then call it again, or "node remove" at the end.`,
		RunE: func(c *cobra.Command, args []string) error {
			d, _, err := a.changeNode(c.Context(), args[0], "drain", nil)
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
	a.clientFlags(c, asTable)
	return c
}

func newStopCheck(a *app) *cobra.Command {
	c := &cobra.Command{Use: "stop-check NODE...", Short: "Say whether everything is served while these nodes are stopped", Args: cobra.MinimumNArgs(1),
		Long: `Say whether everything can be read and written while these nodes are stopped together.
Exit code 0: yes. 4: no, with the partitions that would suffer and the nodes to wait for.`,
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
		return "yes: everything is served without " + nodes + "\n"
	}
	const most = 10
	var b strings.Builder
	fmt.Fprintf(&b, "no: without %s %d partitions could not be read or written\n", nodes, d.Suffer)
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
		fmt.Fprintf(&b, "wait until %s serves all that it owns\n", strings.Join(d.Until, ", "))
	}
	return b.String()
}
