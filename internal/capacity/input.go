// Package capacity estimates what a workload needs from the nodes of a cluster. It is the model behind
// "quorate plan": a Workload, a Cluster and measured Costs go in, and a Plan comes out.
//
// Sizes are in bytes, times in seconds, rates per second, and shares between 0 and 1. Errors name the
// command's flags. docs/design/2026-12-25-capacity-model.md explains the model, and docs/BENCHMARKS.md has
// the measurement of each constant.
package capacity

import (
	"errors"
	"fmt"
)

// Modes of a bucket, and consistency levels of reads.
const (
	Eventual = "eventual"
	Strong   = "strong"

	One    = "one" // eventual
	Quorum = "quorum"
	All    = "all"

	Leader = "leader" // strong
	Lease  = "lease"
	Stale  = "stale"
)

// NodesMax is the largest cluster that a plan considers.
const NodesMax = 1000

// Workload describes the data and the requests of one bucket, or the average of several.
type Workload struct {
	Keys        float64 `json:"keys"`
	KeyBytes    float64 `json:"key_bytes"`
	ValueBytes  float64 `json:"value_bytes"`
	Rate        float64 `json:"ops_per_s"`    // the daily average
	Peak        float64 `json:"peak_factor"`  // the highest rate divided by Rate
	Reads       float64 `json:"read_share"`   // of all operations
	Deletes     float64 `json:"delete_share"` // of the writes
	Mode        string  `json:"mode"`
	Consistency string  `json:"consistency"` // of reads; a write reaches all replicas at any level
	Replicas    int     `json:"n"`
	Growth      float64 `json:"growth_bytes_per_day"` // of keys and values, without replicas
	Days        float64 `json:"growth_days"`          // how much growth the cluster must hold
}

// Data returns the size of all keys and values, without replicas.
func (w Workload) Data() float64 { return w.Keys * (w.KeyBytes + w.ValueBytes) }

// Written returns the size of the keys and values that are written in a day, without replicas.
func (w Workload) Written() float64 {
	return w.Rate * day * (1 - w.Reads) * (1 - w.Deletes) * (w.KeyBytes + w.ValueBytes)
}

// after returns the workload after days of growth. Its rates stay the same.
func (w Workload) after(days float64) Workload {
	w.Keys += w.Growth * days / (w.KeyBytes + w.ValueBytes)
	return w
}

// Machine describes what each node has.
type Machine struct {
	Cores         float64 `json:"cores"`
	Memory        float64 `json:"memory_bytes"`
	Disk          float64 `json:"disk_bytes"`
	IOPS          float64 `json:"iops"`
	DiskBandwidth float64 `json:"disk_bytes_per_s"`    // reads and writes together
	Network       float64 `json:"network_bytes_per_s"` // in each direction
	RoundTrip     float64 `json:"round_trip_s"`        // between nodes, and to clients
}

// Cluster describes equal nodes, spread evenly over zones.
type Cluster struct {
	Nodes      int     `json:"nodes"` // 0 asks for the smallest cluster that is enough
	Zones      int     `json:"zones"` // 0 or 1 plans for the loss of a node, more for the loss of a zone
	Partitions int     `json:"partitions"`
	Machine    Machine `json:"machine"`
}

// limit is the allowed range of one input.
type limit struct {
	name            string
	value, min, max float64
}

func checkLimits(limits []limit) error {
	for _, l := range limits {
		if !(l.value >= l.min && l.value <= l.max) { // also rejects NaN
			return fmt.Errorf("%s: %.10g is outside %.10g to %.10g", l.name, l.value, l.min, l.max)
		}
	}
	return nil
}

func check(w Workload, c Cluster) error {
	m := c.Machine
	if err := checkLimits([]limit{
		{"--key-size", w.KeyBytes, 1, 1024},
		{"--value-size", w.ValueBytes, 0, 4 << 20},
		{"--keys", w.Keys, 0, 1e18},
		{"--ops", w.Rate, 0, 1e12},
		{"--peak", w.Peak, 1, 1000},
		{"--reads", 100 * w.Reads, 0, 100},
		{"--deletes", 100 * w.Deletes, 0, 100},
		{"--n", float64(w.Replicas), 1, 255},
		{"--growth", w.Growth, 0, 1e18},
		{"--days", w.Days, 0, daysMax},
		{"--nodes", float64(c.Nodes), 0, NodesMax},
		{"--zones", float64(c.Zones), 0, NodesMax},
		{"--partitions", float64(c.Partitions), 1, 1 << 16},
		{"--cores", m.Cores, 0.01, 4096},
		{"--memory", m.Memory, 1, 1e18},
		{"--disk", m.Disk, 1, 1e18},
		{"--iops", m.IOPS, 1, 1e12},
		{"--disk-bandwidth", m.DiskBandwidth, 1, 1e15},
		{"--network", m.Network, 1, 1e15},
		{"--rtt", m.RoundTrip, 0, 10},
	}); err != nil {
		return err
	}
	level := w.Consistency
	switch {
	case w.Mode != Eventual && w.Mode != Strong:
		return fmt.Errorf("--mode: %q is neither eventual nor strong", w.Mode)
	case w.Mode == Eventual && level != One && level != Quorum && level != All:
		return fmt.Errorf("--consistency: an eventual bucket is planned with one, quorum or all, not %q", level)
	case w.Mode == Strong && level != Leader && level != Lease && level != Stale:
		return fmt.Errorf("--consistency: a strong bucket is planned with leader, lease or stale, not %q", level)
	case c.Nodes > 0 && c.Nodes < w.Replicas:
		return fmt.Errorf("--nodes: %d nodes cannot hold %d replicas", c.Nodes, w.Replicas)
	case c.Zones > 1 && c.Nodes%c.Zones != 0:
		return fmt.Errorf("--nodes: %d nodes cannot be spread evenly over %d zones", c.Nodes, c.Zones)
	case w.Growth > w.Written()*(1+1e-9):
		return errors.New("--growth is more than the workload writes in a day: raise --ops or --value-size, or lower --reads")
	}
	return nil
}
