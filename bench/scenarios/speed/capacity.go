package speed

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"time"

	"github.com/quoratedb/quorate/bench/figures"
	"github.com/quoratedb/quorate/bench/harness"
	"github.com/quoratedb/quorate/bench/load"
)

// capacity is the part that finds the highest rate at which five nodes keep p99 below its limit. It has no floor.
const capacity = "capacity"

const (
	capacityNodes = 5
	p99Limit      = 20 // ms

	lowestRate   = 100  // operations per second
	rateStep     = 1.25 // the factor between two trials
	trialRounds  = 3
	missesInARow = 2    // rates that are not served end the search; a high p99 alone may be a pause of the machine
	rateReached  = 0.95 // the share of its rate that a trial must serve

	warmUp    = 15 * time.Second
	jvmWarmUp = 4 * time.Minute // five JVMs compile on few cores
)

// measureCapacities runs one system after the other, because idle JVMs would disturb the rest.
func (o *options) measureCapacities(ctx context.Context, table *harness.Table) error {
	for _, name := range []string{current, etcd, cassandra} {
		row, err := o.measureCapacity(ctx, name)
		if err != nil {
			return fmt.Errorf("capacity of %s: %w", name, err)
		}
		table.Add(row)
	}
	return nil
}

func (o *options) measureCapacity(ctx context.Context, name string) (harness.Row, error) {
	keys := load.NewKeyspace(o.keys)
	s, err := o.startLoaded(ctx, name, shape{nodes: capacityNodes}, keys)
	if err != nil {
		return harness.Row{}, err
	}
	defer s.stop()
	warm := load.Options{Dur: warmUp}
	if name == cassandra {
		warm.Dur = jvmWarmUp
	}
	if _, err := s.run(ctx, keys, mix64, warm); err != nil && !errors.Is(err, errFailed) {
		return harness.Row{}, err
	}
	best, err := highestRate(func(rate float64) (trial, error) { return o.try(ctx, s, keys, rate) })
	return harness.Row{
		Name:  fmt.Sprintf("five nodes of %s, 90 %% reads: the highest rate with p99 below %d ms", name, p99Limit),
		Value: best.rate / 1000,
		Unit:  "thousand a second",
		Note:  best.describe(),
	}, err
}

// trial has the medians of the rounds at one rate. p99 is infinite if the rate was not served.
type trial struct{ rate, p99, stolen float64 }

func (t trial) describe() string {
	if t.rate == 0 {
		return fmt.Sprintf("not even at %d a second", lowestRate)
	}
	return fmt.Sprintf("p99 %.1f ms; steps of %gx; %.2f cores stolen", t.p99, rateStep, t.stolen)
}

// highestRate returns the fastest trial that keeps the limit, or the zero trial.
func highestRate(try func(rate float64) (trial, error)) (best trial, err error) {
	misses := 0
	for rate := float64(lowestRate); misses < missesInARow; rate *= rateStep {
		t, err := try(math.Round(rate))
		if err != nil {
			return best, err
		}
		if t.p99 < p99Limit {
			best = t
		}
		if math.IsInf(t.p99, 1) {
			misses++
		} else {
			misses = 0
		}
	}
	return best, nil
}

// try runs an open loop. It may overload the system, so failed requests only spoil their round.
func (o *options) try(ctx context.Context, s *system, keys *load.Keyspace, rate float64) (trial, error) {
	var p99s, stolen []float64
	for round := 1; round <= trialRounds; round++ {
		phase := fmt.Sprintf("r90:256:80:zipf@%.0f", rate)
		result, err := s.run(ctx, keys, phase, load.Options{Round: round, Warm: o.warm, Dur: o.dur})
		if err != nil && !errors.Is(err, errFailed) {
			return trial{}, err
		}
		fmt.Fprintln(os.Stderr, result)
		if result.Errs+result.Shed > 0 || result.Good < rateReached*rate { // the latencies leave these requests out
			result.P99 = math.Inf(1)
		}
		p99s = append(p99s, result.P99)
		stolen = append(stolen, result.Stolen)
	}
	return trial{rate: rate, p99: figures.Median(p99s), stolen: figures.Median(stolen)}, nil
}
