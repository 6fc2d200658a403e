// Command full measures a store as it fills.
//
//	cd bench && go run ./full -old /path/to/quorate -svg full.svg
//
// Each round loads 1 KiB values into three fresh nodes in steps, with a short read phase after each step.
// It then kills and restarts one node, deletes every other key, and runs a fixed-rate load while the space
// is reclaimed. An earlier build runs only the loading steps.
//
// It runs only on Linux, on loopback and with fresh data.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"time"

	"github.com/quoratedb/quorate/bench/command"
	"github.com/quoratedb/quorate/bench/servers"
)

func main() { command.Main("full", run) }

// options holds the command-line flags.
type options struct {
	bin, old, repo, dir              string
	keys, oldKeys, steps, rate       int
	rounds, oldRounds, reclaimRounds int
	get, baseline, reclaimWait       time.Duration
	restart, keep                    bool
	md, json, svg                    string
}

func parse(args []string) (o options, err error) {
	fs := flag.NewFlagSet("full", flag.ContinueOnError)
	fs.StringVar(&o.bin, "quorate", "", "measure this quorate binary instead of building one")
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
	fs.DurationVar(&o.reclaimWait, "reclaim-wait", 3*time.Minute, "longest wait after the deletes for reclaiming to end")
	fs.StringVar(&o.repo, "repo", "..", "source tree to build quorate from")
	fs.StringVar(&o.dir, "dir", "", "parent of the data directories (default: the system's temporary directory); must be on a real disk")
	fs.BoolVar(&o.keep, "keep", false, "keep data and logs")
	fs.StringVar(&o.md, "md", "", "also write the report to this Markdown file")
	fs.StringVar(&o.json, "json", "", "write every run and the figures as JSON to this file")
	fs.StringVar(&o.svg, "svg", "", "write the plot to this file")
	switch err = fs.Parse(args); {
	case err != nil:
	case fs.NArg() > 0:
		err = fmt.Errorf("unexpected argument %q", fs.Arg(0))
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

func run(ctx context.Context, args []string) (err error) {
	o, err := parse(args)
	if err != nil {
		return err
	}
	var done func() error
	if o.dir, o.bin, done, err = servers.Workspace(ctx, o.dir, "full", o.bin, o.repo, o.keep); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	rep := &report{Version: servers.Version(ctx, o.bin, "version")}
	if o.old != "" {
		if rep.OldVersion = servers.Version(ctx, o.old, "version"); rep.OldVersion == "" {
			return fmt.Errorf("-old: cannot run %s", o.old)
		}
	}
	if rep.Machine, err = servers.ReadMachine(o.dir); err != nil {
		return err
	}
	if rep.Machine.InMemory() {
		return fmt.Errorf("%s is in memory; choose a directory on a disk with -dir", o.dir)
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
	return errors.Join(err, command.Publish(rep.markdown(o), rep, o.md, o.json))
}
