package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"time"

	"github.com/quoratedb/quorate/bench/load"
	"github.com/quoratedb/quorate/bench/servers"
)

const downRate = 2000 // operations a second unless -rate says something else

// down keeps a node away for a while under a load that goes on all the time, from before
// to after, over the nodes that stay.
func down(ctx context.Context, b *bench) error {
	keys := b.o.keys / 10
	q, err := b.start(ctx, "down", 5, true)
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
	curve, err := b.under(ctx, q.FrameAddrs()[:away], ks, rate, func() (err error) {
		t, err = b.comeAndGo(ctx, q, away)
		return err
	})
	if err != nil {
		return err
	}
	b.judge(&t, curve, rate)
	return nil
}

// times of a node's absence.
type times struct {
	calm, gone, back, ready, drained, again, end time.Time
	hints                                        float64
}

func (b *bench) comeAndGo(ctx context.Context, q *servers.Quorate, away int) (t times, err error) {
	if t.calm, t.gone, err = calm(ctx); err != nil {
		return t, err
	}
	q.Kill(away)
	if err = rest(ctx, b.o.away); err != nil {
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
	if _, t.drained, err = settled(ctx, q, func(metrics) bool { return true }); err != nil {
		return t, err
	}
	t.again, t.end, err = calm(ctx)
	return t, err
}

// judge compares the time from the node's start until it was drained with the undisturbed
// times before and after.
func (b *bench) judge(t *times, c load.Curve, rate float64) {
	calm := append(c.Between(t.calm, t.gone), c.Between(t.again, t.end)...)
	back := c.Between(t.back, t.drained)
	windows := append(c.Windows(t.calm, t.gone, window), c.Windows(t.again, t.end, window)...)
	during := c.Windows(t.back, t.drained, window)
	fmt.Fprintf(os.Stderr, "p99 of each half second in ms, undisturbed: %s\nfrom the start of the node on (ready after %v, drained after %v): %s\n",
		millis(windows), t.ready.Sub(t.back).Round(time.Millisecond), t.drained.Sub(t.back).Round(time.Millisecond), millis(c.Windows(t.back, t.again, window)))
	fmt.Fprintf(os.Stderr, "while it was away: %s\n", millis(c.Windows(t.gone, t.back, window)))
	b.rep.add(figure{"the foreground's p99 from the start of a node that was away until it is drained, as a part of the undisturbed", ratio(medianOf(during), medianOf(windows)), "x", b.o.p99Most,
		fmt.Sprintf("five nodes, frames, half and half, %g/s, one node away for %v: %.0f hints held; drained %.1f s after its start; medians of windows of %v, %.2f ms and %.2f ms (all operations together: %.2f and %.2f ms), errors %d of %d",
			rate, b.o.away, t.hints, t.drained.Sub(t.back).Seconds(), window, ms(medianOf(during)), ms(medianOf(windows)), ms(back.P99()), ms(calm.P99()), back.Failures(), len(back))})
}
