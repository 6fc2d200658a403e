// Command converge measures the cost of keeping replicas in sync.
//
//	cd bench && go run ./converge
//
// The scenarios are:
//
//	idle     throughput and server CPU with anti-entropy on and off, when nothing differs
//	emptied  one of five nodes loses its data: refill time, and bytes sent per missing byte
//	spread   scattered keys differ on three nodes: bytes read, relative to the store size
//	down     one of five nodes is down for a while: client p99 during hint delivery
//	grow     a fourth node joins and leaves: client p99, and bytes sent per byte moved
//	dead     one of five nodes is lost under light load: time to rebuild its replicas
//
// It runs only on Linux, on loopback and with fresh data.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/quoratedb/quorate/bench/command"
	"github.com/quoratedb/quorate/bench/servers"
)

func main() { command.Main("converge", run) }

type options struct {
	only           []string
	keys, differ   int
	value, rounds  int
	idleDur, away  time.Duration
	rate           float64
	p99Most        float64
	missed         bool
	repo, bin, dir string
	md, json       string
	keep           bool
}

var scenarios = map[string]func(context.Context, *bench) error{"idle": idle, "emptied": emptied, "spread": spread, "down": down, "grow": grow, "dead": dead}

// order lists the scenarios that run by default.
var order = []string{"idle", "emptied", "spread", "down", "grow", "dead"}

func parse(args []string) (options, error) {
	var o options
	fs := flag.NewFlagSet("converge", flag.ContinueOnError)
	only := fs.String("only", strings.Join(order, ","), "scenarios, comma-separated")
	fs.IntVar(&o.keys, "keys", 1_000_000, "number of records; idle and down use a tenth as many, and dead a fiftieth with 8 KiB values")
	fs.IntVar(&o.differ, "differ", 10_000, "spread: number of records that differ")
	fs.IntVar(&o.value, "value", 80, "value size in bytes")
	fs.IntVar(&o.rounds, "rounds", 30, "idle: number of rounds")
	fs.DurationVar(&o.idleDur, "dur", 4*time.Second, "idle: measured time of each run")
	fs.DurationVar(&o.away, "away", time.Minute, "down: how long the node stays down")
	fs.Float64Var(&o.rate, "rate", 0, "operations per second, half of them writes; 0 means 2000 for down, 200 for dead, and half the maximum throughput for grow")
	fs.Float64Var(&o.p99Most, "p99-most", 1.5, "down: highest allowed p99 ratio")
	fs.BoolVar(&o.missed, "missed-ok", false, "exit with 0 even if a target is missed")
	fs.StringVar(&o.repo, "repo", "..", "source tree to build quorate from")
	fs.StringVar(&o.bin, "quorate", "", "measure this quorate binary instead of building one")
	fs.StringVar(&o.dir, "dir", "", "parent of the data directories (default: the system's temporary directory)")
	fs.StringVar(&o.md, "md", "", "also write the table to this Markdown file")
	fs.StringVar(&o.json, "json", "", "write the figures as JSON to this file")
	fs.BoolVar(&o.keep, "keep", false, "keep data and logs")
	if err := fs.Parse(args); err != nil {
		return o, err
	}
	if fs.NArg() > 0 {
		return o, fmt.Errorf("unexpected argument %q", fs.Arg(0))
	}
	for name := range strings.SplitSeq(*only, ",") {
		if scenarios[name] == nil {
			return o, fmt.Errorf("unknown scenario %q, want some of %s", name, strings.Join(order, ", "))
		}
		o.only = append(o.only, name)
	}
	if o.keys < 1000 || o.differ < 1 || o.differ > o.keys/10 || o.rounds < 1 || o.rate < 0 {
		return o, errors.New("-keys must be at least 1000, -differ between 1 and a tenth of -keys, -rounds positive and -rate not negative")
	}
	return o, nil
}

// bench holds the state shared by the scenarios.
type bench struct {
	o   options
	bin string
	dir string
	rep *report
}

func run(ctx context.Context, args []string) (err error) {
	o, err := parse(args)
	if err != nil {
		return err
	}
	dir, bin, done, err := servers.Workspace(ctx, o.dir, "converge", o.bin, o.repo, o.keep)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	b := &bench{o: o, bin: bin, dir: dir, rep: &report{}}
	if b.rep.Machine, err = servers.ReadMachine(dir); err != nil {
		return err
	}
	b.rep.Version = servers.Version(ctx, b.bin, "version")
	for _, name := range o.only {
		fmt.Fprintln(os.Stderr, "===", name)
		if err := scenarios[name](ctx, b); err != nil {
			return errors.Join(fmt.Errorf("%s: %w", name, err), b.publish())
		}
	}
	if err := b.publish(); err != nil || o.missed {
		return err
	}
	return b.rep.missed()
}

// publish prints what has been measured so far.
func (b *bench) publish() error { return command.Publish(b.rep.markdown(), b.rep, b.o.md, b.o.json) }

func median(v []float64) float64 {
	v = slices.Sorted(slices.Values(v))
	return v[len(v)/2]
}
