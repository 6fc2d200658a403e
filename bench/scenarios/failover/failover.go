// Package failover measures strong buckets when a primary dies and when Raft is paused.
//
// Its parts, which -only selects, are:
//
//	kill  nodes are killed repeatedly under load: the time until each affected partition
//	      accepts writes again, and the effect on the other partitions
//	raft  all Raft traffic is paused: read and write throughput, relative to normal
package failover

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/quoratedb/quorate/bench/harness"
	"github.com/quoratedb/quorate/bench/servers"
	"github.com/quoratedb/quorate/protocol"
)

type options struct {
	harness.Setup
	only         []string
	nodes, kills int
	rate         float64
	paused       time.Duration
}

var parts = map[string]func(context.Context, *bench) error{"kill": kill, "raft": raft}

// order lists the parts that run by default.
var order = []string{"kill", "raft"}

func parse(args []string) (options, error) {
	var o options
	fs := o.Flags("failover")
	only := fs.String("only", strings.Join(order, ","), "parts, comma-separated")
	fs.IntVar(&o.nodes, "nodes", 5, "number of nodes")
	fs.IntVar(&o.kills, "kills", 20, "kill: how many times to kill a node")
	fs.Float64Var(&o.rate, "rate", 1500, "kill: total writes per second")
	fs.DurationVar(&o.paused, "paused", 30*time.Second, "raft: how long to pause Raft")
	if err := harness.Parse(fs, args); err != nil {
		return o, err
	}
	var err error
	o.only, err = harness.Pick(*only, order)
	if err != nil {
		return o, err
	}
	if o.nodes < 3 || o.kills < 1 || o.rate <= 0 || o.paused < time.Second {
		return o, errors.New("-nodes must be at least 3, -kills and -rate above 0, and -paused at least a second")
	}
	return o, nil
}

// bench holds the state shared by the parts.
type bench struct {
	o   options
	rep *report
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
	b.rep = &report{Table: b.o.NewTable()}
	for _, name := range b.o.only {
		fmt.Fprintln(os.Stderr, "===", name)
		if err := parts[name](ctx, b); err != nil {
			return errors.Join(fmt.Errorf("%s: %w", name, err), b.publish())
		}
	}
	return b.publish()
}

// publish prints what has been measured so far.
func (b *bench) publish() error { return b.o.Publish(b.rep.Markdown(), b.rep) }

const bucket = "failover"

// start starts a cluster in its own directory and creates a strong bucket.
func (b *bench) start(ctx context.Context, nodes int, env ...string) (*servers.Quorate, error) {
	q, err := b.o.StartCluster(ctx, b.o.Bin, nodes, env...)
	if err != nil {
		return nil, err
	}
	if err = q.CreateBucket(ctx, protocol.Bucket{Name: bucket, Mode: "strong"}); err == nil {
		_, err = settled(ctx, q, 0)
	}
	if err != nil {
		q.Stop()
		return nil, err
	}
	return q, nil
}
