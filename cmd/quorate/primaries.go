package main

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/cmd/quorate/internal/connect"
	"github.com/quoratedb/quorate/protocol"
)

// nodePrimaries counts one node's roles in strong partitions.
type nodePrimaries struct {
	Node      string `json:"node"`
	Primaries int    `json:"primaries"`
	Active    int    `json:"active"`
	Member    int    `json:"member"`
	Learning  int    `json:"learning"`
}

// inactive describes a partition whose primary is not serving.
type inactive struct {
	Partition int    `json:"partition"`
	Epoch     uint64 `json:"epoch"`
	Primary   string `json:"primary"`
	Why       string `json:"why,omitempty"`
}

type primariesDoc struct {
	RingVersion uint64          `json:"ring_version"`
	Partitions  int             `json:"partitions"` // partitions that have a primary
	Active      int             `json:"active"`
	Nodes       []nodePrimaries `json:"nodes"`
	Inactive    []inactive      `json:"inactive"`
}

// countPrimaries counts each node's roles. The ring names the primaries. Whether a primary and enough members
// are reachable comes from now, the view of the queried node.
func countPrimaries(r *protocol.Ring, now *protocol.ClusterStatus) *primariesDoc {
	why := map[int]string{}
	for _, p := range inactivePartitions(now) {
		why[p.Partition] = p.Why
	}
	d := &primariesDoc{RingVersion: r.Version, Nodes: []nodePrimaries{}, Inactive: []inactive{}}
	at := map[string]*nodePrimaries{}
	count := func(name string) *nodePrimaries {
		if at[name] == nil {
			at[name] = &nodePrimaries{Node: name}
		}
		return at[name]
	}
	for _, n := range r.Nodes {
		if n.State != "retired" {
			count(n.Name)
		}
	}
	for i := range r.Partitions {
		p := &r.Partitions[i]
		if p.Strong == nil {
			continue
		}
		d.Partitions++
		lead := count(orEmpty(p.Primary))
		lead.Primaries++
		if reason, not := why[p.ID]; p.Strong.Active && !not {
			d.Active++
			lead.Active++
		} else {
			d.Inactive = append(d.Inactive, inactive{p.ID, p.Strong.Epoch, orEmpty(p.Primary), reason})
		}
		for _, name := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(p.Strong.Sets...)))) {
			count(name).Member++
		}
		for _, name := range p.Strong.Learners {
			count(name).Learning++
		}
	}
	for _, n := range at {
		d.Nodes = append(d.Nodes, *n)
	}
	slices.SortFunc(d.Nodes, func(a, b nodePrimaries) int { return cmp.Compare(a.Node, b.Node) })
	return d
}

func newPrimaries(a *app) *cobra.Command {
	c := &cobra.Command{Use: "primaries", Short: "Show which nodes are primaries of strong partitions", Args: cobra.NoArgs}
	c.RunE = a.withAdmin(func(ctx context.Context, admin *client.Admin, _ []string) error {
		ring, err := admin.Ring(ctx)
		if err != nil {
			return err
		}
		status, err := admin.Status(ctx)
		if err != nil {
			return err
		}
		d := countPrimaries(&ring.Body, &status.Body)
		g := grid{head: []string{"node", "primaries", "active", "member of", "learner of"}, nums: []int{2, 3, 4, 5}}
		var rows []any
		for _, n := range d.Nodes {
			g.add(n.Node, n.Primaries, n.Active, n.Member, n.Learning)
			rows = append(rows, n)
		}
		table := func() string { return d.head() + "\n" + g.String() + inactiveText(d.Inactive) }
		return a.show(view{doc: d, rows: rows, table: table, raw: g.raw})
	})
	a.clientFlags(c, asTable)
	return c
}

func (d *primariesDoc) head() string {
	if d.Partitions == 0 {
		return fmt.Sprintf("ring version %d: no partition has a primary, because no strong bucket has been created yet\n", d.RingVersion)
	}
	return fmt.Sprintf("ring version %d: %d of %d partitions have an active primary\n", d.RingVersion, d.Active, d.Partitions)
}

// inactiveRows keeps the output on one screen. Above this many partitions, those with the same primary and
// reason share a row.
const inactiveRows = 10

// inactiveText lists the partitions without an active primary, if there are any.
func inactiveText(list []inactive) string {
	if len(list) == 0 {
		return ""
	}
	g := grid{head: []string{"without an active primary", "epoch", "primary", "why"}, nums: []int{1, 2}}
	if len(list) > inactiveRows {
		return "\n" + inactiveGroups(list).wrapped()
	}
	for _, p := range list {
		g.add(p.Partition, p.Epoch, dash(p.Primary), dash(p.Why))
	}
	return "\n" + g.wrapped()
}

// inactiveGroups returns one row per primary and reason, ordered by first partition.
func inactiveGroups(list []inactive) *grid {
	const named = 6 // partitions listed per row
	type reason struct{ primary, why string }
	var order []reason
	groups := map[reason][]string{}
	for _, p := range list {
		r := reason{p.Primary, p.Why}
		if groups[r] == nil {
			order = append(order, r)
		}
		groups[r] = append(groups[r], strconv.Itoa(p.Partition))
	}
	g := &grid{head: []string{"without an active primary", "partitions", "primary", "why"}, nums: []int{1}}
	for _, r := range order {
		ids := groups[r]
		text := strings.Join(ids[:min(named, len(ids))], " ")
		if len(ids) > named {
			text += " ..."
		}
		g.add(len(ids), text, dash(r.primary), dash(r.why))
	}
	return g
}

const (
	movePoll = 50 * time.Millisecond // interval for polling the ring
	moveAsks = 2 * time.Second       // interval for repeating the request, in case the Raft leader changed
	moveWait = 30 * time.Second      // default for --wait
)

func newMovePrimary(a *app) *cobra.Command {
	var partition int
	var to string
	var wait time.Duration
	c := &cobra.Command{
		Use:   "move-primary --partition P --to NODE",
		Short: "Make another member the primary of a partition",
		Args:  cobra.NoArgs,
	}
	c.RunE = a.withAdmin(func(ctx context.Context, admin *client.Admin, _ []string) error {
		if partition < 0 || to == "" {
			return usagef("--partition and --to are required")
		}
		ctx, cancel := context.WithTimeout(ctx, wait)
		defer cancel()
		m, err := a.movePrimary(ctx, admin, partition, to)
		if err != nil {
			return err
		}
		line := fmt.Sprintf("partition %d: %s is primary as of epoch %d, after %d ms; previously %s\n",
			m.Partition, m.To, m.Epoch, m.TookMS, dash(m.From))
		g := grid{}
		g.add(m.Partition, m.From, m.To, m.Epoch, m.TookMS)
		return a.show(view{doc: m, table: func() string { return line }, raw: g.raw})
	})
	c.Flags().IntVar(&partition, "partition", -1, "partition number")
	c.Flags().StringVar(&to, "to", "", "the new primary; must be a member of the partition")
	c.Flags().DurationVar(&wait, "wait", moveWait, "how long to wait for the handover")
	a.clientFlags(c, asTable)
	return c
}

// moved describes a completed handover.
type moved struct {
	Partition int    `json:"partition"`
	From      string `json:"from"`
	To        string `json:"to"`
	Epoch     uint64 `json:"epoch"`
	TookMS    int64  `json:"took_ms"`
}

// movePrimary requests the handover and polls the ring until it completes. It prints progress to stderr.
func (a *app) movePrimary(ctx context.Context, admin *client.Admin, partition int, to string) (*moved, error) {
	began := time.Now()
	var asked time.Time
	m := &moved{Partition: partition, To: to}
	said := ""
	for {
		if now := time.Now(); now.Sub(asked) >= moveAsks {
			if err := m.request(ctx, admin); err != nil {
				return nil, err
			}
			asked = now
		}
		ring, err := admin.Ring(ctx)
		if err != nil && ctx.Err() == nil {
			return nil, err
		}
		if p := strongPartition(ring, partition); p != nil {
			if orEmpty(p.Primary) == to && p.Strong.Active {
				m.Epoch = p.Strong.Epoch
				m.TookMS = time.Since(began).Milliseconds()
				return m, nil
			}
			state := fmt.Sprintf("epoch %d, primary %s, %s", p.Strong.Epoch, orEmpty(p.Primary), activeText(p.Strong.Active))
			if state != said {
				said = state
				fmt.Fprintf(a.stderr, "partition %d: %s\n", partition, state)
			}
		}
		select {
		case <-ctx.Done():
			err := fmt.Errorf("node %s is not yet the primary of partition %d (%s); the handover may still complete: %w",
				to, partition, said, ctx.Err())
			return nil, &coded{exitUnavailable, err}
		case <-time.After(movePoll):
		}
	}
}

// strongPartition returns a partition, or nil if there is no ring or the partition has no strong configuration.
func strongPartition(ring *client.Document[protocol.Ring], id int) *protocol.RingPartition {
	if ring == nil || id >= len(ring.Body.Partitions) || ring.Body.Partitions[id].Strong == nil {
		return nil
	}
	return &ring.Body.Partitions[id]
}

func activeText(active bool) string {
	if active {
		return "active"
	}
	return "taking over"
}

// request asks for the handover, and notes which node was primary when it was first asked for.
func (m *moved) request(ctx context.Context, admin *client.Admin) error {
	doc, err := admin.MovePrimary(ctx, m.Partition, m.To)
	accepted := m.From != ""
	switch {
	case accepted && connect.Status(err) >= http.StatusInternalServerError: // an election may be in progress
		return nil
	case err != nil:
		return err
	case !accepted:
		m.From = orEmpty(doc.Body.From)
	}
	return nil
}
