package terabyte

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quoratedb/quorate/bench/figures"
	"github.com/quoratedb/quorate/bench/harness"
	"github.com/quoratedb/quorate/bench/load"
)

// The parts with values of 1 KiB, which stay in the value log.

// largeValuesShape describes a cluster that stays in the directory of -data, if there is one, until reclaim has used it up.
func (tb *testbed) largeValuesShape(bin string, keys int) shape {
	s := shape{bin: bin, nodes: nodes, keys: keys, valueBytes: largeValue}
	if tb.data == "" {
		return s
	}
	s.dir = filepath.Join(tb.data, fmt.Sprint("documents-", tb.largeValues))
	if bin == tb.old {
		s.dir += "-old"
	}
	return s
}

// lookups compares the rate of reads with that of the earlier build. The two clusters take turns.
func (tb *testbed) lookups(ctx context.Context) error {
	keys := 2 * tb.largeValues
	var clusters []*cluster
	for _, bin := range []string{tb.Bin, tb.old} {
		c, err := tb.start(ctx, tb.largeValuesShape(bin, keys))
		if err != nil {
			return err
		}
		defer tb.discard(c)
		clusters = append(clusters, c)
	}
	loads, err := loadAbreast(ctx, clusters)
	if err != nil {
		return err
	}
	for _, c := range clusters {
		release, err := c.cacheFiles(nodes)
		defer release()
		if err != nil {
			return err
		}
	}
	rates := make([][]float64, len(clusters))
	for round := range getRounds {
		for i, c := range clusters {
			rate, err := c.readRate(ctx, warmUp(round))
			if err != nil {
				return err
			}
			rates[i] = append(rates[i], rate)
		}
	}
	logf("GETs a second in each round: %.0f, and of the earlier build %.0f", rates[0], rates[1])
	now, old := figures.Median(rates[0]), figures.Median(rates[1])
	tb.add(harness.Row{Name: "uniform GETs a second, against the earlier build", Value: now / old, Unit: "x", Least: 1.6},
		"%.0f and %.0f; %d values of 1 KiB; medians of %d rounds", now, old, keys, getRounds)
	if loads[0].cpu == 0 || loads[1].cpu == 0 {
		return nil // an earlier run has loaded one of them
	}
	row := harness.Row{
		Name:  "CPU to load random values, against the earlier build",
		Value: loads[0].cpu / loads[1].cpu,
		Unit:  "x",
		Most:  1.03,
	}
	tb.add(row,
		"%.1f and %.1f us for each key on all nodes", 1e6*loads[0].cpu/float64(keys), 1e6*loads[1].cpu/float64(keys))
	return nil
}

// loadAbreast loads clusters at the same time. One after the other, the machine's noise would exceed their difference.
func loadAbreast(ctx context.Context, clusters []*cluster) ([]cost, error) {
	costs := make([]cost, len(clusters))
	group, ctx := errgroup.WithContext(ctx)
	for i, c := range clusters {
		group.Go(func() (err error) {
			costs[i], err = c.loadRest(ctx)
			return err
		})
	}
	return costs, group.Wait()
}

func (c *cluster) readRate(ctx context.Context, warm time.Duration) (float64, error) {
	spec := fmt.Sprintf("get:64:%d:uniform", largeValue)
	result, err := c.phase(ctx, c.Addrs(), c.keyspace(), spec, "", load.Options{Warm: warm, Dur: 4 * time.Second})
	return result.Good, err
}

// compression compares the disk that one node needs for JSON documents with that of the earlier build.
func (tb *testbed) compression(ctx context.Context) error {
	now, err := tb.diskForDocuments(ctx, tb.Bin)
	if err != nil {
		return err
	}
	old, err := tb.diskForDocuments(ctx, tb.old)
	if err != nil {
		return err
	}
	tb.add(harness.Row{Name: "disk for JSON documents, against the earlier build", Value: now / old, Unit: "x", Most: 0.7},
		"%.0f and %.0f MB for %d documents of 1 KiB; the history is included", now/mb, old/mb, tb.largeValues)
	return nil
}

func (tb *testbed) diskForDocuments(ctx context.Context, bin string) (float64, error) {
	c, err := tb.start(ctx, shape{bin: bin, nodes: 1, keys: tb.largeValues, valueBytes: largeValue})
	if err != nil {
		return 0, err
	}
	defer tb.discard(c)
	bulk := c.bulk(c.keyspace())
	bulk.Value = order
	if _, err := c.load(ctx, bulk); err != nil {
		return 0, err
	}
	size, err := c.DataBytes(0)
	return float64(size), err
}
