// Command plan checks "quorate plan --measure" against real clusters. It calibrates once, then runs three
// workloads that differ from the calibration in nodes, value size, mix and load generator.
//
//	cd bench && go run ./plan
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/quoratedb/quorate/bench/command"
	"github.com/quoratedb/quorate/bench/servers"
	"github.com/quoratedb/quorate/internal/capacity"
)

func main() { command.Main("plan", run) }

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

func run(ctx context.Context, args []string) (err error) {
	fs := flag.NewFlagSet("plan", flag.ContinueOnError)
	repo := fs.String("repo", "..", "source tree to build quorate from")
	binary := fs.String("quorate", "", "measure this quorate binary instead of building one")
	parent := fs.String("dir", "", "parent of the data directories (default: the system's temporary directory)")
	port := fs.String("api-port", "7600", "first port of the calibration's nodes")
	md := fs.String("md", "", "also write the table to this Markdown file")
	jsonFile := fs.String("json", "", "write the costs and figures as JSON to this file")
	if err := fs.Parse(args); err != nil {
		return err
	}
	if fs.NArg() > 0 {
		return fmt.Errorf("unexpected argument %q", fs.Arg(0))
	}
	dir, bin, done, err := servers.Workspace(ctx, *parent, "plan", *binary, *repo, false)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	var rep report
	if rep.Machine, err = servers.ReadMachine(dir); err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, bin, "plan", "--measure", "--dir", dir, "--api-port", *port, "-o", "json")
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
		if r.Planned, err = s.plan(rep.Calibration); err != nil {
			return err
		}
		if r.Measured, r.Other, err = s.measure(ctx, bin, filepath.Join(dir, fmt.Sprint(i))); err != nil {
			return fmt.Errorf("%v: %w", s, err)
		}
		rep.Results = append(rep.Results, r)
	}
	return command.Publish(rep.markdown(), rep, *md, *jsonFile)
}

func (s scenario) String() string {
	return fmt.Sprintf("%d nodes, %s, %d keys of %d bytes, %d %% reads, %d/s", s.Nodes, s.Mode, s.Keys, s.Value, s.Reads, s.Rate)
}

// plan returns what the model expects. Each node is given an equal part of the cores that the calibration's
// nodes had; the other resources are ample.
func (s scenario) plan(c calibration) (figures, error) {
	nodes := float64(s.Nodes)
	w := capacity.Workload{Keys: float64(s.Keys), KeyBytes: 20, ValueBytes: float64(s.Value), Rate: float64(s.Rate), Peak: 1,
		Reads: float64(s.Reads) / 100, Mode: s.Mode, Consistency: capacity.Quorum, Replicas: 3}
	if s.Mode == capacity.Strong {
		w.Consistency = capacity.Leader
	}
	m := capacity.Machine{Cores: c.Cores / nodes, Memory: 1e12, Disk: 1e12, IOPS: 1e9, DiskBandwidth: 1e12, Network: 1e12}
	p, err := capacity.New(w, capacity.Cluster{Nodes: s.Nodes, Partitions: 256, Machine: m}, c.Costs)
	if err != nil {
		return figures{}, err
	}
	u := p.Average
	f := figures{Disk: u.Disk.Records + u.Disk.Index + u.Disk.StrongLogs, Cores: u.CoresUsed, Network: u.PeerBytes, DiskWrites: u.LogWrites, AllWrites: u.LogWrites + u.BackgroundWrites, Syncs: u.Syncs,
		Saturated: (u.Cores - c.Costs.Idle) * nodes / w.Rate}
	if u.Read != nil {
		f.P99 = max(u.Read.P99, u.Write.P99)
	}
	return f, nil
}
