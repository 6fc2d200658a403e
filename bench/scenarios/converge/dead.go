package converge

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/quoratedb/quorate/bench/harness"
	"github.com/quoratedb/quorate/bench/load"
	"github.com/quoratedb/quorate/internal/workload"
)

// In this scenario one of five nodes is lost permanently. The pacers run at a fixed rate, so the figure
// measures the cost of the moves and not the machine's spare capacity.
const (
	deadRate  = 200 // default for -rate
	deadValue = 8 << 10
	deadPace  = 2 << 20 // bytes per second of background work on each node
	deadAfter = 10 * time.Second
	deadGrace = time.Minute
)

// dead measures the time from the first reassignment of a place until every partition has all its replicas
// again.
func dead(ctx context.Context, b *bench) error {
	large := *b
	large.o.value = deadValue
	keys, pace := b.o.keys/50, strconv.Itoa(deadPace)
	const nodes, gone = 5, 4
	q, err := b.start(ctx, nodes, true, "QUORATE_REPLACE_AFTER="+deadAfter.String(), "QUORATE_REPAIR_FLOOR="+pace,
		"QUORATE_REPAIR_CEILING="+pace)
	if err != nil {
		return err
	}
	defer q.Stop()
	ks, err := large.fill(ctx, q, keys)
	if err != nil {
		return err
	}
	had, err := scrape(ctx, q, gone)
	if err != nil {
		return err
	}
	var began, converged time.Time
	rate := b.o.rate
	if rate == 0 {
		rate = deadRate
	}
	var curve load.Curve
	curve, err = large.underLoad(ctx, q.FrameAddrs()[:gone], ks, rate, func() error {
		q.Kill(gone)
		for killed := time.Now(); began.IsZero(); {
			if left, _ := placesLeft(ctx, q); left > 0 {
				began = time.Now()
			}
			if time.Since(killed) > deadAfter+deadGrace {
				return errors.New("rebuilding did not start")
			}
			if err := workload.Sleep(ctx, poll); err != nil {
				return err
			}
		}
		converged, err = atRest(ctx, q)
		return err
	})
	if err != nil {
		return err
	}
	took, least := converged.Sub(began).Seconds(), 2*had.held()/((nodes-1)*deadPace)
	b.rep.Add(harness.Row{
		Name:  "one of five nodes lost: time to restore all replicas, relative to reading and writing the missing bytes once",
		Value: took / least,
		Unit:  "x",
		Most:  3,
		Note: fmt.Sprintf("%.0f keys of %d bytes, %.0f MB, on four nodes with %d MiB/s each for background work: "+
			"%.1f s, at least %.1f s; %g/s meanwhile, errors %d of %d",
			had.must("keys"), deadValue, had.held()/1e6, deadPace>>20, took, least, rate, curve.Failures(), len(curve)),
	})
	return nil
}
