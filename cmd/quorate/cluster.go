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
	"github.com/quoratedb/quorate/cmd/quorate/internal/term"
)

type clusterDoc struct {
	RingVersion uint64            `json:"ring_version"`
	RaftLeader  string            `json:"raft_leader"`
	Nodes       []json.RawMessage `json:"nodes"`
	Partitions  struct {
		Total       int `json:"total"`
		OK          int `json:"ok"`
		Degraded    int `json:"degraded"`
		BelowQuorum int `json:"below_quorum"`
		Lost        int `json:"lost"`
	} `json:"partitions"`
	Strong *struct {
		Partitions int `json:"partitions"`
		Active     int `json:"active"`
		Inactive   []struct {
			ID      int    `json:"id"`
			Epoch   uint64 `json:"epoch"`
			Primary string `json:"primary"`
			Why     string `json:"why"`
		} `json:"inactive"`
	} `json:"strong"`
	Hints struct {
		Pending int64 `json:"pending"`
		Bytes   int64 `json:"bytes"`
		Dirty   int   `json:"dirty_partitions"`
	} `json:"hints"`
	Waiting   string `json:"waiting"`
	TrustMode string `json:"trust_mode"`
	Repair    struct {
		DebtKeys int64 `json:"debt_keys"`
	} `json:"repair"`
	PossibleLoss *struct {
		Eventual []int `json:"eventual"`
		Strong   []int `json:"strong"`
	} `json:"possible_loss"`
	Foreign []struct {
		Cluster string   `json:"cluster"`
		Node    string   `json:"node"`
		Address string   `json:"address"`
		SeenBy  []string `json:"seen_by"`
	} `json:"foreign_clusters"`
	Testing []string `json:"testing"`
}

func newCluster(a *app) *cobra.Command {
	c := &cobra.Command{Use: "cluster", Short: "Show a summary of the cluster's state", Args: cobra.NoArgs, RunE: func(c *cobra.Command, _ []string) error {
		d, doc, err := a.clusterDoc(c.Context())
		if err != nil {
			return err
		}
		nodes, err := d.nodes()
		if err != nil {
			return err
		}
		return a.show(view{doc: doc, rows: items(d.Nodes), raw: nodeGrid(nodes).raw, table: func() string {
			text := d.head(nodes) + "\n" + nodeTable(nodes)
			if a.colours(a.outTTY) {
				text = term.Highlight(text)
			}
			return text + nodeNotes(nodes) + inactiveText(d.inactive())
		}})
	}}
	a.clientFlags(c, asTable)
	return c
}

// clusterDoc fetches the cluster state and returns it both decoded and raw.
func (a *app) clusterDoc(ctx context.Context) (*clusterDoc, json.RawMessage, error) {
	var d clusterDoc
	doc, err := a.read(ctx, rest.Request{Method: http.MethodGet, Path: "/v1/cluster"}, &d)
	return &d, doc, err
}

func (d *clusterDoc) nodes() ([]nodeRow, error) {
	nodes := make([]nodeRow, len(d.Nodes))
	for i, raw := range d.Nodes {
		if _, err := decode(raw, &nodes[i]); err != nil {
			return nil, err
		}
	}
	return nodes, nil
}

// inactive returns the partitions listed as having no active primary.
func (d *clusterDoc) inactive() (out []inactive) {
	if d.Strong != nil {
		for _, p := range d.Strong.Inactive {
			out = append(out, inactive{p.ID, p.Epoch, p.Primary, p.Why})
		}
	}
	return out
}

func (d *clusterDoc) head(nodes []nodeRow) string {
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
	hints := fmt.Sprintf("%d pending (%s)", d.Hints.Pending, bytesText(d.Hints.Bytes))
	if d.Hints.Dirty > 0 {
		hints += fmt.Sprintf("; %d partitions await a full comparison (not included in the repair debt)", d.Hints.Dirty)
	}
	g.add("hints", hints+withoutSilent(nodes))
	g.add("repair debt", fmt.Sprintf("%d keys", d.Repair.DebtKeys)+withoutSilent(nodes))
	if disk := diskText(nodes); disk != "" {
		g.add("disk", disk+withoutSilent(nodes))
	}
	if d.TrustMode != "" && d.TrustMode != "off" {
		g.add("trust mode", d.TrustMode)
	}
	if open := openNodes(nodes); open != nil {
		g.add("unprotected", strings.Join(open, ", ")+": reachable from other machines without credentials; see docs/SECURITY.md")
	}
	for _, c := range d.Foreign {
		g.add("other cluster", fmt.Sprintf("%s: node %s at %s was refused by %s; check --join", c.Cluster, c.Node, c.Address, strings.Join(c.SeenBy, ", ")))
	}
	if d.Testing != nil {
		g.add("testing is on", strings.Join(d.Testing, ", "))
	}
	return g.wrapped()
}

// versionText returns the nodes' version or, during an upgrade, who runs which.
func versionText(nodes []nodeRow) string {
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
func openNodes(nodes []nodeRow) (names []string) {
	for _, n := range nodes {
		if n.Open {
			names = append(names, n.Name)
		}
	}
	return names
}

// diskText sums the disk usage that the nodes reported. It returns "" if none did.
func diskText(nodes []nodeRow) string {
	var all, dead int64
	var reclaiming []string
	for _, n := range nodes {
		all, dead = all+n.Disk, dead+n.Dead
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

type nodeRow struct {
	Name       string `json:"name"`
	State      string `json:"state"`
	Alive      *bool  `json:"alive"`
	DownSince  string `json:"down_since"`
	Zone       string `json:"zone"`
	Version    string `json:"version"`
	API        string `json:"api"`
	Voter      bool   `json:"voter"`
	Open       bool   `json:"open"`
	Partitions int    `json:"partitions"`
	Hints      uint64 `json:"hints"`
	Disk       int64  `json:"disk_bytes"`
	Dead       int64  `json:"dead_bytes"`
	Reclaiming bool   `json:"reclaiming"`
	Note       string `json:"note"`
	Behind     int    `json:"behind_partitions"`
	Silent     bool   `json:"silent"`
}

// figure returns a value that the node reports about itself, or "-" if it has not reported.
func (n *nodeRow) figure(v any) any {
	if n.Version == "" {
		return "-"
	}
	return v
}

// withoutSilent qualifies a total to which some nodes have not contributed.
func withoutSilent(nodes []nodeRow) string {
	var names []string
	for _, n := range nodes {
		if n.Version == "" && n.State != "retired" {
			names = append(names, n.Name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "; no reply from " + strings.Join(names, ", ")
}

// word returns the node's state.
func (n *nodeRow) word() string {
	if n.State == "up" && n.Alive != nil && !*n.Alive { // as reported by older versions
		return "down"
	}
	return n.State
}

// shownWord is like word, but does not call a node up that has not answered.
func (n *nodeRow) shownWord() string {
	if n.Silent {
		return "not answering"
	}
	return n.word()
}

// state returns the node's state and, if the node is down, since when.
func (n *nodeRow) state() string {
	if n.DownSince != "" {
		return n.word() + " since " + n.DownSince
	}
	return n.shownWord()
}

// nodeGrid has the columns of raw output.
func nodeGrid(nodes []nodeRow) *grid {
	g := &grid{}
	for _, n := range nodes {
		g.add(n.Name, n.state(), dash(n.Zone), dash(n.Version), n.Partitions, n.Hints, yes(n.Voter), dash(n.API), n.Note)
	}
	return g
}

// nodeTable shows the nodes in one table, or in two if long names and addresses make it too wide.
func nodeTable(nodes []nodeRow) string {
	all := grid{head: []string{"name", "state", "partitions", "hints", "voter", "zone", "api"}, nums: []int{3, 4}}
	what := grid{head: all.head[:5], nums: all.nums}
	where := grid{head: []string{"name", "zone", "api"}}
	for _, n := range nodes {
		row := []any{n.Name, n.shownWord(), n.Partitions, n.figure(n.Hints), yes(n.Voter), dash(n.Zone), dash(n.API)}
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
func nodeNotes(nodes []nodeRow) string {
	g := grid{}
	for _, n := range nodes {
		if n.DownSince != "" {
			g.add(n.Name, n.state())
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

type partitionRow struct {
	ID       int      `json:"id"`
	Epoch    uint64   `json:"epoch"`
	Primary  string   `json:"primary"`
	Replicas []string `json:"replicas"`
}

func newRing(a *app) *cobra.Command {
	c := &cobra.Command{Use: "ring", Short: "Show which nodes own which partitions", Args: cobra.NoArgs, RunE: func(c *cobra.Command, _ []string) error {
		var d struct {
			RingVersion uint64            `json:"ring_version"`
			Partitions  []json.RawMessage `json:"partitions"`
		}
		doc, err := a.read(c.Context(), rest.Request{Method: http.MethodGet, Path: "/v1/cluster/ring"}, &d)
		if err != nil {
			return err
		}
		g := grid{head: []string{"partition", "epoch", "primary", "replicas"}, nums: []int{1, 2}}
		for _, raw := range d.Partitions {
			var p partitionRow
			if _, err := decode(raw, &p); err != nil {
				return err
			}
			g.add(p.ID, p.Epoch, dash(p.Primary), strings.Join(p.Replicas, " "))
		}
		return a.show(view{doc: doc, rows: items(d.Partitions), raw: g.raw,
			table: func() string { return fmt.Sprintf("ring version %d\n\n%s", d.RingVersion, g.String()) }})
	}}
	a.clientFlags(c, asTable)
	c.AddCommand(newLocate(a), newPrimaries(a), newMovePrimary(a), newRecover(a), newPlan(a), newApply(a), newReplicas(a), newMoves(a),
		newMovesAction(a, "pause", "pause", "Stop starting new moves; moves in progress finish"),
		newMovesAction(a, "resume", "resume", "Resume starting moves"),
		newMovesAction(a, "abort", "cancel", "Cancel the moves in progress and start no new ones"))
	return c
}

func dash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}

func newLocate(a *app) *cobra.Command {
	var bucket string
	var key64 bool
	c := &cobra.Command{Use: "locate KEY", Short: "Show which nodes hold a key", Args: cobra.ExactArgs(1), RunE: func(c *cobra.Command, args []string) error {
		q := url.Values{"bucket": {bucket}, "key": {args[0]}}
		if key64 {
			q = url.Values{"bucket": {bucket}, "key64": {args[0]}}
		}
		var d struct {
			Partition int      `json:"partition"`
			Epoch     uint64   `json:"epoch"`
			Primary   string   `json:"primary"`
			Replicas  []string `json:"replicas"`
			Fallbacks []string `json:"fallbacks"`
		}
		doc, err := a.read(c.Context(), rest.Request{Method: http.MethodGet, Path: "/v1/cluster/locate", Query: q}, &d)
		if err != nil {
			return err
		}
		g := grid{head: []string{"partition", "epoch", "primary", "replicas", "fallbacks"}, nums: []int{1, 2}}
		g.add(d.Partition, d.Epoch, dash(d.Primary), strings.Join(d.Replicas, " "), dash(strings.Join(d.Fallbacks, " ")))
		return a.show(view{doc: doc, table: g.String, raw: g.raw})
	}}
	c.Flags().StringVarP(&bucket, "bucket", "b", "default", "bucket")
	c.Flags().BoolVar(&key64, "key64", false, "KEY is base64url-encoded (for binary keys)")
	a.clientFlags(c, asTable)
	return c
}
