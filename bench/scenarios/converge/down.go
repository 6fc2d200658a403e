package converge

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"time"

	"github.com/quoratedb/quorate/bench/harness"
	"github.com/quoratedb/quorate/bench/load"
	"github.com/quoratedb/quorate/bench/servers"
	"github.com/quoratedb/quorate/internal/workload"
)

const downRate = 2000 // default for -rate

// down kills a node and later restarts it, while the other nodes serve a constant load.
func down(ctx context.Context, b *bench) error {
	keys := b.o.keys / 10
	q, err := b.start(ctx, 5, true)
	if err != nil {
		return err
	}
	defer q.Stop()
	ks, err := b.fill(ctx, q, keys)
	if err != nil {
		return err
	}
	const away = 4
	rate := cmp.Or(b.o.rate, downRate)
	var t times
	curve, err := b.underLoad(ctx, q.FrameAddrs()[:away], ks, rate, func() (err error) {
		t, err = b.killAndRestart(ctx, q, away)
		return err
	})
	if err != nil {
		return err
	}
	b.reportOutage(&t, curve, rate)
	return nil
}

// times records the stages of a node's outage.
type times struct {
	baseline, gone, back, ready, drained, again, end time.Time
	hints                                            float64
}

func (b *bench) killAndRestart(ctx context.Context, q *servers.Quorate, away int) (t times, err error) {
	t.baseline, t.gone, err = baseline(ctx)
	if err != nil {
		return t, err
	}
	q.Kill(away)
	if err = workload.Sleep(ctx, b.o.away); err != nil {
		return t, err
	}
	held, err := sumOf(ctx, q, away)
	if err != nil {
		return t, err
	}
	t.hints = held.must("hints")
	t.back = time.Now()
	if err = q.Restart(ctx, away); err != nil {
		return t, err
	}
	t.ready = time.Now()
	_, t.drained, err = settled(ctx, q, func(metrics) bool { return true })
	if err != nil {
		return t, err
	}
	t.again, t.end, err = baseline(ctx)
	return t, err
}

// reportOutage compares the latency during hint delivery with the baselines before and after the outage.
func (b *bench) reportOutage(t *times, c load.Curve, rate float64) {
	baseline := append(c.Between(t.baseline, t.gone), c.Between(t.again, t.end)...)
	back := c.Between(t.back, t.drained)
	windows := append(c.Windows(t.baseline, t.gone, window), c.Windows(t.again, t.end, window)...)
	during := c.Windows(t.back, t.drained, window)
	fmt.Fprintf(os.Stderr,
		"p99 of each half second in ms, undisturbed: %s\nsince the node restarted (ready after %v, drained after %v): %s\n",
		millis(windows), t.ready.Sub(t.back).Round(time.Millisecond), t.drained.Sub(t.back).Round(time.Millisecond),
		millis(c.Windows(t.back, t.again, window)))
	fmt.Fprintf(os.Stderr, "while it was down: %s\n", millis(c.Windows(t.gone, t.back, window)))
	b.rep.Add(harness.Row{
		Name:  "client p99 from a node's restart until its hints are delivered, relative to the baseline",
		Value: ratio(medianOf(during), medianOf(windows)),
		Unit:  "x",
		Most:  b.o.p99Most,
		Note: fmt.Sprintf("five nodes, frames, 50:50 mix, %g/s, one node down for %v: %.0f hints held; "+
			"drained %.1f s after its start; medians of windows of %v, %.2f ms and %.2f ms (all operations together: "+
			"%.2f and %.2f ms), errors %d of %d",
			rate, b.o.away, t.hints, t.drained.Sub(t.back).Seconds(), window, ms(medianOf(during)),
			ms(medianOf(windows)), ms(back.P99()), ms(baseline.P99()), back.Failures(), len(back)),
	})
}
