package terabyte

import (
	"context"
	"errors"
	"time"

	"github.com/quoratedb/quorate/bench/figures"
	"github.com/quoratedb/quorate/bench/load"
)

// purgeRuns is how often each kind of purge is measured. The figure is the median, because all that the nodes read is counted,
// and a routine exchange that meets the burst of writes reads more than the purge.
const purgeRuns = 3

func (tb *testbed) purges(ctx context.Context, s sizes) error {
	deleteKeys := func(writes load.Bulk) error {
		if err := writes.Run(ctx); err != nil {
			return err
		}
		writes.Delete = true
		return writes.Run(ctx)
	}
	expireKeys := func(writes load.Bulk) error {
		writes.TTL = time.Second
		return writes.Run(ctx)
	}
	if err := tb.comparePurges(ctx, s, "to purge 1,000 tombstones", deleteKeys); err != nil {
		return err
	}
	return tb.comparePurges(ctx, s, "to free 1,000 expired values", expireKeys)
}

func (tb *testbed) comparePurges(ctx context.Context, s sizes, what string, doom func(load.Bulk) error) error {
	var small, large []cost
	for range purgeRuns {
		spent, err := s.purge(ctx, doom)
		if err != nil {
			return err
		}
		logf("%s: %.2f and %.2f MB read in %.0f s", what, spent[s.large].read/mb, spent[s.small].read/mb, spent[s.large].seconds)
		small = append(small, spent[s.small])
		large = append(large, spent[s.large])
	}
	tb.addRatios(what, medianCost(small), medianCost(large))
	return nil
}

// purge measures from the end of some writes until every node has dropped their keys. Both clusters are measured
// over the same time, because the wait for a round varies, and idling costs more than the purge.
func (s sizes) purge(ctx context.Context, doom func(load.Bulk) error) (map[*cluster]cost, error) {
	if err := errors.Join(s.small.settle(ctx), s.large.settle(ctx)); err != nil {
		return nil, err
	}
	droppedBefore, err := s.droppedKeys(ctx)
	if err != nil {
		return nil, err
	}
	before := map[*cluster]cost{}
	for _, c := range []*cluster{s.small, s.large} {
		if err := doom(c.bulk(c.spreadKeys(changes))); err != nil {
			return nil, err
		}
		before[c] = used(c.Pids()...)
	}
	err = until(ctx, "the keys are dropped", func() (bool, error) {
		now, err := s.droppedKeys(ctx)
		return now-droppedBefore >= 2*nodes*changes, err
	})
	spent := map[*cluster]cost{}
	for c := range before {
		spent[c] = used(c.Pids()...).minus(before[c])
	}
	return spent, err
}

func (s sizes) droppedKeys(ctx context.Context) (float64, error) {
	small, smallErr := s.small.total(ctx, "purge_dropped_keys_total")
	large, largeErr := s.large.total(ctx, "purge_dropped_keys_total")
	return small + large, errors.Join(smallErr, largeErr)
}

func medianCost(runs []cost) cost {
	var cpu, read, seconds []float64
	for _, run := range runs {
		cpu = append(cpu, run.cpu)
		read = append(read, run.read)
		seconds = append(seconds, run.seconds)
	}
	return cost{cpu: figures.Median(cpu), read: figures.Median(read), seconds: figures.Median(seconds)}
}
