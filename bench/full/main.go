// Command full measures a store as it fills:
//
//	cd bench && go run ./full -old /path/to/quorate -svg full.svg
//
// In each round three fresh nodes take values of 1 KiB in steps, with a short phase of
// reads after each step. Then one node is killed and restarted, every other key is
// deleted, and clients run at a fixed rate while the space is reclaimed. An earlier
// build only goes through the steps.
//
// Linux only; everything runs on the loopback with data of its own.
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

// options are the command line.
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
	fs.IntVar(&o.steps, "steps", 10, "steps of the load")
	fs.IntVar(&o.rounds, "rounds", 3, "rounds; the tables show medians")
	fs.IntVar(&o.oldRounds, "old-rounds", 3, "measure the earlier build in at most this many rounds")
	fs.IntVar(&o.reclaimRounds, "reclaim-rounds", 3, "delete and reclaim in at most this many rounds (0: never)")
	fs.DurationVar(&o.get, "get", 2*time.Second, "time of the reads after each step (0: no reads)")
	fs.BoolVar(&o.restart, "restart", true, "kill a node after the load and time its restart")
	fs.IntVar(&o.rate, "rate", 2000, "operations a second, half of them writes, while space is reclaimed")
	fs.DurationVar(&o.baseline, "baseline", 10*time.Second, "time of the same load before the deletes")
	fs.DurationVar(&o.reclaimWait, "reclaim-wait", 3*time.Minute, "longest wait after the deletes for reclaiming to end")
	fs.StringVar(&o.repo, "repo", "..", "quorate's source tree, built first")
	fs.StringVar(&o.dir, "dir", "", "parent of the data directories (default: the system's temporary one); must be on a real disk")
	fs.BoolVar(&o.keep, "keep", false, "keep data and logs")
	fs.StringVar(&o.md, "md", "", "write the report as markdown to this file too")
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
	if o.dir, o.bin, done, err = servers.Workplace(ctx, o.dir, "full", o.bin, o.repo, o.keep); err != nil {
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
		return fmt.Errorf("%s is in memory; name a folder on a disk with -dir", o.dir)
	}
	for i := 0; i < o.rounds && err == nil; i++ {
		var r round
		err = r.play(ctx, o, i+1)
		rep.Rounds = append(rep.Rounds, r)
	}
	if err != nil { // what was measured until then is still reported
		rep.Cut = err.Error()
	}
	rep.Figures = judge(o, rep.Rounds)
	if o.svg != "" {
		err = errors.Join(err, os.WriteFile(o.svg, []byte(plot(rep.builds(), o.keys)), 0o644))
	}
	return errors.Join(err, command.Publish(rep.markdown(o), rep, o.md, o.json))
}
