// Package converge measures the cost of keeping replicas in sync.
//
// Its parts, which -only selects, are:
//
//	idle     throughput and server CPU with anti-entropy on and off, when nothing differs
//	emptied  one of five nodes loses its data: refill time, and bytes sent per missing byte
//	spread   scattered keys differ on three nodes: bytes read, relative to the store size
//	down     one of five nodes is down for a while: client p99 during hint delivery
//	grow     a fourth node joins and leaves: client p99, and bytes sent per byte moved
//	dead     one of five nodes is lost under light load: time to rebuild its replicas
package converge

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/quoratedb/quorate/bench/harness"
)

type options struct {
	harness.Setup
	only          []string
	keys, differ  int
	value, rounds int
	idleDur, away time.Duration
	rate          float64
	p99Most       float64
	missed        bool
}

var parts = map[string]func(context.Context, *bench) error{
	"idle":    idle,
	"emptied": emptied,
	"spread":  spread,
	"down":    down,
	"grow":    grow,
	"dead":    dead,
}

// order lists the parts that run by default.
var order = []string{"idle", "emptied", "spread", "down", "grow", "dead"}

func parse(args []string) (options, error) {
	var o options
	fs := o.Flags("converge")
	only := fs.String("only", strings.Join(order, ","), "parts, comma-separated")
	fs.IntVar(&o.keys, "keys", 1_000_000, "number of records; idle and down use a tenth as many, and dead a fiftieth with 8 KiB values")
	fs.IntVar(&o.differ, "differ", 10_000, "spread: number of records that differ")
	fs.IntVar(&o.value, "value", 80, "value size in bytes")
	fs.IntVar(&o.rounds, "rounds", 30, "idle: number of rounds")
	fs.DurationVar(&o.idleDur, "dur", 4*time.Second, "idle: measured time of each run")
	fs.DurationVar(&o.away, "away", time.Minute, "down: how long the node stays down")
	fs.Float64Var(&o.rate, "rate", 0,
		"operations per second, half of them writes; 0 means 2000 for down, 200 for dead, and half the maximum throughput for grow")
	fs.Float64Var(&o.p99Most, "p99-most", 1.5, "down: highest allowed p99 ratio")
	fs.BoolVar(&o.missed, "missed-ok", false, "exit with 0 even if a target is missed")
	if err := harness.Parse(fs, args); err != nil {
		return o, err
	}
	var err error
	o.only, err = harness.Pick(*only, order)
	if err != nil {
		return o, err
	}
	if o.keys < 1000 || o.differ < 1 || o.differ > o.keys/10 || o.rounds < 1 || o.rate < 0 {
		return o, errors.New("-keys must be at least 1000, -differ between 1 and a tenth of -keys, -rounds positive and -rate not negative")
	}
	return o, nil
}

// bench holds the state shared by the parts.
type bench struct {
	o   options
	rep *harness.Table
}

// Run runs the scenario with the flags in args.
func Run(ctx context.Context, args []string) error {
	o, err := parse(args)
	if err != nil {
		return err
	}
	b := &bench{o: o}
	return b.o.Run(ctx, b.measure)
}

func (b *bench) measure(ctx context.Context) error {
	b.rep = b.o.NewTable()
	for _, name := range b.o.only {
		fmt.Fprintln(os.Stderr, "===", name)
		if err := parts[name](ctx, b); err != nil {
			return errors.Join(fmt.Errorf("%s: %w", name, err), b.publish())
		}
	}
	if err := b.publish(); err != nil || b.o.missed {
		return err
	}
	return b.rep.Missed()
}

// publish prints what has been measured so far.
func (b *bench) publish() error { return b.o.Publish(b.rep.Markdown(), b.rep) }
