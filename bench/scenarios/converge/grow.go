package converge

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"os"
	"time"

	"github.com/quoratedb/quorate/bench/harness"
	"github.com/quoratedb/quorate/bench/servers"
	"github.com/quoratedb/quorate/internal/workload"
)

// grow adds a fourth node under load and then drains it. It measures client latency and the bytes sent per
// byte moved.
func grow(ctx context.Context, b *bench) error {
	q, err := b.start(ctx, 3, true)
	if err != nil {
		return err
	}
	defer q.Stop()
	ks, err := b.fill(ctx, q, b.o.keys)
	if err != nil {
		return err
	}
	rate, what := b.o.rate, ""
	if rate == 0 {
		rate, err = b.half(ctx, q, ks)
		if err != nil {
			return err
		}
		rate, what = math.Round(rate), ", half of the saturating load"
	}
	var changes []moved
	curve, err := b.underLoad(ctx, q.FrameAddrs()[:3:3], ks, rate, func() (err error) {
		changes, err = joinAndLeave(ctx, q)
		return err
	})
	if err != nil {
		return err
	}
	for i := range changes {
		m := &changes[i]
		baseline := append(curve.Windows(m.before[0], m.before[1], window), curve.Windows(m.after[0], m.after[1], window)...)
		during := curve.Windows(m.from, m.until, window)
		fmt.Fprintf(os.Stderr, "p99 of each half second in ms, before and after a node %s: %s\nmeanwhile: %s\n",
			m.what, millis(baseline), millis(during))
		b.rep.Add(harness.Row{
			Name:  "client p99 while a fourth node " + m.what + ", relative to the baseline",
			Value: ratio(medianOf(during), medianOf(baseline)),
			Unit:  "x",
			Most:  2,
			Note: fmt.Sprintf("%d keys, frames, 50:50 mix, %g/s%s; %.1f s; medians of windows of %v, %.2f ms and %.2f ms; errors %d of %d",
				b.o.keys, rate, what, m.until.Sub(m.from).Seconds(), window, ms(medianOf(during)),
				ms(medianOf(baseline)), curve.Failures(), len(curve)),
		})
		b.rep.Add(harness.Row{
			Name:  "bytes sent per byte moved when it " + m.what,
			Value: m.shipped / m.had,
			Unit:  "x",
			Most:  1.1,
			Note:  fmt.Sprintf("%.0f keys moved; includes hash messages in both directions", m.keys),
		})
	}
	return nil
}

// moved records one membership change and the baseline periods around it.
type moved struct {
	what               string
	from, until        time.Time
	before, after      [2]time.Time
	shipped, had, keys float64
}

func joinAndLeave(ctx context.Context, q *servers.Quorate) (changes []moved, err error) {
	const fourth = 3
	var quiet [2]time.Time
	change := func(what string, nodes int, begin func() error) error {
		m := moved{what: what, before: quiet}
		before, err := sumOf(ctx, q, nodes)
		if err != nil {
			return err
		}
		m.from = time.Now()
		if err := begin(); err != nil {
			return err
		}
		m.until, err = atRest(ctx, q)
		if err != nil {
			return err
		}
		after, err := sum(ctx, q)
		if err != nil {
			return err
		}
		m.shipped = after.must("exchange_sent_bytes_total") - before.must("exchange_sent_bytes_total")
		quiet[0], quiet[1], err = baseline(ctx)
		m.after = quiet
		changes = append(changes, m)
		return err
	}
	quiet[0], quiet[1], err = baseline(ctx)
	if err != nil {
		return nil, err
	}
	if err = change("joins", fourth, func() error { return q.Add(ctx) }); err != nil {
		return nil, err
	}
	has, err := scrape(ctx, q, fourth)
	if err != nil {
		return nil, err
	}
	err = change("leaves", fourth+1, func() error { return q.Post(ctx, 0, "/v1/nodes/n4:drain", http.StatusOK, http.StatusAccepted) })
	for i := range changes {
		changes[i].keys, changes[i].had = has.must("keys"), has.held()
	}
	return changes, err
}

// placesLeft returns the number of pending and running replica moves.
func placesLeft(ctx context.Context, q *servers.Quorate) (left int, known bool) {
	var now struct {
		Operations []struct{ Left int }
		Moves      []json.RawMessage
	}
	status, body, err := q.Get(ctx, 0, "/v1/operations")
	if err != nil || status != http.StatusOK || json.Unmarshal(body, &now) != nil {
		return 0, false
	}
	left = len(now.Moves)
	for _, o := range now.Operations {
		left += o.Left
	}
	return left, true
}

// atRest waits until no moves remain and returns when the last one finished.
func atRest(ctx context.Context, q *servers.Quorate) (since time.Time, err error) {
	for began := time.Now(); time.Since(began) < convergeMax; {
		left, known := placesLeft(ctx, q)
		switch {
		case left > 0 || !known:
			since = time.Time{}
		case since.IsZero():
			since = time.Now()
		case time.Since(since) > steady:
			return since, nil
		}
		if err := workload.Sleep(ctx, poll); err != nil {
			return since, err
		}
	}
	return since, fmt.Errorf("replicas are still moving after %v", convergeMax)
}
