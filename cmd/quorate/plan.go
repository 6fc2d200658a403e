package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quoratedb/quorate/cmd/quorate/internal/measure"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/capacity"
	"github.com/quoratedb/quorate/protocol"
)

const capacityHelp = `quorate plan --data 1TB --ops 20k --nodes 5 --n 3

shows what 1 TB and 20,000 operations a second need from each of five nodes: on
average, at the peak, and at the peak with one node lost and being rebuilt. It
names the resource that limits, and the smallest cluster that is enough. Here
five nodes are just enough: after a loss, the others' 2 TB disks are 93% full.

Costs are built in, and were measured on one small machine. --measure measures
them on this one instead: it starts five nodes, loads them for about a minute
and removes them. Keep its JSON output to plan again without waiting:

  quorate plan --measure --dir /mnt/data -o json > machine.json
  quorate plan --calibration machine.json --keys 200M --value-size 300 --ops 50k

--cluster takes sizes, rates and growth from a live cluster, and says when it
will be full. Flags override what it finds:

  quorate plan --cluster --addrs 10.0.0.1:7400 --duration 10m --nodes 8

kB, MB, GB and TB are powers of 1,000; KiB, MiB, GiB and TiB of 1,024. The exit
code is 0 whether or not the cluster is enough; see "fits" in the JSON output.`

// capacityOptions holds the flags of the plan command.
type capacityOptions struct {
	flags *pflag.FlagSet
	w     capacity.Workload
	c     capacity.Cluster
	data  float64
	rtt   time.Duration

	measure, cluster bool
	calibration, dir string
	duration         time.Duration
	apiPort          int
}

// capacityDoc is the JSON output. A plan for --measure without a workload has only the costs.
type capacityDoc struct {
	*capacity.Plan
	Costs         capacity.Costs `json:"costs"`
	MeasuredCores float64        `json:"measured_cores,omitempty"` // that the saturated nodes had, together
}

func newCapacityPlan(a *app) *cobra.Command {
	c := &cobra.Command{Use: "plan", Short: "Estimate how many machines a workload needs", Long: capacityHelp, Args: cobra.NoArgs}
	f := c.Flags()
	f.SortFlags = false
	o := &capacityOptions{flags: f}
	number := func(to *float64, name string, u unit, def, usage string) {
		q := &quantity{unit: u, to: to}
		if def != "" {
			_ = q.Set(def) // the golden test covers the defaults
		}
		f.Var(q, name, usage)
	}
	w, m := &o.w, &o.c.Machine
	number(&o.data, "data", sizeUnit, "", "keys and values, without replicas")
	number(&w.Keys, "keys", countUnit, "", "number of keys")
	number(&w.KeyBytes, "key-size", sizeUnit, "20", "average key")
	number(&w.ValueBytes, "value-size", sizeUnit, "1kB", "average value")
	number(&w.Rate, "ops", countUnit, "", "operations per second, on average")
	f.Float64Var(&w.Peak, "peak", 2, "highest rate divided by the average")
	number(&w.Reads, "reads", percentUnit, "50%", "share of operations that are reads")
	number(&w.Deletes, "deletes", percentUnit, "", "share of writes that are deletes")
	f.StringVar(&w.Mode, "mode", capacity.Eventual, "eventual or strong")
	f.StringVar(&w.Consistency, "consistency", "", "of reads: quorum (default), one or all;\nif strong: leader (default), lease or stale")
	f.IntVar(&w.Replicas, "n", 3, "replicas of each key")
	number(&w.Growth, "growth", growthUnit, "", "data added per day")
	f.Float64Var(&w.Days, "days", 365, "days of growth to plan for;\n0 with --cluster")
	f.IntVar(&o.c.Nodes, "nodes", 0, "number of nodes (default: the fewest that fit)")
	f.IntVar(&o.c.Zones, "zones", 0, "plan for the loss of one of this many zones")
	f.IntVar(&o.c.Partitions, "partitions", 256, "partitions of the cluster")
	f.Float64Var(&m.Cores, "cores", 8, "cores of each node")
	number(&m.Memory, "memory", sizeUnit, "32GB", "memory of each node")
	number(&m.Disk, "disk", sizeUnit, "2TB", "disk space of each node")
	number(&m.IOPS, "iops", countUnit, "100k", "disk operations per second")
	number(&m.DiskBandwidth, "disk-bandwidth", bandwidthUnit, "1GB/s", "reads and writes together")
	number(&m.Network, "network", bandwidthUnit, "10Gbit/s", "in each direction")
	f.DurationVar(&o.rtt, "rtt", 200*time.Microsecond, "network round trip")
	f.BoolVar(&o.measure, "measure", false, "measure the costs on this machine")
	f.StringVar(&o.dir, "dir", "", "with --measure: a directory on the disk to measure")
	f.IntVar(&o.apiPort, "api-port", 7600, "with --measure: first of 50 ports")
	f.StringVar(&o.calibration, "calibration", "", "take the costs from an earlier plan's JSON output")
	f.BoolVar(&o.cluster, "cluster", false, "take sizes and rates from a live cluster")
	f.DurationVar(&o.duration, "duration", 0, "how long to load (--measure: 50s) or to watch\n(--cluster: 10s)")
	a.clientFlags(c, asTable)
	c.RunE = func(c *cobra.Command, _ []string) error {
		// Closing the terminal (SIGHUP) must also remove the nodes of --measure.
		ctx, cancel := signal.NotifyContext(c.Context(), append([]os.Signal{os.Interrupt, syscall.SIGTERM}, reloadSignals...)...)
		defer cancel()
		err := a.plan(ctx, o)
		if err != nil && ctx.Err() != nil {
			return errors.New("interrupted")
		}
		return err
	}
	return c
}

func (o *capacityOptions) given(names ...string) bool {
	return slices.ContainsFunc(names, o.flags.Changed)
}

// check rejects flags that contradict each other or would be ignored.
func (o *capacityOptions) check() error {
	sized, rated := o.given("data", "keys"), o.given("ops")
	described := sized && rated
	onlyMeasures := o.measure && !sized && !rated
	switch {
	case o.measure && o.cluster:
		return usagef("--measure and --cluster cannot be combined: save the output of --measure -o json, and pass it as --calibration")
	case o.measure && o.given("calibration"):
		return usagef("--measure and --calibration both supply the costs: give one")
	case !o.measure && o.given("dir", "api-port"):
		return usagef("--dir and --api-port need --measure")
	case !o.cluster && o.given("addrs", "timeout"):
		return usagef("--addrs and --timeout need --cluster")
	case o.given("duration") && !o.measure && !o.cluster:
		return usagef("--duration needs --measure or --cluster")
	case o.given("duration") && o.duration < time.Second:
		return usagef("--duration: %v is less than a second", o.duration)
	case o.given("days") && !o.given("growth") && !o.cluster:
		return usagef("--days needs --growth")
	case o.given("data") && o.given("keys") && o.given("value-size"):
		return usagef("give two of --data, --keys and --value-size: the third follows from them")
	case o.w.Replicas > hashring.MaxReplicas:
		return usagef("--n: a cluster has at most %d replicas", hashring.MaxReplicas)
	case o.c.Partitions > hashring.MaxPartitions:
		return usagef("--partitions: a cluster has at most %d partitions", hashring.MaxPartitions)
	case !o.cluster && !described && !onlyMeasures:
		return usagef("give --data or --keys, and --ops; or use --cluster")
	}
	return nil
}

// make completes the workload from the flags and makes the plan.
func (o *capacityOptions) make(k capacity.Costs) (*capacity.Plan, error) {
	w, c := o.w, o.c
	c.Machine.RoundTrip = o.rtt.Seconds()
	switch {
	case o.given("data") && o.given("keys"):
		w.ValueBytes = o.data/w.Keys - w.KeyBytes
		if w.Keys == 0 || w.ValueBytes < 0 {
			return nil, usagef("--data: %s cannot be %s keys of %s and their values",
				decimalBytes(o.data), countText(w.Keys), decimalBytes(w.KeyBytes))
		}
		if w.ValueBytes > protocol.MaxValue {
			return nil, usagef("--data: %s in %s keys means values of %s, and the limit is 4 MiB",
				decimalBytes(o.data), countText(w.Keys), decimalBytes(w.ValueBytes))
		}
	case o.given("data"):
		w.Keys = o.data / max(1, w.KeyBytes+w.ValueBytes)
	}
	if w.Mode == capacity.Strong {
		w.Consistency = cmp.Or(w.Consistency, capacity.Leader)
	}
	w.Consistency = cmp.Or(w.Consistency, capacity.Quorum)
	p, err := capacity.New(w, c, k)
	if err != nil {
		return nil, &usageError{err}
	}
	return p, nil
}

func (a *app) plan(ctx context.Context, o *capacityOptions) (err error) {
	if err := o.check(); err != nil {
		return err
	}
	doc := capacityDoc{Costs: capacity.Default()}
	if o.given("calibration") {
		doc.Costs, err = readCosts(o.calibration)
		if err != nil {
			return usagef("--calibration: %w", err)
		}
	}
	var notes []string
	if o.cluster {
		notes, err = a.observe(ctx, o)
		if err != nil {
			return err
		}
	}
	if o.cluster || o.given("ops") {
		// With --measure, this finds a mistake in the flags before the minute of load.
		doc.Plan, err = o.make(doc.Costs)
		if err != nil {
			return err
		}
		doc.Unknown = append(notes, doc.Unknown...)
	}
	if o.measure {
		if err := a.calibrate(ctx, o, &doc); err != nil {
			return err
		}
	}
	return a.show(view{
		doc:   doc,
		table: func() string { return capacityText(doc) },
		raw:   func(w io.Writer) error { return doc.grid().raw(w) },
	})
}

// calibrate replaces the costs in doc, and the plan if it has one.
func (a *app) calibrate(ctx context.Context, o *capacityOptions, doc *capacityDoc) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	c, err := measure.Calibrate(ctx, measure.Options{
		Command:  []string{self},
		Env:      withoutConfig(a.environ),
		Dir:      o.dir,
		APIPort:  o.apiPort,
		Duration: cmp.Or(o.duration, 50*time.Second),
		Progress: a.stderr,
	})
	if err != nil {
		return fmt.Errorf("measuring: %w", err)
	}
	doc.Costs, doc.MeasuredCores = c.Costs, c.Cores
	if doc.Plan != nil {
		doc.Plan, err = o.make(c.Costs)
	}
	return err
}

// observe replaces the defaults in o with what a live cluster shows, and returns remarks on them.
func (a *app) observe(ctx context.Context, o *capacityOptions) ([]string, error) {
	nodes, err := a.nodes()
	if err != nil {
		return nil, err
	}
	sample := cmp.Or(o.duration, 10*time.Second)
	fmt.Fprintf(a.stderr, "watching the cluster for %v\n", sample)
	seen, err := measure.Observe(ctx, nodes, sample)
	if err != nil {
		return nil, err
	}
	given := map[*pflag.Flag]string{}
	o.flags.Visit(func(f *pflag.Flag) { given[f] = f.Value.String() })
	var notes, more []string
	o.w, notes = seen.Workload(o.w)
	o.c, more = seen.Cluster(o.c)
	o.w.Days = 0
	written := o.w.Written()
	for f, text := range given {
		err = errors.Join(err, f.Value.Set(text))
	}
	if written > 0 && !o.given("growth") { // growth follows the writes
		o.w.Growth *= o.w.Written() / written
	}
	return append(notes, more...), err
}

func readCosts(file string) (capacity.Costs, error) {
	var doc struct{ Costs *capacity.Costs }
	text, err := os.ReadFile(file)
	if err != nil {
		return capacity.Costs{}, err
	}
	if err := json.Unmarshal(text, &doc); err != nil || doc.Costs == nil {
		return capacity.Costs{}, fmt.Errorf("%s is not the output of quorate plan -o json", file)
	}
	return *doc.Costs, doc.Costs.Check()
}
