// Package full measures a store as it fills.
//
// Each round loads 1 KiB values into three fresh nodes in steps, with a short read phase after each step.
// It then kills and restarts one node, deletes every other key, and runs a fixed-rate load while the space
// is reclaimed. An earlier build runs only the loading steps.
package full

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/quoratedb/quorate/bench/harness"
	"github.com/quoratedb/quorate/bench/servers"
)

// options holds the command-line flags.
type options struct {
	harness.Setup
	old                              string
	keys, oldKeys, steps, rate       int
	rounds, oldRounds, reclaimRounds int
	get, baseline, reclaimWait       time.Duration
	restart                          bool
	svg                              string
}

func parse(args []string) (o options, err error) {
	fs := o.Flags("full")
	fs.StringVar(&o.old, "old", "", "an earlier quorate binary to compare with")
	fs.IntVar(&o.keys, "keys", 2_000_000, "values of 1 KiB to load")
	fs.IntVar(&o.oldKeys, "old-keys", 1_000_000, "the earlier build stops after the last step within this many keys")
	fs.IntVar(&o.steps, "steps", 10, "number of loading steps")
	fs.IntVar(&o.rounds, "rounds", 3, "rounds; the tables show medians")
	fs.IntVar(&o.oldRounds, "old-rounds", 3, "measure the earlier build in at most this many rounds")
	fs.IntVar(&o.reclaimRounds, "reclaim-rounds", 3, "delete and reclaim in at most this many rounds (0: never)")
	fs.DurationVar(&o.get, "get", 2*time.Second, "duration of the reads after each step (0: no reads)")
	fs.BoolVar(&o.restart, "restart", true, "kill a node after the load and time its restart")
	fs.IntVar(&o.rate, "rate", 2000, "operations per second, half of them writes, while space is reclaimed")
	fs.DurationVar(&o.baseline, "baseline", 10*time.Second, "duration of the same load before the deletes")
	fs.DurationVar(&o.reclaimWait, "reclaim-wait", 3*time.Minute, "longest wait for reclaiming to end, which beside clients may take an hour")
	fs.StringVar(&o.svg, "svg", "", "write the plot to this file")
	switch err = harness.Parse(fs, args); {
	case err != nil:
	case o.rounds < 1 || o.steps < 1 || o.rate < 1 || o.baseline <= 0 || o.reclaimWait <= 0:
		err = errors.New("-rounds, -steps, -rate, -baseline and -reclaim-wait must be above 0")
	case o.keys < 2 || o.keys%o.steps != 0:
		err = errors.New("-keys must be at least 2 and a multiple of -steps")
	case o.old != "" && o.oldSteps() < 1:
		err = errors.New("-old-keys must cover at least one step")
	}
	return o, err
}

func (o options) stepKeys() int { return o.keys / o.steps }

func (o options) oldSteps() int { return min(o.steps, o.oldKeys/o.stepKeys()) }

// Run runs the scenario with the flags in args.
func Run(ctx context.Context, args []string) error {
	o, err := parse(args)
	if err != nil {
		return err
	}
	return o.Run(ctx, func(ctx context.Context) error { return measure(ctx, o) })
}

func measure(ctx context.Context, o options) error {
	rep := &report{Machine: o.Machine, Version: o.Version}
	if o.old != "" {
		rep.OldVersion = servers.Version(ctx, o.old, "version")
		if rep.OldVersion == "" {
			return fmt.Errorf("-old: cannot run %s", o.old)
		}
	}
	err := o.RequireDisk()
	if err != nil {
		return err
	}
	for i := 0; i < o.rounds && err == nil; i++ {
		var r round
		err = r.run(ctx, o, i+1)
		rep.Rounds = append(rep.Rounds, r)
	}
	if err != nil { // still report the results so far
		rep.Cut = err.Error()
	}
	rep.Figures = evaluate(o, rep.Rounds)
	if o.svg != "" {
		err = errors.Join(err, os.WriteFile(o.svg, []byte(plot(rep.builds(), o.keys)), 0o644))
	}
	return errors.Join(err, o.Publish(rep.markdown(o), rep))
}
