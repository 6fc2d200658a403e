package converge

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/quoratedb/quorate/bench/load"
	"github.com/quoratedb/quorate/bench/servers"
	"github.com/quoratedb/quorate/internal/workload"
	"github.com/quoratedb/quorate/protocol"
)

const (
	bucket      = "converge"
	copies      = 3
	convergeMax = 20 * time.Minute // longest wait for a cluster to converge
	poll        = 200 * time.Millisecond
)

// metrics holds the metrics of one node, or their sums over several nodes.
type metrics map[string]float64

// scrape reads the metrics of node i, summed over their labels.
func scrape(ctx context.Context, q *servers.Quorate, i int) (metrics, error) {
	return q.Metrics(ctx, i)
}

// sum adds up the metrics of all nodes.
func sum(ctx context.Context, q *servers.Quorate) (metrics, error) {
	return sumOf(ctx, q, len(q.Addrs()))
}

func sumOf(ctx context.Context, q *servers.Quorate, nodes int) (metrics, error) {
	all := metrics{}
	for i := range nodes {
		m, err := scrape(ctx, q, i)
		if err != nil {
			return nil, err
		}
		for name, v := range m {
			all[name] += v
		}
	}
	return all, nil
}

// must returns a metric and panics if it is missing, so that a renamed metric cannot read as 0.
func (m metrics) must(name string) float64 {
	v, ok := m[name]
	if !ok {
		panic(fmt.Sprintf("no metric quorate_%s, only %v", name, slices.Sorted(maps.Keys(m))))
	}
	return v
}

// inSync reports whether no hint, known difference or comparison is pending.
func (m metrics) inSync() bool {
	pending := m.must("hints") + m.must("repair_wanted") + m.must("repair_debt_keys") + m.must("repair_debt_partitions")
	return pending == 0
}

// start starts a cluster in its own directory and creates a bucket with n=3.
func (b *bench) start(ctx context.Context, nodes int, sloppy bool, env ...string) (*servers.Quorate, error) {
	q, err := b.o.StartCluster(ctx, b.o.Bin, nodes, env...)
	if err != nil {
		return nil, err
	}
	err = q.CreateBucket(ctx, protocol.Bucket{Name: bucket, Mode: "eventual", Conflict: "lww", N: copies, R: 2, W: 2, Sloppy: sloppy})
	if err != nil {
		q.Stop()
		return nil, err
	}
	return q, nil
}

// drive runs one phase against all nodes, over frames.
func (b *bench) drive(
	ctx context.Context,
	q *servers.Quorate,
	ks *load.Keyspace,
	phase string,
	warm, dur time.Duration,
) (load.Result, error) {
	return b.driveAt(ctx, q, q.FrameAddrs(), ks, phase, warm, dur)
}

func (b *bench) driveAt(
	ctx context.Context,
	q *servers.Quorate,
	addrs []string,
	ks *load.Keyspace,
	phase string,
	warm, dur time.Duration,
) (load.Result, error) {
	d, err := load.Open("frames", addrs, load.Opts{"bucket": bucket})
	if err != nil {
		return load.Result{}, err
	}
	defer d.Close()
	r, err := load.RunSpec(ctx, d, ks, phase, load.Options{
		System:  "quorate",
		Pids:    q.Pids(),
		Warm:    warm,
		Dur:     dur,
		LoadMax: 30 * time.Minute,
	})
	if err == nil {
		fmt.Fprintln(os.Stderr, r)
	}
	return r, err
}

// fill writes all keys and waits until every owner has them.
func (b *bench) fill(ctx context.Context, q *servers.Quorate, keys int) (*load.Keyspace, error) {
	ks := load.NewKeyspace(keys)
	r, err := b.drive(ctx, q, ks, fmt.Sprintf("load:64:%d:uniform", b.o.value), 0, 0)
	if err != nil {
		return nil, err
	}
	if r.Errs > 0 {
		return nil, fmt.Errorf("%d of %d writes failed; first error: %s", r.Errs, r.Ops, r.FirstErr)
	}
	_, err = converged(ctx, q, keys)
	return ks, err
}

// converged waits until every owner has every key, no hints or known differences remain, and all
// partitions have been compared. It returns how long that took.
func converged(ctx context.Context, q *servers.Quorate, keys int) (time.Duration, error) {
	began := time.Now()
	for {
		m, err := sum(ctx, q)
		if err == nil && m.must("keys") == float64(copies*keys) && m.inSync() {
			return time.Since(began), nil
		}
		if time.Since(began) > convergeMax {
			return 0, fmt.Errorf("not converged within %v: %v keys of %d, %v hints, repair debt %v (%w)",
				convergeMax, m["keys"], copies*keys, m["hints"], m["repair_debt_keys"], err)
		}
		if err := workload.Sleep(ctx, poll); err != nil {
			return 0, err
		}
	}
}
