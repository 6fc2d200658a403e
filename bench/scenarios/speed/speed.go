// Package speed checks the floors of the request path, against an earlier build, Valkey and etcd.
//
// Every figure is a ratio of two systems that take turns within each round, and the result is the median of the rounds.
// Two clusters of the same build are compared in the same way, which shows how much of a ratio may be noise.
package speed

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/quoratedb/quorate/bench/harness"
	"github.com/quoratedb/quorate/bench/load"
)

// settleMax is the longest wait before a run for the servers to become idle.
const settleMax = 5 * time.Second

type options struct {
	harness.Setup
	old          string
	rounds, keys int
	warm, dur    time.Duration
}

// Run runs the scenario with the flags in args. It fails if a floor is missed.
func Run(ctx context.Context, args []string) error {
	var o options
	var names []string
	for _, p := range parts {
		names = append(names, p.name)
	}
	fs := o.Flags("speed")
	only := fs.String("only", strings.Join(names, ","),
		"the parts to measure, or also capacity")
	fs.StringVar(&o.old, "old", "", "the earlier quorate binary; the floors are set against c6681cf")
	fs.IntVar(&o.rounds, "rounds", 15, "rounds of each comparison")
	fs.IntVar(&o.keys, "keys", 10_000, "distinct keys, all loaded first")
	fs.DurationVar(&o.warm, "warm", 500*time.Millisecond, "warm-up before each run")
	fs.DurationVar(&o.dur, "dur", 3*time.Second, "measured time of each run")
	if err := harness.Parse(fs, args); err != nil {
		return err
	}
	picked, err := harness.Pick(*only, append(names, capacity))
	switch {
	case err != nil:
		return err
	case o.old == "":
		return errors.New("-old is required")
	case o.rounds < 1 || o.keys < 1 || o.dur <= 0:
		return errors.New("-rounds, -keys and -dur must be above 0")
	}
	if err := findPrograms(picked); err != nil {
		return err
	}
	return o.Run(ctx, func(ctx context.Context) error { return o.measureAll(ctx, picked) })
}

// programs lists what each part needs in PATH.
var programs = map[string][]string{
	"slow":   {"strace"},
	"valkey": {"valkey-server"},
	"etcd":   {"etcd"},
	capacity: {"etcd", "cassandra-node"},
}

// findPrograms fails at once where a part would fail only after half an hour.
func findPrograms(picked []string) error {
	for _, name := range picked {
		for _, program := range programs[name] {
			if _, err := exec.LookPath(program); err != nil {
				return fmt.Errorf("the part %s needs a program (see bench/README.md): %w", name, err)
			}
		}
	}
	return nil
}

func (o *options) measureAll(ctx context.Context, picked []string) error {
	if err := o.RequireDisk(); err != nil {
		return err
	}
	table := o.NewTable()
	var failed error
	for _, p := range parts {
		if !slices.Contains(picked, p.name) {
			continue
		}
		if err := o.measure(ctx, p, table); err != nil {
			failed = fmt.Errorf("%s: %w", p.name, err)
			break
		}
	}
	if failed == nil && slices.Contains(picked, capacity) {
		failed = o.measureCapacities(ctx, table)
	}
	return errors.Join(failed, o.Publish(table.Markdown(), table), table.Missed())
}

// measure starts the systems of a part, and adds its figures to the table.
func (o *options) measure(ctx context.Context, p part, table *harness.Table) error {
	keys := load.NewKeyspace(o.keys)
	var systems []*system
	for _, name := range p.systems() {
		s, err := o.startLoaded(ctx, name, p.shape, keys)
		if err != nil {
			return err
		}
		defer s.stop()
		systems = append(systems, s)
	}
	byPhase := map[string]runs{}
	for _, f := range p.figures {
		if byPhase[f.phase] == nil {
			all, err := o.takeTurns(ctx, systems, keys, f.phase)
			if err != nil {
				return err
			}
			byPhase[f.phase] = all
		}
		table.Add(f.row(byPhase[f.phase]))
	}
	return nil
}

// takeTurns runs the rounds of a phase. It reverses the order after each, so that a drift of the machine favours nobody.
func (o *options) takeTurns(ctx context.Context, systems []*system, keys *load.Keyspace, phase string) (runs, error) {
	var pids []int
	for _, s := range systems {
		pids = append(pids, s.Pids()...)
	}
	all := runs{}
	for round := 1; round <= o.rounds; round++ {
		for _, s := range systems {
			if err := load.Settle(ctx, pids, settleMax); err != nil {
				return nil, err
			}
			result, err := s.run(ctx, keys, phase, load.Options{Round: round, Warm: o.warm, Dur: o.dur})
			if err != nil {
				return nil, err
			}
			fmt.Fprintln(os.Stderr, result)
			all[s.name] = append(all[s.name], result)
		}
		slices.Reverse(systems)
	}
	return all, nil
}
