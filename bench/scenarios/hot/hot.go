// Package hot measures what relieving hot keys achieves.
//
// It starts three nodes with --hot-keys=relieve, three with --hot-keys=off and three etcd members. Each process
// is held to the same share of processor time; the client is not. The systems that a figure compares run at
// the same time. It needs Linux, the right to create control groups, and etcd in PATH.
package hot

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/quoratedb/quorate/bench/figures"
	"github.com/quoratedb/quorate/bench/harness"
	"github.com/quoratedb/quorate/bench/servers"
)

type options struct {
	harness.Setup
	figures     []figures.Figure
	cores, load float64
	rounds      int
	warm, dur   time.Duration
}

func parse(args []string) (o options, err error) {
	fs := o.Flags("hot")
	all := figures.Hot()
	var ids []string
	for _, f := range all {
		ids = append(ids, f.ID)
	}
	only := fs.String("only", strings.Join(ids, ","), "figures, comma-separated")
	fs.Float64Var(&o.cores, "cores", float64(runtime.NumCPU())/10,
		"processor time of each server; six are busy at once, and the client needs the rest")
	fs.Float64Var(&o.load, "load", 0.2,
		"rate at which latencies are measured, relative to saturation; "+
			"batches are smaller then, so 0.5 already uses nearly all processor time")
	fs.IntVar(&o.rounds, "rounds", 5, "number of rounds")
	fs.DurationVar(&o.warm, "warm", 2*time.Second, "load before each measurement; a key needs a second to become hot")
	fs.DurationVar(&o.dur, "dur", 5*time.Second, "length of each measurement")
	if err := harness.Parse(fs, args); err != nil {
		return o, err
	}
	for id := range strings.SplitSeq(*only, ",") {
		i := slices.Index(ids, id)
		if i < 0 {
			return o, fmt.Errorf("unknown figure %q, want one of %s", id, strings.Join(ids, ", "))
		}
		o.figures = append(o.figures, all[i])
	}
	if o.cores < servers.MinCores || o.load <= 0 || o.rounds < 1 || o.dur <= 0 {
		return o, fmt.Errorf("-cores must be at least %v, and -load, -rounds and -dur above 0", servers.MinCores)
	}
	return o, nil
}

// Run runs the scenario with the flags in args.
func Run(ctx context.Context, args []string) error {
	o, err := parse(args)
	if err != nil {
		return err
	}
	return o.Run(ctx, func(ctx context.Context) error {
		quotas, err := servers.NewQuotas()
		if err != nil {
			return err
		}
		tb := &testbed{options: o, quotas: quotas, systems: map[string]system{}}
		err = tb.start(ctx)
		if err == nil {
			err = tb.measure(ctx)
		}
		tb.stop()
		return errors.Join(err, quotas.Close())
	})
}

// measure runs the rounds and prints the table.
func (tb *testbed) measure(ctx context.Context) error {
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
		tb.Machine, tb.Machine.Date, tb.cores, tb.rounds, tb.dur, tb.etcdVersion, figures.Table(all))
	return tb.Publish(text, all)
}
