package measure

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"time"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/cmd/quorate/internal/bench"
	"github.com/quoratedb/quorate/cmd/quorate/internal/connect"
	"github.com/quoratedb/quorate/cmd/quorate/internal/demo"
	"github.com/quoratedb/quorate/internal/capacity"
	"github.com/quoratedb/quorate/internal/workload"
	"github.com/quoratedb/quorate/protocol"
)

// The calibration's cluster has more nodes than replicas, so that requests are forwarded as in a real one.
const (
	nodes    = 5
	replicas = 3

	clients    = 256 // enough to saturate the nodes with small values
	smallValue = 100
	largeValue = 16 << 10
	keyBytes   = 14
	lightShare = 0.04 // of the saturating rate
	runs       = 2*2*5 + 1
)

// Options configures a calibration.
type Options struct {
	Command  []string // the node's executable, as for the demo
	Env      []string
	Dir      string // where to create the nodes' temporary directory; "" is the system's default
	APIPort  int
	Duration time.Duration // of all runs together
	Progress io.Writer
}

// Calibration is the result of Calibrate.
type Calibration struct {
	Costs capacity.Costs
	Cores float64 // that all nodes together used when saturated with writes
}

// Calibrate starts nodes on this machine, loads them in several ways and fits the costs to what they used.
// It stops the nodes and removes their data before it returns, also if ctx is cancelled.
func Calibrate(ctx context.Context, o Options) (c Calibration, err error) {
	dir, err := os.MkdirTemp(o.Dir, "quorate-plan-")
	if err != nil {
		return c, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	r := capacity.Runs{Nodes: nodes, Replicas: replicas, KeyBytes: keyBytes}
	cluster := demo.Options{
		Nodes:   nodes,
		Dir:     dir,
		APIPort: o.APIPort,
		Command: o.Command,
		Env:     o.Env,
	}
	err = demo.WithNodes(ctx, cluster, o.Progress, func(addrs []string) error {
		l := loader{nodes: connect.Nodes{Addrs: addrs, Timeout: 30 * time.Second}, each: o.Duration / runs, progress: o.Progress}
		load := bench.Default()
		load.Addrs = addrs
		load.Concurrency = clients
		shared, err := bench.Connect(&load)
		if err != nil {
			return err
		}
		defer shared.Close()
		l.shared = shared
		return l.all(ctx, &r)
	})
	if err != nil {
		return c, err
	}
	full := r.Eventual.Write.Saturated
	c = Calibration{capacity.Fit(r), full.CPU / full.Seconds}
	c.Costs.Source = fmt.Sprintf("measured on %s, %d cores shared by %d nodes",
		time.Now().Format(time.DateOnly), runtime.GOMAXPROCS(0), nodes)
	return c, nil
}

// loader runs loads on the calibration's nodes.
type loader struct {
	nodes    connect.Nodes
	shared   *bench.Cluster // opening connections must not count as the cost of operations
	each     time.Duration
	progress io.Writer
}

func (l loader) all(ctx context.Context, r *capacity.Runs) error {
	if err := l.mode(ctx, capacity.Eventual, &r.Eventual); err != nil {
		return err
	}
	// The idle run separates the modes, so that the strong runs do not pay for the eventual ones' repair.
	fmt.Fprintln(l.progress, "measuring idle nodes")
	if err := workload.Sleep(ctx, l.each/2); err != nil {
		return err
	}
	idle, err := during(ctx, l.nodes, func() error { return workload.Sleep(ctx, l.each/2) })
	if err != nil {
		return err
	}
	r.Idle = runOf(idle)
	if idle.end["process_cpu_seconds_total"] == 0 {
		return errors.New("nodes do not report their processor time on this system")
	}
	return l.mode(ctx, capacity.Strong, &r.Strong)
}

// mode creates a bucket and measures its writes and reads. Large values come last, because they leave
// work behind.
func (l loader) mode(ctx context.Context, mode string, r *capacity.ModeRuns) error {
	fmt.Fprintf(l.progress, "measuring %s writes and reads\n", mode)
	if err := l.create(ctx, mode); err != nil {
		return err
	}
	o := bench.Default()
	o.Cluster = l.shared
	o.Bucket = mode
	o.Concurrency = clients
	o.Duration = l.each
	o.Warmup = 0
	o.ValueSize, o.Keys = smallValue, max(100, int(1000*l.each.Seconds()))
	large := o
	large.Prefix = "large-"
	large.ValueSize = largeValue
	large.Keys = o.Keys / 5
	// Reads come first in each pair: repair after a burst of writes would disturb them.
	for _, step := range []func() error{
		func() error { return l.preload(ctx, o) },
		func() error { return l.curve(ctx, o, 100, &r.Read) },
		func() error { return l.curve(ctx, o, 0, &r.Write) },
		func() error { return l.preload(ctx, large) },
		func() error { return l.run(ctx, large, 100, 0, &r.Read.Large) },
		func() error { return l.run(ctx, large, 0, 0, &r.Write.Large) },
	} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// create creates a bucket named after its mode, and waits until every node knows it.
func (l loader) create(ctx context.Context, mode string) error {
	create := func(admin *client.Admin, ctx context.Context) (*client.Document[protocol.Bucket], error) {
		return admin.CreateBucket(ctx, protocol.BucketSettings{Name: &mode, Mode: &mode})
	}
	get := func(admin *client.Admin, ctx context.Context) (*client.Document[protocol.Bucket], error) {
		return admin.Bucket(ctx, mode)
	}
	if _, err := connect.Ask(ctx, l.nodes, create); err != nil {
		return fmt.Errorf("creating a bucket: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, l.nodes.Timeout)
	defer cancel()
	for _, addr := range l.nodes.Addrs {
		for {
			_, err := connect.Ask(ctx, l.nodes.At(addr), get)
			if err == nil {
				break
			}
			if workload.Sleep(ctx, 50*time.Millisecond) != nil {
				return fmt.Errorf("waiting for the new bucket: %w", err)
			}
		}
	}
	return nil
}

func (l loader) preload(ctx context.Context, o bench.Options) error {
	o.Duration = time.Nanosecond
	_, err := do(ctx, o)
	return err
}

// curve measures small values under four loads.
func (l loader) curve(ctx context.Context, o bench.Options, readPercent int, r *capacity.OpRuns) error {
	if err := l.run(ctx, o, readPercent, 0, &r.Saturated); err != nil {
		return err
	}
	most := r.Saturated.Ops / r.Saturated.Seconds
	if err := l.run(ctx, o, readPercent, most*lightShare, &r.Light); err != nil {
		return err
	}
	o.Concurrency = 8
	if err := l.run(ctx, o, readPercent, 0, &r.Eight); err != nil {
		return err
	}
	o.Concurrency = 1
	return l.run(ctx, o, readPercent, 0, &r.One)
}

// run measures reads only or writes only. At a rate of 0, each client sends as soon as it has its answer.
func (l loader) run(ctx context.Context, o bench.Options, readPercent int, rate float64, r *capacity.Run) error {
	o.ReadPercent = readPercent
	o.Rate = rate
	o.Preload = false
	var report *bench.Report
	used, err := during(ctx, l.nodes, func() (err error) {
		report, err = do(ctx, o)
		return err
	})
	if err != nil {
		return err
	}
	if report.Ops == 0 { // the run was over before a busy machine had started its clients
		o.Duration *= 2
		return l.run(ctx, o, readPercent, rate, r)
	}
	latency := report.Write
	if readPercent > 0 {
		latency = report.Read
	}
	*r = runOf(used)
	r.ValueBytes, r.Ops = float64(o.ValueSize), float64(report.Ops)
	r.Latency = capacity.Latency{P50: float64(latency.P50US) / 1e6, P99: float64(latency.P99US) / 1e6}
	fmt.Fprintf(l.progress, "  %3d%% reads of %5d bytes, %3d clients: %6.0f ops/s, %4.0f us of processor time each, p50 %.2f ms, p99 %.1f ms\n",
		readPercent, o.ValueSize, o.Concurrency, r.Ops/r.Seconds, r.CPU/r.Ops*1e6, 1e3*r.Latency.P50, 1e3*r.Latency.P99)
	return nil
}

func do(ctx context.Context, o bench.Options) (*bench.Report, error) {
	run, err := bench.New(ctx, o)
	if err != nil {
		return nil, err
	}
	defer run.Close()
	report, err := run.Do(ctx)
	if err != nil {
		return nil, err
	}
	return report, report.Failed()
}

func runOf(i interval) capacity.Run {
	return capacity.Run{
		Seconds:   i.seconds,
		CPU:       i.rise["process_cpu_seconds_total"],
		PeerBytes: i.rise["peer_sent_bytes_total"],
		LogBytes:  i.rise["store_written_bytes_total"],
		Syncs:     i.rise["store_syncs_total"],
		SyncTime:  i.rise["store_sync_seconds_total"],
	}
}
