package capacity

import (
	"cmp"
	"fmt"
)

// note is a remark and the condition under which it applies.
type note struct {
	applies bool
	text    string
}

func applicable(notes []note) []string {
	out := []string{}
	for _, n := range notes {
		if n.applies {
			out = append(out, n.text)
		}
	}
	return out
}

func (m model) warnings(p *Plan) []string {
	n := m.w.Replicas
	lost := 1
	unit := "node"
	if zones := m.c.Zones; zones > 1 {
		lost, unit = (n+zones-1)/zones, "zone"
	}
	memoryNeeded := cmp.Or(p.Degraded, &p.Peak).Memory
	return applicable([]note{
		{lost >= n, fmt.Sprintf("Losing a %s loses data: there is no other replica.", unit)},
		{lost < n && n-lost <= n/2,
			fmt.Sprintf("Losing a %s can take %d of %d replicas, which leaves no majority. Strong buckets and strict quorums then stop.",
				unit, lost, n)},
		{p.Degraded != nil && p.Rebuild == nil,
			fmt.Sprintf("Too few nodes are left to rebuild a lost %s on. Data has fewer replicas until you replace it.", unit)},
		{p.Rebuild != nil && unit == "zone", "A lost zone is rebuilt only after you remove its nodes. The plan keeps room for that."},
		{p.Rebuild != nil && p.Rebuild.Slowest > day,
			"A rebuild can take more than a day while clients are busy. Raise --repair-floor, or use more and smaller nodes."},
		{p.Background.Scrub > day,
			"A scrub can take more than a day while clients are busy. Raise --repair-floor or --scrub-every."},
		{p.Background.History < historyTime/2,
			"The history is short, so a node that is away for long is sent whole partitions. Raise --history-size."},
		{memoryNeeded > m.c.Machine.Memory/4,
			"A node takes a quarter of its machine's memory by default, which is too little for its indexes. Set --memory of quorate serve."},
		{m.share(p.Cluster.Nodes) > 1.1*float64(n)/float64(p.Cluster.Nodes),
			"The busiest node holds over a tenth more than the average. Create the cluster with more --partitions."},
	})
}

func (m model) unknown(p *Plan) []string {
	return applicable([]note{
		{true, "Keys are taken to be equally popular, and values to be of one size and without siblings. Clients use HTTP and any node."},
		{true, "Latency is a rough estimate from nodes that shared one machine. It leaves out reads from disk and mass deletes."},
		{!m.w.large(), "Small values have taken up to 1.6 times the planned records and index."},
		{m.c.Machine.Cores > coresTested,
			fmt.Sprintf("Throughput is taken to grow in proportion to the cores. No node with more than %d has been measured.",
				coresTested)},
		{p.Peak.Keys > keysMeasured,
			"No node with more than 30 million keys has been measured. " +
				"Compaction and disk reads are extrapolated, and their processor time is left out."},
		{m.w.large(), "Values are taken not to compress."},
		{p.Cluster.Nodes > nodesTested, fmt.Sprintf("No cluster of more than %d nodes has been tested.", nodesTested)},
	})
}
