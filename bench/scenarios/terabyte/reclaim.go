package terabyte

import (
	"context"
	"fmt"
	"os"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quoratedb/quorate/bench/figures"
	"github.com/quoratedb/quorate/bench/harness"
	"github.com/quoratedb/quorate/bench/load"
)

const (
	undisturbed = 30 * time.Second // of load before the deletes
	p99Window   = 3 * time.Second
	// quietPolls without reclaiming end the measurement. They last longer than the 30 s for which deaths wait to be counted.
	quietPolls = 20
)

// reclaim deletes every second value, so that no segment can go without copying. Clients use the other keys, at a third
// of the rate that saturates the nodes. The deletes themselves saturate them, and are left out.
func (tb *testbed) reclaim(ctx context.Context) error {
	keys := 3 * tb.largeValues
	c, err := tb.startLoaded(ctx, tb.largeValuesShape(tb.Bin, keys))
	if err != nil {
		return err
	}
	defer os.RemoveAll(c.dir) // no later run can use it
	defer c.Stop()
	saturated, err := c.mixOnKept(ctx, "", load.Options{Warm: 3 * time.Second, Dur: 5 * time.Second})
	if err != nil {
		return err
	}
	rate := fmt.Sprintf("@%.0f", saturated.Good/3)
	if err := c.settle(ctx); err != nil {
		return err
	}
	var before load.Result
	baseline, err := c.costOf(func() (err error) {
		before, err = c.mixOnKept(ctx, rate, load.Options{Dur: undisturbed, Curve: true})
		return err
	})
	if err != nil {
		return err
	}

	deletes := c.bulk(load.KeyRange(2, keys/2, 4))
	deletes.Delete = true
	if err := deletes.Run(ctx); err != nil {
		return err
	}
	run, err := c.reclaimBesideClients(ctx, rate)
	if err != nil {
		return err
	}

	clientsRead := baseline.read / baseline.seconds * run.spent.seconds
	tb.add(harness.Row{Name: "bytes read for each byte reclaimed", Value: (run.spent.read - clientsRead) / run.freed, Unit: "x", Most: 3},
		"half of %d values of 1 KiB deleted; %.0f MB freed a node in %.0f s; purging is included, the clients' own reads are not",
		keys, run.freed/nodes/mb, run.spent.seconds)
	quiet, busy := medianP99(before.Curve), medianP99(run.clients)
	tb.add(harness.Row{Name: "clients' p99 while space is reclaimed, against before", Value: busy / quiet, Unit: "x", Most: 2},
		"%.1f and %.1f ms at %s operations a second; medians of windows of %v", busy, quiet, rate[1:], p99Window)
	return nil
}

// mixOnKept reads and writes the keys that are not deleted. rate is "@" and a number, or empty for all that the nodes take.
func (c *cluster) mixOnKept(ctx context.Context, rate string, o load.Options) (load.Result, error) {
	spec := fmt.Sprintf("mix:64:%d:uniform%s", largeValue, rate)
	return c.phase(ctx, c.Addrs(), load.KeyRange(0, c.keys/2, 4), spec, "", o)
}

// reclaimRun describes the time up to the last bytes that were freed.
type reclaimRun struct {
	freed   float64 // bytes, on all nodes
	spent   cost
	clients load.Curve
}

func (c *cluster) reclaimBesideClients(ctx context.Context, rate string) (run reclaimRun, err error) {
	first, err := c.total(ctx, "store_reclaimed_bytes_total")
	if err != nil {
		return run, err
	}
	before := used(c.Pids()...)
	from := time.Now()
	to := from
	ended := make(chan struct{})
	var clients load.Result
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() (err error) {
		clients, err = c.mixOnKept(ctx, rate, load.Options{Dur: waitMax, Until: ended, Curve: true})
		return err
	})
	group.Go(func() error {
		defer close(ended)
		// The clients' overwrites make more bytes dead all the time, so the end is where most of the deleted ones are gone.
		enough := 0.8 * nodes * float64(c.keys/2) * largeValue
		quiet := 0
		return until(ctx, "the space is free", func() (bool, error) {
			reclaimed, err := c.total(ctx, "store_reclaimed_bytes_total")
			quiet++
			if err == nil && reclaimed-first > run.freed {
				quiet = 0
				to = time.Now()
				run.freed = reclaimed - first
				run.spent = used(c.Pids()...).minus(before)
			}
			return reclaimed >= enough || run.freed > 0 && quiet > quietPolls, err
		})
	})
	err = group.Wait()
	run.clients = clients.Curve.Between(from, to)
	return run, err
}

// medianP99 returns the median, in milliseconds, of the p99 of each window.
func medianP99(curve load.Curve) float64 {
	if len(curve) == 0 {
		return 0
	}
	from, to := curve[0].Due, curve[0].Due
	for _, point := range curve {
		if point.Due.Before(from) {
			from = point.Due
		}
		if point.Due.After(to) {
			to = point.Due
		}
	}
	var windows []float64
	for _, p99 := range curve.Windows(from, to, p99Window) {
		windows = append(windows, 1e3*p99.Seconds())
	}
	return figures.Median(windows)
}
