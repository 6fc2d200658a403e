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
	undisturbed = 90 * time.Second // of load before the deletes: three times the interval of checkpoints
	p99Window   = 3 * time.Second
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
	saturated, err := c.mixOnKept(ctx, 0, load.Options{Warm: 20 * time.Second, Dur: 10 * time.Second})
	if err != nil {
		return err
	}
	rate := saturated.Good / 3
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

	logf("at %.0f operations a second the p99 is %.1f ms, and the nodes use %.2f cores; deleting",
		rate, medianP99(before.Curve), baseline.cpu/baseline.seconds)
	deletes := c.bulk(load.KeyRange(2, keys/2, 4))
	deletes.Delete = true
	if err := deletes.Run(ctx); err != nil {
		return err
	}
	logf("deleted")
	run, err := c.reclaimBesideClients(ctx, rate)
	if err != nil {
		return err
	}

	clientsRead := baseline.read / baseline.seconds * run.spent.seconds
	tb.add(harness.Row{Name: "bytes read for each byte reclaimed", Value: (run.spent.read - clientsRead) / run.freed, Unit: "x", Most: 3},
		"half of %d values of 1 KiB deleted; %.0f MB freed a node in %.0f s; from the last delete on, without the clients' own reads",
		keys, run.freed/nodes/mb, run.spent.seconds)
	logf("the p99 of each window in ms: %.0f before, and %.0f meanwhile", windowP99s(before.Curve), windowP99s(run.clients))
	quiet, busy := medianP99(before.Curve), medianP99(run.clients)
	tb.add(harness.Row{Name: "clients' p99 while space is reclaimed, against before", Value: busy / quiet, Unit: "x", Most: 2},
		"%.1f and %.1f ms at %.0f operations a second; medians of windows of %v; over all requests %.1f and %.1f ms",
		busy, quiet, rate, p99Window, 1e3*run.clients.P99().Seconds(), 1e3*before.Curve.P99().Seconds())
	return nil
}

// mixOnKept reads and writes the keys that are not deleted. rate is in operations a second, or 0 for all that the nodes take.
func (c *cluster) mixOnKept(ctx context.Context, rate float64, o load.Options) (load.Result, error) {
	spec := fmt.Sprintf("mix:64:%d:uniform", largeValue)
	if rate > 0 {
		spec += fmt.Sprintf("@%.0f", rate)
	}
	return c.phase(ctx, c.Addrs(), load.KeyRange(0, c.keys/2, 4), spec, "", o)
}

// reclaimRun describes the time from the last delete until half as much has been freed as was dead then. That includes
// what the clients make dead meanwhile.
type reclaimRun struct {
	freed   float64 // bytes, on all nodes
	spent   cost
	clients load.Curve
}

// reclaimBesideClients judges by the size of the stores. Their count of reclaimed bytes would flatter: it includes the
// segments that held only the deletes, which go without being read.
func (c *cluster) reclaimBesideClients(ctx context.Context, rate float64) (run reclaimRun, err error) {
	stored := func() (float64, error) { return c.total(ctx, "store_live_bytes", "store_dead_bytes") }
	storedBefore, err := stored()
	if err != nil {
		return run, err
	}
	dead, err := c.total(ctx, "store_dead_bytes")
	if err != nil {
		return run, err
	}
	overwritten := nodes * rate / 2 * largeValue // bytes a second that the clients add, and that are freed too
	before := used(c.Pids()...)
	ended := make(chan struct{})
	var clients load.Result
	group, groupCtx := errgroup.WithContext(ctx)
	group.Go(func() (err error) {
		clients, err = c.mixOnKept(groupCtx, rate, load.Options{Dur: waitMax, Until: ended, Curve: true})
		return err
	})
	group.Go(func() error {
		defer close(ended)
		return until(groupCtx, "half as much is freed as was dead", func() (bool, error) {
			now, err := stored()
			run.spent = used(c.Pids()...).minus(before)
			run.freed = storedBefore - now + run.spent.seconds*overwritten
			return run.freed >= dead/2, err
		})
	})
	err = group.Wait()
	run.clients = clients.Curve
	return run, err
}

func medianP99(curve load.Curve) float64 { return figures.Median(windowP99s(curve)) }

// windowP99s returns the p99 of each window, in milliseconds.
func windowP99s(curve load.Curve) []float64 {
	if len(curve) == 0 {
		return nil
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
	return windows
}
