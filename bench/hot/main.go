// Command hot measures what relieving hot keys achieves.
//
//	cd bench && sudo go run ./hot
//
// It starts three nodes with --hot-keys=relieve, three with --hot-keys=off and three etcd members. Each process
// is held to the same share of processor time; the client is not. The systems that a figure compares run at
// the same time. It needs Linux, the right to create control groups, and etcd in PATH.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/quoratedb/quorate/bench/command"
	"github.com/quoratedb/quorate/bench/figures"
	"github.com/quoratedb/quorate/bench/servers"
)

func main() { command.Main("hot", run) }

type options struct {
	figures              []figures.Figure
	bin, repo, dir, json string
	cores, load          float64
	rounds               int
	warm, dur            time.Duration
	keep                 bool
}

func parse(args []string) (o options, err error) {
	fs := flag.NewFlagSet("hot", flag.ContinueOnError)
	all := figures.Hot()
	var ids []string
	for _, f := range all {
		ids = append(ids, f.ID)
	}
	only := fs.String("only", strings.Join(ids, ","), "figures, comma-separated")
	fs.Float64Var(&o.cores, "cores", float64(runtime.NumCPU())/10, "processor time of each server; six are busy at once, and the client needs the rest")
	fs.Float64Var(&o.load, "load", 0.2, "rate at which latencies are measured, relative to saturation; batches are smaller then, so 0.5 already uses nearly all processor time")
	fs.IntVar(&o.rounds, "rounds", 5, "number of rounds")
	fs.DurationVar(&o.warm, "warm", 2*time.Second, "load before each measurement; a key needs a second to become hot")
	fs.DurationVar(&o.dur, "dur", 5*time.Second, "length of each measurement")
	fs.StringVar(&o.bin, "quorate", "", "measure this quorate binary instead of building one")
	fs.StringVar(&o.repo, "repo", "..", "source tree to build quorate from")
	fs.StringVar(&o.dir, "dir", "", "parent of the data directories (default: the system's temporary directory)")
	fs.StringVar(&o.json, "json", "", "also write the figures to this file")
	fs.BoolVar(&o.keep, "keep", false, "keep data and logs")
	if err := fs.Parse(args); err != nil {
		return o, err
	}
	for id := range strings.SplitSeq(*only, ",") {
		i := slices.Index(ids, id)
		if i < 0 {
			return o, fmt.Errorf("unknown figure %q, want one of %s", id, strings.Join(ids, ", "))
		}
		o.figures = append(o.figures, all[i])
	}
	if fs.NArg() > 0 || o.cores < servers.MinCores || o.load <= 0 || o.rounds < 1 || o.dur <= 0 {
		return o, fmt.Errorf("there are no arguments; -cores must be at least %v, and -load, -rounds and -dur above 0", servers.MinCores)
	}
	return o, nil
}

func run(ctx context.Context, args []string) error {
	o, err := parse(args)
	if err != nil {
		return err
	}
	quotas, err := servers.NewQuotas()
	if err != nil {
		return err
	}
	var done func() error
	if o.dir, o.bin, done, err = servers.Workspace(ctx, o.dir, "hot", o.bin, o.repo, o.keep); err != nil {
		return err
	}
	tb := &testbed{options: o, quotas: quotas, systems: map[string]system{}}
	if err = tb.start(ctx); err == nil {
		err = tb.measure(ctx)
	}
	tb.stop()
	return errors.Join(err, quotas.Close(), done())
}

// measure runs the rounds and prints the table.
func (tb *testbed) measure(ctx context.Context) error {
	machine, err := servers.ReadMachine(tb.dir)
	if err != nil {
		return err
	}
	var rounds []figures.Runs
	for i := range tb.rounds {
		runs := figures.Runs{}
		for _, step := range figures.Plan(tb.figures, figures.ScenarioThree) {
			if err := tb.step(ctx, step, i+1, runs); err != nil {
				return fmt.Errorf("%s: %w", step.Phase, err)
			}
		}
		rounds = append(rounds, runs)
	}
	var all []figures.Measured
	for _, f := range tb.figures {
		all = append(all, figures.Measure(f, rounds))
	}
	text := fmt.Sprintf("Machine: %s. %s. Each server has %.2f cores. %d rounds of %v. %s\n\n%s",
		machine, machine.Date, tb.cores, tb.rounds, tb.dur, tb.etcdVersion, figures.Table(all))
	return command.Publish(text, all, "", tb.json)
}
