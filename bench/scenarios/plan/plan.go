// Package plan checks "quorate plan --measure" against real clusters. It calibrates once, then runs three
// workloads that differ from the calibration in nodes, value size, mix and load generator.
package plan

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/quoratedb/quorate/bench/harness"
	"github.com/quoratedb/quorate/internal/capacity"
)

// scenario is a workload and the cluster that runs it, with n=3.
type scenario struct {
	Mode                            string
	Nodes, Keys, Value, Reads, Rate int // Value in bytes, Reads in percent, Rate per second
}

var scenarios = []scenario{
	{capacity.Eventual, 4, 100_000, 130, 80, 4000},
	{capacity.Strong, 3, 30_000, 4000, 60, 1500},
	{capacity.Eventual, 7, 25_000, 10_000, 30, 400},
}

// calibration is the output of quorate plan --measure.
type calibration struct {
	Costs capacity.Costs `json:"costs"`
	Cores float64        `json:"measured_cores"`
}

// Run runs the scenario with the flags in args.
func Run(ctx context.Context, args []string) error {
	var o harness.Setup
	fs := o.Flags("plan")
	port := fs.String("api-port", "7600", "first port of the calibration's nodes")
	if err := harness.Parse(fs, args); err != nil {
		return err
	}
	return o.Run(ctx, func(ctx context.Context) error { return measure(ctx, &o, *port) })
}

func measure(ctx context.Context, o *harness.Setup, port string) error {
	rep := report{Machine: o.Machine}
	cmd := exec.CommandContext(ctx, o.Bin, "plan", "--measure", "--dir", o.Dir, "--api-port", port, "-o", "json")
	cmd.Stderr, cmd.Cancel = os.Stderr, func() error { return cmd.Process.Signal(os.Interrupt) }
	out, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("quorate plan --measure: %w", errors.Join(err, ctx.Err()))
	}
	if err := json.Unmarshal(out, &rep.Calibration); err != nil {
		return err
	}
	for i, s := range scenarios {
		fmt.Fprintln(os.Stderr, s)
		r := result{Scenario: s}
		r.Planned, err = s.plan(rep.Calibration)
		if err != nil {
			return err
		}
		r.Measured, r.Other, err = s.measure(ctx, o.Bin, filepath.Join(o.Dir, fmt.Sprint(i)))
		if err != nil {
			return fmt.Errorf("%v: %w", s, err)
		}
		rep.Results = append(rep.Results, r)
	}
	return o.Publish(rep.markdown(), rep)
}

func (s scenario) String() string {
	return fmt.Sprintf("%d nodes, %s, %d keys of %d bytes, %d %% reads, %d/s", s.Nodes, s.Mode, s.Keys, s.Value, s.Reads, s.Rate)
}

// plan returns what the model expects. Each node is given an equal part of the cores that the calibration's
// nodes had; the other resources are ample.
func (s scenario) plan(c calibration) (figures, error) {
	nodes := float64(s.Nodes)
	w := capacity.Workload{
		Keys:        float64(s.Keys),
		KeyBytes:    20,
		ValueBytes:  float64(s.Value),
		Rate:        float64(s.Rate),
		Peak:        1,
		Reads:       float64(s.Reads) / 100,
		Mode:        s.Mode,
		Consistency: capacity.Quorum,
		Replicas:    3,
	}
	if s.Mode == capacity.Strong {
		w.Consistency = capacity.Leader
	}
	m := capacity.Machine{Cores: c.Cores / nodes, Memory: 1e12, Disk: 1e12, IOPS: 1e9, DiskBandwidth: 1e12, Network: 1e12}
	p, err := capacity.New(w, capacity.Cluster{Nodes: s.Nodes, Partitions: 256, Machine: m}, c.Costs)
	if err != nil {
		return figures{}, err
	}
	u := p.Average
	f := figures{
		Disk:       u.Disk.Records + u.Disk.Index + u.Disk.StrongLogs,
		Cores:      u.CoresUsed,
		Network:    u.PeerBytes,
		DiskWrites: u.LogWrites,
		AllWrites:  u.LogWrites + u.BackgroundWrites,
		Syncs:      u.Syncs,
		Saturated:  (u.Cores - c.Costs.Idle) * nodes / w.Rate,
	}
	if u.Read != nil {
		f.P99 = max(u.Read.P99, u.Write.P99)
	}
	return f, nil
}
