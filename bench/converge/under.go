package main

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
)

// What happens to a cluster under a load that goes on all the time, and what its clients
// notice: each change is held against the undisturbed times around it.
const (
	// window is a piece of the curve with a p99 of its own: a neighbour's burst on the
	// machine spoils one of them, not the median.
	window  = 500 * time.Millisecond
	calmFor = 20 * time.Second // measured without disturbance
	// calmRest is left alone before that: exchanges of pairs that are alike, and what a
	// change has left to be compacted.
	calmRest = 5 * time.Second
	loadMost = time.Hour // of the load, however long the rest takes
)

// under has an open loop of reads and writes go on while story runs, and returns what each
// operation took.
func (b *bench) under(ctx context.Context, addrs []string, ks *load.Keyspace, rate float64, story func() error) (load.Curve, error) {
	p, err := load.ParsePhase(fmt.Sprintf("mix:64:%d:uniform@%g", b.o.value, rate))
	if err != nil {
		return nil, err
	}
	d, err := load.Open("frames", addrs, load.Opts{"bucket": bucket})
	if err != nil {
		return nil, err
	}
	defer d.Close()
	stop, told := make(chan struct{}), make(chan error, 1)
	go func() {
		defer close(stop)
		told <- story()
	}()
	r, err := load.Run(ctx, d, ks, p, load.Options{System: "quorate", Dur: loadMost, Until: stop, Curve: true})
	if err = errors.Join(err, <-told); err == nil {
		fmt.Fprintln(os.Stderr, r)
	}
	return r.Curve, err
}

// calm waits for an undisturbed time.
func calm(ctx context.Context) (from, until time.Time, err error) {
	if err = rest(ctx, calmRest); err != nil {
		return from, until, err
	}
	from = time.Now()
	err = rest(ctx, calmFor)
	return from, time.Now(), err
}

// half is half of the load that 64 clients reach who wait for nothing but their answers.
// It takes the median of three runs, since a compaction can halve one of them.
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
