package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/quoratedb/quorate/bench/load"
)

// One of five nodes is dead for good. The pacers run at one rate all the time, so that the
// figure is about what the moves need, not about what the machine can do beside them.
const (
	deadRate    = 200 // operations a second unless -rate says something else
	deadValue   = 8 << 10
	deadPace    = 2 << 20 // bytes a second of each node's background work
	deadAfter   = 10 * time.Second
	deadPatient = time.Minute
)

// dead measures the time until every partition has all its replicas again, from the moment
// at which the first place is given to another store.
func dead(ctx context.Context, b *bench) error {
	large := *b
	large.o.value = deadValue
	keys, pace := b.o.keys/50, strconv.Itoa(deadPace)
	const nodes, gone = 5, 4
	q, err := b.start(ctx, "dead", nodes, true, "QUORATE_REPLACE_AFTER="+deadAfter.String(), "QUORATE_REPAIR_FLOOR="+pace, "QUORATE_REPAIR_CEILING="+pace)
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
	var began, whole time.Time
	rate := b.o.rate
	if rate == 0 {
		rate = deadRate
	}
	var curve load.Curve
	curve, err = large.under(ctx, q.FrameAddrs()[:gone], ks, rate, func() error {
		q.Kill(gone)
		for killed := time.Now(); began.IsZero(); {
			if left, _ := placesLeft(ctx, q); left > 0 {
				began = time.Now()
			}
			if time.Since(killed) > deadAfter+deadPatient {
				return errors.New("nothing is rebuilt")
			}
			if err := rest(ctx, poll); err != nil {
				return err
			}
		}
		whole, err = atRest(ctx, q)
		return err
	})
	if err != nil {
		return err
	}
	took, least := whole.Sub(began).Seconds(), 2*had.held()/((nodes-1)*deadPace)
	b.rep.add(figure{"one of five nodes dead for good: until all replicas are there again, as a part of reading and writing the missing bytes once", took / least, "x", 3,
		fmt.Sprintf("%.0f keys of %d bytes, %.0f MB, on four nodes with %d MiB/s each for background work: %.1f s, at least %.1f s; %g/s meanwhile, errors %d of %d",
			had.must("keys"), deadValue, had.held()/1e6, deadPace>>20, took, least, rate, curve.Failures(), len(curve))})
	return nil
}
