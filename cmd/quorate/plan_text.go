package main

import (
	"fmt"
	"math"
	"strings"

	"github.com/jedib0t/go-pretty/v6/text"

	"github.com/quoratedb/quorate/internal/capacity"
)

const planWidth = 80

// paragraph wraps s, with label before its first line.
func paragraph(label, s string) string {
	var b strings.Builder
	for line := range strings.Lines(text.WrapSoft(printable(s), planWidth-len(label))) {
		b.WriteString(label + strings.TrimSpace(line) + "\n")
		label = strings.Repeat(" ", len(label))
	}
	return b.String()
}

func capacityText(d capacityDoc) string {
	costs := paragraph("costs     ", d.Costs.Source)
	p := d.Plan
	if p == nil {
		return costs + "\n" + d.grid().String()
	}
	s := inputText(p) + costs + "\n" + d.grid().String() + "\n" + paragraph("", verdictText(p))
	if r := p.Rebuild; r != nil && r.Bytes > 0 {
		s += paragraph("", fmt.Sprintf("A rebuild copies %s to each node. It takes from %s at --repair-ceiling to %s at --repair-floor.",
			decimalBytes(r.Bytes), secondsText(r.Fastest), secondsText(r.Slowest)))
	}
	s += paragraph("", fmt.Sprintf("The history of changes reaches back %s. A scrub takes %s at --repair-floor.",
		secondsText(p.Background.History), secondsText(p.Background.Scrub)))
	s += paragraph("", growthText(p))
	for _, list := range []struct {
		title string
		notes []string
	}{{"Warnings", p.Warnings}, {"What this plan does not know", p.Unknown}} {
		if len(list.notes) > 0 {
			s += "\n" + list.title + ":\n"
		}
		for _, n := range list.notes {
			s += paragraph("- ", n)
		}
	}
	return s
}

func inputText(p *capacity.Plan) string {
	w := p.Workload
	c := p.Cluster
	m := p.Cluster.Machine
	data := fmt.Sprintf("%s: %s keys with values of %s", decimalBytes(w.Data()), countText(math.Round(w.Keys)), decimalBytes(w.ValueBytes))
	if w.Growth > 0 {
		data += fmt.Sprintf(", growing by %s a day", decimalBytes(w.Growth))
	}
	if w.Growth > 0 && w.Days > 0 {
		data += fmt.Sprintf("; planned for %s, after %g days", decimalBytes(w.Data()+w.Growth*w.Days), w.Days)
	}
	nodes := fmt.Sprint(c.Nodes)
	if c.Zones > 1 {
		nodes += fmt.Sprintf(" in %d zones", c.Zones)
	}
	return paragraph("data      ", data) +
		paragraph("requests  ", fmt.Sprintf("%s/s, %.0f%% reads (%s), %s bucket with n=%d",
			countText(w.Rate), 100*w.Reads, w.Consistency, w.Mode, w.Replicas)) +
		paragraph("nodes     ", fmt.Sprintf("%s, each with %s cores, %s of memory, a %s network and a %s disk (%s IOPS, %s/s)",
			nodes, countText(m.Cores),
			decimalBytes(m.Memory), scaled(m.Network*8, " bit/s", " kbit/s", " Mbit/s", " Gbit/s"),
			decimalBytes(m.Disk), countText(m.IOPS), decimalBytes(m.DiskBandwidth)))
}

func lostText(p *capacity.Plan) string {
	if p.Cluster.Zones > 1 {
		return "zone lost"
	}
	return "node lost"
}

// grid returns the needs of a node or, without a plan, the costs.
func (d capacityDoc) grid() *grid {
	p := d.Plan
	if p == nil {
		return costGrid(d.Costs)
	}
	g := &grid{head: []string{"busiest node", "average", "peak"}, nums: []int{2, 3, 4}}
	columns := []*capacity.Usage{&p.Average, &p.Peak}
	if p.Degraded != nil {
		g.head, columns = append(g.head, "peak, "+lostText(p)), append(columns, p.Degraded)
	}
	rows := make([][]any, len(usageCells(&p.Average)))
	for _, u := range columns {
		for i, c := range usageCells(u) {
			if rows[i] == nil {
				rows[i] = []any{c[0]}
			}
			rows[i] = append(rows[i], c[1])
		}
	}
	for _, r := range rows {
		g.add(r...)
	}
	return g
}

// usageCells returns the name and the value of each row.
func usageCells(u *capacity.Usage) [][2]string {
	share := map[capacity.Resource]string{}
	for _, l := range u.Loads {
		share[l.Resource] = fmt.Sprintf(" %4.0f%%", 100*l.Share)
	}
	const none = "      " // aligns a value that has no share
	size := func(v float64) string { return decimalBytes(v) + none }
	rate := func(v float64) string { return decimalBytes(v) + "/s" }
	count := func(v float64) string { return countText(math.Round(v)) }
	latency := func(l *capacity.Latency) string {
		if l == nil {
			return "overloaded"
		}
		return secondsText(l.P50) + ", " + secondsText(l.P99)
	}
	d := u.Disk
	return [][2]string{
		{"disk space", decimalBytes(d.Total) + share[capacity.DiskSpace]},
		{"  records", size(d.Records)},
		{"  index", size(d.Index)},
		{"  tombstones", size(d.Tombstones)},
		{"  journal", size(d.Journal + d.StrongLogs)},
		{"  history", size(d.History)},
		{"  awaiting compaction", size(d.Dead)},
		{"  hints and reserve", size(d.Reserve)},
		{"cores needed", countText(u.Cores) + share[capacity.Processor]},
		{"  used if available", countText(u.CoresUsed) + none},
		{"memory (serve --memory)", decimalBytes(u.Memory) + share[capacity.Memory]},
		{"disk IOPS", count(u.Syncs+u.DiskReads) + share[capacity.DiskIOPS]},
		{"  fsyncs", count(u.Syncs) + none},
		{"disk bandwidth", rate(u.LogWrites+u.BackgroundWrites+u.ReadBytes) + share[capacity.DiskBandwidth]},
		{"  writes", rate(u.LogWrites+u.BackgroundWrites) + none},
		{"network, each way", rate(u.PeerBytes+u.ClientBytes) + share[capacity.Network]},
		{"read p50, p99", latency(u.Read)},
		{"write p50, p99", latency(u.Write)},
		{"limited by", string(u.Limit.Resource)},
	}
}

func costGrid(k capacity.Costs) *grid {
	g := &grid{head: []string{"per node visited", "batched", "alone", "per kB", "p50", "p99"}, nums: []int{2, 3, 4, 5, 6}}
	micro := func(s float64) string { return scaled(s*1e6, " us") }
	add := func(name string, o capacity.OpCosts) {
		g.add(name, micro(o.Batched), micro(o.Alone), micro(o.PerByte*1000), secondsText(o.P50), secondsText(o.P99))
	}
	add("eventual read", k.Eventual.Read)
	add("eventual write", k.Eventual.Write)
	add("strong read", k.Strong.Read)
	add("strong write", k.Strong.Write)
	return g
}

func nodesText(n int) string {
	if n == 1 {
		return "1 node is"
	}
	return fmt.Sprintf("%d nodes are", n)
}

func verdictText(p *capacity.Plan) string {
	s := nodesText(p.Cluster.Nodes) + " enough."
	if !p.Fits {
		when, u := "At the peak with a "+lostText(p), p.Degraded
		if !p.Peak.Limit.Fits() {
			when, u = "At the peak", &p.Peak
		}
		if !p.Average.Limit.Fits() {
			when, u = "Even on average", &p.Average
		}
		var over []string
		for _, l := range u.Loads {
			if !l.Fits() {
				over = append(over, fmt.Sprintf("%.0f%% of its %s (limit %.0f%%)", math.Ceil(100*l.Share), l.Resource, 100*l.Max))
			}
		}
		s = fmt.Sprintf("%s too few. %s, a node needs %s.", nodesText(p.Cluster.Nodes), when, strings.Join(over, " and "))
	}
	switch {
	case p.Smallest == 0:
		return s + fmt.Sprintf(" No number of these machines is enough: they run out of %s.", p.SmallestLimit)
	case p.SmallestLimit == "":
		return s + fmt.Sprintf(" The smallest cluster that is enough has %d, the fewest that its replicas and zones allow.", p.Smallest)
	}
	return s + fmt.Sprintf(" The smallest cluster that is enough has %d nodes; fewer run out of %s.", p.Smallest, p.SmallestLimit)
}

func growthText(p *capacity.Plan) string {
	if p.Workload.Growth == 0 {
		return "The data is taken not to grow; see --growth."
	}
	when := func(days *int) string {
		switch {
		case days == nil:
			return "only after 100 years"
		case *days == 0:
			return "already"
		case *days == 1:
			return "within a day"
		}
		return fmt.Sprintf("in %d days", *days)
	}
	return fmt.Sprintf("At this growth the cluster is too small %s, and a disk is full %s.", when(p.FitsDays), when(p.FullDays))
}
