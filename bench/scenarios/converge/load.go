package converge

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/quoratedb/quorate/bench/load"
	"github.com/quoratedb/quorate/bench/servers"
	"github.com/quoratedb/quorate/internal/workload"
)

// Changes to a cluster are measured under constant load and compared with undisturbed baseline periods
// before and after.
const (
	// window is the interval over which each p99 is computed. A burst from another process spoils one
	// window but not the median.
	window      = 500 * time.Millisecond
	baselineFor = 20 * time.Second // length of a baseline period
	// baselineDelay precedes a baseline period, so that exchanges and compactions can finish.
	baselineDelay = 5 * time.Second
	loadMax       = time.Hour // upper limit on the duration of the load
)

// underLoad runs scenario under an open-loop mix of reads and writes, and returns the latency of each
// operation.
func (b *bench) underLoad(ctx context.Context, addrs []string, ks *load.Keyspace, rate float64, scenario func() error) (load.Curve, error) {
	spec := fmt.Sprintf("mix:64:%d:uniform@%g", b.o.value, rate)
	d, err := load.Open("frames", addrs, load.Opts{"bucket": bucket})
	if err != nil {
		return nil, err
	}
	defer d.Close()
	stop, result := make(chan struct{}), make(chan error, 1)
	go func() {
		defer close(stop)
		result <- scenario()
	}()
	r, err := load.RunSpec(ctx, d, ks, spec, load.Options{System: "quorate", Dur: loadMax, Until: stop, Curve: true})
	if err = errors.Join(err, <-result); err == nil {
		fmt.Fprintln(os.Stderr, r)
	}
	return r.Curve, err
}

// baseline lets an undisturbed period pass and returns its start and end.
func baseline(ctx context.Context) (from, until time.Time, err error) {
	if err = workload.Sleep(ctx, baselineDelay); err != nil {
		return from, until, err
	}
	from = time.Now()
	err = workload.Sleep(ctx, baselineFor)
	return from, time.Now(), err
}

// half returns half the throughput of 64 closed-loop clients. It uses the median of three runs, since a
// compaction can halve one of them.
func (b *bench) half(ctx context.Context, q *servers.Quorate, ks *load.Keyspace) (float64, error) {
	var rates [3]float64
	for i := range rates {
		r, err := b.drive(ctx, q, ks, fmt.Sprintf("mix:64:%d:uniform", b.o.value), time.Second, 7*time.Second)
		if err != nil {
			return 0, err
		}
		rates[i] = r.Good
	}
	slices.Sort(rates[:])
	return rates[1] / 2, nil
}

func medianOf(v []time.Duration) time.Duration {
	if len(v) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(v))[len(v)/2]
}

func ratio(a, b time.Duration) float64 { return float64(a) / float64(max(b, 1)) }

func ms(d time.Duration) float64 { return float64(d) / 1e6 }

func millis(v []time.Duration) string {
	out := make([]string, len(v))
	for i := range v {
		out[i] = fmt.Sprintf("%.2f", ms(v[i]))
	}
	return strings.Join(out, " ")
}
