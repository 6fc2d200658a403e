package capacity

import (
	"fmt"
	"sort"
)

// Plan says what a workload needs from a cluster, after Workload.Days of growth.
type Plan struct {
	Workload Workload `json:"workload"`
	Cluster  Cluster  `json:"cluster"` // Nodes is never 0
	Costs    Costs    `json:"costs"`

	Average Usage `json:"average"`
	Peak    Usage `json:"peak"`
	// Degraded is the peak with a node or zone lost, and its replicas rebuilt on the others if there are
	// enough of them. It is nil for a single node.
	Degraded *Usage   `json:"degraded"`
	Rebuild  *Rebuild `json:"rebuild"` // nil if too few nodes are left

	Background Background `json:"background"`

	Fits bool `json:"fits"` // in all three situations
	// Smallest is the fewest nodes that fit, or 0 if no number does. SmallestLimit is what one step fewer runs
	// out of, or what even the largest cluster does. It is empty if the replicas or zones allow no fewer.
	Smallest      int      `json:"smallest_nodes"`
	SmallestLimit Resource `json:"smallest_limit,omitempty"`

	// FitsDays is the days of growth after which the cluster no longer fits, and FullDays those after which
	// a disk is full even without a loss. They are nil without growth, and beyond a hundred years.
	FitsDays *int `json:"fits_for_days"`
	FullDays *int `json:"full_in_days"`

	Warnings []string `json:"warnings"` // weaknesses of this cluster
	Unknown  []string `json:"unknown"`  // what the model assumes or leaves out
}

// Rebuild describes how the remaining nodes restore the lost replicas.
type Rebuild struct {
	Bytes   float64 `json:"bytes"`     // that each node receives
	Slowest float64 `json:"slowest_s"` // at the repair floor, which holds while clients are slow
	Fastest float64 `json:"fastest_s"` // at the repair ceiling, if the machines keep up
}

// New makes a plan. It fails only if an input is out of range or contradicts another. If c.Nodes is 0, it
// describes the smallest cluster that fits, or the largest one if none does.
func New(w Workload, c Cluster, k Costs) (*Plan, error) {
	if err := check(w, c); err != nil {
		return nil, err
	}
	if err := k.Check(); err != nil {
		return nil, fmt.Errorf("costs: %w", err)
	}
	today, m := model{w, c, k}, model{w.after(w.Days), c, k}
	p := &Plan{Workload: w, Costs: k}
	size, fits, limit := m.smallest()
	p.SmallestLimit = limit
	if fits {
		p.Smallest = size
	}
	if c.Nodes == 0 {
		c.Nodes = size
	}
	p.Cluster = c
	p.Average = m.usage(situation{nodes: c.Nodes, rate: w.Rate})
	p.Peak = m.usage(m.peak(c.Nodes))
	if s := m.degraded(c.Nodes); s.nodes > 0 {
		p.Degraded, p.Rebuild = new(m.usage(s)), m.rebuild(c.Nodes)
	}
	p.Background = m.background(c.Nodes)
	p.Fits = m.limit(c.Nodes).Fits()
	p.FitsDays = today.daysUntil(func(m model) bool { return !m.limit(c.Nodes).Fits() })
	p.FullDays = today.daysUntil(func(m model) bool { return m.disk(c.Nodes).least() > c.Machine.Disk })
	p.Warnings, p.Unknown = m.warnings(p), m.unknown(p)
	return p, nil
}

func (m model) peak(nodes int) situation { return situation{nodes: nodes, rate: m.w.Rate * m.w.Peak} }

func (m model) degraded(nodes int) situation {
	s := m.peak(nodes - 1)
	if m.c.Zones > 1 {
		s.nodes = nodes - nodes/m.c.Zones
	}
	s.rebuilding = s.nodes >= m.w.Replicas
	return s
}

// limit returns the highest load of a cluster in any situation. The average is never above the peak.
func (m model) limit(nodes int) Load {
	l := m.usage(m.peak(nodes)).Limit
	if s := m.degraded(nodes); s.nodes > 0 {
		if d := m.usage(s).Limit; d.Share/d.Max > l.Share/l.Max {
			return d
		}
	}
	return l
}

// smallest returns the fewest nodes that fit, and what limits the size before it. If none fits, it returns
// the most that can be of use. It tries every size, because one more node can add forwarding without
// taking a partition from the busiest node.
func (m model) smallest() (nodes int, fits bool, limit Resource) {
	step := max(1, m.c.Zones)
	nodes = (m.w.Replicas + step - 1) / step * step
	for ; ; nodes += step {
		l := m.limit(nodes)
		if l.Fits() {
			return nodes, true, limit
		}
		limit = l.Resource
		if nodes+step > min(NodesMax, m.c.Partitions*m.w.Replicas) {
			return nodes, false, limit
		}
	}
}

func (m model) rebuild(nodes int) *Rebuild {
	s := m.degraded(nodes)
	if !s.rebuilding {
		return nil
	}
	records := m.w.Keys * float64(m.w.Replicas) * (1/float64(s.nodes) - 1/float64(nodes))
	paced := records * m.paced()
	return &Rebuild{
		Bytes:   records * (m.w.KeyBytes + m.w.ValueBytes + RecordBytes),
		Slowest: paced / m.repairFloor(),
		Fastest: paced / m.repairCeiling(),
	}
}

// least returns the space below which a node refuses writes. When space is short, it rewrites a segment
// as soon as an eighth of it is dead.
func (d Disk) least() float64 {
	return d.Records + d.Index + d.Tombstones + d.Journal + d.StrongLogs + min(d.Dead, (d.Records+d.Index)/7) + reserveBytes
}

// daysUntil returns the first day of growth on which a condition holds, or nil.
func (m model) daysUntil(holds func(model) bool) *int {
	if m.w.Growth == 0 {
		return nil
	}
	days := sort.Search(daysMax, func(days int) bool { return holds(model{m.w.after(float64(days)), m.c, m.k}) })
	if days == daysMax {
		return nil
	}
	return &days
}
