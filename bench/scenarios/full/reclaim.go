package full

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quoratedb/quorate/bench/load"
)

const (
	deleters  = 256              // the deletes are only preparation, so they run as fast as possible
	settleMax = 30 * time.Second // longest wait for background work after the load
	pointsMin = 1000             // fewest operations that give a meaningful p99
	logEvery  = 10               // readings per progress line
)

// reclaim holds the results of deleting half of the keys. Sizes are in MiB per node.
type reclaim struct {
	Done        bool        `json:"done"`
	Remark      string      `json:"remark,omitempty"`
	Baseline    load.Result `json:"baseline"`
	Deletes     load.Result `json:"deletes"`
	After       load.Result `json:"after"`
	IdleP99     float64     `json:"undisturbed_p99_ms"` // 0 if there were too few operations
	BusyP99     float64     `json:"reclaiming_p99_ms"`  // likewise
	BusySeconds float64     `json:"reclaiming_seconds"`
	DirBefore   float64     `json:"directory_before_mib"`
	DirAfter    float64     `json:"directory_after_mib"`
	Early       float64     `json:"reclaimed_during_deletes_mib"`
	Late        float64     `json:"reclaimed_after_deletes_mib"`
	Dead        float64     `json:"dead_at_end_mib"`
}

// measure compares client latency before the deletes with latency while space is reclaimed. It excludes
// the deletes themselves, which saturate the machine. It calls restart only after the baseline, because a
// newly started node would disturb it.
func (r *reclaim) measure(ctx context.Context, o options, c *cluster, restart func() error) error {
	if _, err := c.space(ctx); errors.Is(err, errNoMetrics) {
		r.Remark = err.Error()
		return restart()
	}
	err := load.Settle(ctx, c.Pids(), settleMax)
	if err != nil {
		return err
	}
	var before, after history
	r.Baseline, before, err = c.watch(ctx, o, o.baseline, func(history) bool { return false })
	if err != nil {
		return err
	}
	if err := restart(); err != nil {
		return err
	}
	r.DirBefore, err = c.dirMiB()
	if err != nil {
		return err
	}
	r.Deletes, err = c.deleteHalf(ctx, o.keys)
	if err != nil {
		return err
	}
	c.logf("%d deletes in %.0f s", r.Deletes.Ops, r.Deletes.Seconds)
	r.After, after, err = c.watch(ctx, o, o.reclaimWait, func(h history) bool { return h.over(before.last()) })
	if err != nil {
		return err
	}
	r.DirAfter, err = c.dirMiB()
	if err != nil {
		return err
	}
	r.summarise(o, before, after)
	c.logf("p99 %.1f ms undisturbed, %.1f ms in %.0f s of reclaiming; directory from %.0f to %.0f MiB %s",
		r.IdleP99, r.BusyP99, r.BusySeconds, r.DirBefore, r.DirAfter, r.Remark)
	return nil
}

func (r *reclaim) summarise(o options, before, after history) {
	_, idle := before.split(r.Baseline.Curve)
	busy, _ := after.split(r.After.Curve)
	r.Done = true
	r.IdleP99 = p99(idle)
	r.BusyP99 = p99(busy)
	r.BusySeconds = float64(len(busy)) / float64(o.rate)
	r.Early, r.Late = after[0].reclaimed-before.last().reclaimed, after.last().reclaimed-after[0].reclaimed
	r.Dead = after.last().dead
	switch {
	case r.IdleP99 == 0 || r.BusyP99 == 0:
		r.Remark = fmt.Sprintf("too few operations: %d undisturbed, %d while reclaiming", len(idle), len(busy))
	case !after.over(before.last()):
		r.Remark = fmt.Sprintf("reclaiming had not ended %v after the deletes", o.reclaimWait)
	}
}

func p99(c load.Curve) float64 {
	if len(c) < pointsMin {
		return 0
	}
	return c.P99().Seconds() * 1e3
}

// deleteHalf deletes the odd keys. Half of every file stays live, so no file can be dropped without
// copying.
func (c *cluster) deleteHalf(ctx context.Context, keys int) (load.Result, error) {
	d, err := load.Open("frames", c.FrameAddrs(), load.Opts{"bucket": bucket})
	if err != nil {
		return load.Result{}, err
	}
	defer d.Close()
	return c.drive(ctx, d, load.KeyRange(1, keys/2, 2), phase("del", deleters), load.Options{})
}

// watch runs the fixed-rate load on the even keys and samples the metrics, until enough returns true or
// limit has passed.
func (c *cluster) watch(
	ctx context.Context,
	o options,
	limit time.Duration,
	enough func(history) bool,
) (r load.Result, h history, err error) {
	group, ctx := errgroup.WithContext(ctx)
	stop := make(chan struct{})
	group.Go(func() (err error) {
		spec := fmt.Sprintf("%s@%d", phase("mix", clients), o.rate)
		r, err = c.drive(ctx, c.http, load.KeyRange(0, o.keys/2, 2), spec, load.Options{Dur: limit + sampleEvery, Until: stop, Curve: true})
		return err
	})
	group.Go(func() error {
		defer close(stop)
		for tick := time.Tick(sampleEvery); ; <-tick {
			s, err := c.space(ctx)
			if err != nil {
				return err
			}
			h = append(h, s)
			if enough(h) || s.at.Sub(h[0].at) >= limit {
				return nil
			}
			if len(h)%logEvery == 1 {
				c.logf("live %.0f, dead %.0f, reclaimed %.0f MiB per node; reclaiming: %t", s.live, s.dead, s.reclaimed, s.reclaiming)
			}
		}
	})
	err = group.Wait()
	return r, h, err
}
