// Command failover measures strong buckets when a primary dies and when Raft is paused.
//
//	cd bench && go run ./failover
//
// The scenarios are:
//
//	kill  nodes are killed repeatedly under load: the time until each affected partition
//	      accepts writes again, and the effect on the other partitions
//	raft  all Raft traffic is paused: read and write throughput, relative to normal
//
// It runs only on Linux, on loopback and with fresh data.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/quoratedb/quorate/bench/command"
	"github.com/quoratedb/quorate/bench/servers"
)

func main() { command.Main("failover", run) }

type options struct {
	only           []string
	nodes, kills   int
	rate           float64
	paused         time.Duration
	repo, bin, dir string
	md, json       string
	keep           bool
}

var scenarios = map[string]func(context.Context, *bench) error{"kill": kill, "raft": raft}

// order lists the scenarios that run by default.
var order = []string{"kill", "raft"}

func parse(args []string) (options, error) {
	var o options
	fs := flag.NewFlagSet("failover", flag.ContinueOnError)
	only := fs.String("only", strings.Join(order, ","), "scenarios, comma-separated")
	fs.IntVar(&o.nodes, "nodes", 5, "number of nodes")
	fs.IntVar(&o.kills, "kills", 20, "kill: how many times to kill a node")
	fs.Float64Var(&o.rate, "rate", 1500, "kill: total writes per second")
	fs.DurationVar(&o.paused, "paused", 30*time.Second, "raft: how long to pause Raft")
	fs.StringVar(&o.repo, "repo", "..", "source tree to build quorate from")
	fs.StringVar(&o.bin, "quorate", "", "measure this quorate binary instead of building one")
	fs.StringVar(&o.dir, "dir", "", "parent of the data directories (default: the system's temporary directory)")
	fs.StringVar(&o.md, "md", "", "also write the table to this Markdown file")
	fs.StringVar(&o.json, "json", "", "write the figures and every outage as JSON to this file")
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
	if o.nodes < 3 || o.kills < 1 || o.rate <= 0 || o.paused < time.Second {
		return o, errors.New("-nodes must be at least 3, -kills and -rate above 0, and -paused at least a second")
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
	dir, bin, done, err := servers.Workspace(ctx, o.dir, "failover", o.bin, o.repo, o.keep)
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
	return b.publish()
}

// publish prints what has been measured so far.
func (b *bench) publish() error { return command.Publish(b.rep.markdown(), b.rep, b.o.md, b.o.json) }

const bucket = "failover"

// start starts a cluster in its own directory and creates a strong bucket.
func (b *bench) start(ctx context.Context, name string, nodes int, env ...string) (*servers.Quorate, error) {
	dir := filepath.Join(b.dir, name)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	q, err := servers.StartQuorate(ctx, b.bin, dir, nodes, false, env...)
	if err != nil {
		return nil, err
	}
	if err = q.CreateBucket(ctx, servers.Bucket{Name: bucket, Mode: "strong"}); err == nil {
		_, err = settled(ctx, q, 0)
	}
	if err != nil {
		q.Stop()
		return nil, err
	}
	return q, nil
}
