package terabyte

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quoratedb/quorate/bench/figures"
	"github.com/quoratedb/quorate/bench/harness"
	"github.com/quoratedb/quorate/bench/load"
	"github.com/quoratedb/quorate/internal/memory"
	"github.com/quoratedb/quorate/protocol"
)

const (
	changes   = 1000 // keys that each task has to deal with
	getRounds = 7
	lastNode  = nodes - 1
)

// sizes are the clusters that differ only in their number of keys. old has as many as small, and is nil unless a
// part needs it.
type sizes struct{ small, large, old *cluster }

type sizePart struct {
	name     string
	needsOld bool
	measure  func(*testbed, context.Context, sizes) error
}

// sizeParts run in this order. Those that restart nodes come last, since a node's peak memory ends with it.
var sizeParts = []sizePart{
	{"get", false, (*testbed).gets},
	{"purge", false, (*testbed).purges},
	{"backup", false, (*testbed).backups},
	{"restart", false, (*testbed).restarts},
	{"memory", false, (*testbed).memory},
	{"nightly", false, (*testbed).nightlyBackup},
	{"fill", true, (*testbed).fills},
	{"scrub", true, (*testbed).scrubs},
}

func (tb *testbed) compareSizes(ctx context.Context) (err error) {
	parts := slices.DeleteFunc(slices.Clone(sizeParts), func(p sizePart) bool { return !tb.wants(p.name) })
	if len(parts) == 0 {
		return nil
	}
	var s sizes
	s.small, err = tb.startLoaded(ctx, tb.keptShape(tb.small, protocol.ModeEventual))
	if err != nil {
		return err
	}
	defer tb.discard(s.small)
	s.large, err = tb.startLoaded(ctx, tb.keptShape(tb.large, protocol.ModeEventual))
	if err != nil {
		return err
	}
	defer tb.discard(s.large)

	for _, p := range parts {
		if p.needsOld && s.old == nil {
			s.old, err = tb.startLoaded(ctx, tb.oldShape())
			if err != nil {
				return err
			}
			defer tb.discard(s.old)
		}
		if err := p.measure(tb, ctx, s); err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
	}
	return nil
}

// keptShape describes a cluster of small values that stays in the directory of -data, if there is one.
func (tb *testbed) keptShape(keys int, mode string) shape {
	s := shape{bin: tb.Bin, nodes: nodes, keys: keys, valueBytes: smallValue, strong: mode == protocol.ModeStrong, grown: true}
	s.ascending = tb.ascending || s.strong // the bytes that a strong member is sent do not depend on it
	if tb.data != "" {
		s.dir = filepath.Join(tb.data, fmt.Sprint(mode, "-", keys))
	}
	return s
}

// oldShape describes the small cluster of the earlier build.
func (tb *testbed) oldShape() shape {
	s := tb.keptShape(tb.small, protocol.ModeEventual)
	s.bin = tb.old
	if s.dir != "" {
		s.dir += "-old"
	}
	return s
}

// warmUp returns how long reads run before a round is measured. Before the first they fill the caches, and grow the heap.
func warmUp(round int) time.Duration {
	if round == 0 {
		return 30 * time.Second
	}
	return time.Second
}

// gets reads from the first node alone. The two clusters take turns, so that both meet the same noise.
func (tb *testbed) gets(ctx context.Context, s sizes) error {
	for _, c := range []*cluster{s.small, s.large} {
		release, err := c.cacheFiles(1)
		defer release()
		if err != nil {
			return err
		}
	}
	cpu := map[*cluster][]float64{}
	for round := range getRounds {
		for _, c := range []*cluster{s.small, s.large} {
			options := load.Options{Warm: warmUp(round), Dur: 3 * time.Second, Pids: c.Pids()[:1]}
			result, err := c.phase(ctx, c.Addrs()[:1], c.keyspace(), fmt.Sprintf("get:64:%d:uniform", smallValue), "?r=1", options)
			if err != nil {
				return err
			}
			cpu[c] = append(cpu[c], result.ServerCPU)
		}
	}
	uncached, err := s.large.totalOfFirst(ctx, 1, "prefetches_total")
	if err != nil {
		return err
	}
	small, large := figures.Median(cpu[s.small]), figures.Median(cpu[s.large])
	tb.add(harness.Row{Name: "CPU of a uniform GET on one node, large against small", Value: large / small, Unit: "x", Most: 1.3},
		"%.1f and %.1f us; medians of %d rounds; %.0f reads were expected to wait for the disk", large, small, getRounds, uncached)
	return nil
}

// addRatios compares what a task has cost on the two clusters.
func (tb *testbed) addRatios(what string, small, large cost) {
	tb.add(harness.Row{Name: "bytes read " + what + ", large against small", Value: large.read / small.read, Unit: "x", Most: 2},
		"%.2f and %.2f MB on all nodes", large.read/mb, small.read/mb)
	tb.add(harness.Row{Name: "CPU " + what + ", large against small", Value: large.cpu / small.cpu, Unit: "x", Most: 2},
		"%.2f and %.2f s, in %.0f and %.0f s; what idle nodes use is included", large.cpu, small.cpu, large.seconds, small.seconds)
}

func (tb *testbed) backups(ctx context.Context, s sizes) error {
	small, err := tb.incrementalBackup(ctx, s.small)
	if err != nil {
		return err
	}
	large, err := tb.incrementalBackup(ctx, s.large)
	if err != nil {
		return err
	}
	tb.addRatios("for an incremental backup of 1,000 changes", small, large)
	return nil
}

// incrementalBackup makes a full backup and some changes, and returns the cost of the next backup.
func (tb *testbed) incrementalBackup(ctx context.Context, c *cluster) (cost, error) {
	location := tb.backupsOf(c)
	full, err := c.backUp(ctx, location)
	if err != nil {
		return cost{}, err
	}
	keys := float64(c.keys)
	tb.add(harness.Row{Name: fmt.Sprintf("full backup of %d keys", c.keys), Value: 1e6 * full.cpu / keys, Unit: "us a key"},
		"%.0f s, %.0f bytes read for each key; nodes and command together", full.seconds, full.read/keys)
	if err := c.bulk(c.spreadKeys(changes)).Run(ctx); err != nil {
		return cost{}, err
	}
	return c.backUp(ctx, location)
}

func (tb *testbed) backupsOf(c *cluster) string {
	return filepath.Join(tb.Dir, fmt.Sprint("backups-", c.keys))
}

// nightlyBackup measures a backup whose predecessor is older than the history.
func (tb *testbed) nightlyBackup(ctx context.Context, s sizes) error {
	c := s.large
	location := tb.backupsOf(c)
	defer os.RemoveAll(location)
	if _, err := c.backUp(ctx, location); err != nil {
		return err
	}
	if err := c.bulk(c.spreadKeys(changes)).Run(ctx); err != nil {
		return err
	}
	if err := c.dropHistories(ctx); err != nil {
		return err
	}
	spent, err := c.backUp(ctx, location)
	if err != nil {
		return err
	}
	keys := float64(c.keys)
	tb.add(harness.Row{Name: "backup of 1,000 changes beyond the history", Value: 1e6 * spent.cpu / keys, Unit: "us a key"},
		"%d keys; %.0f s, %.0f bytes read for each key; nodes and command together", c.keys, spent.seconds, spent.read/keys)
	return nil
}

// dropHistories saves waiting for an hour. The first restart of a node moves its latest changes to the history's files.
func (c *cluster) dropHistories(ctx context.Context) error {
	for i := range c.Addrs() {
		if err := c.restart(ctx, i); err != nil {
			return err
		}
		c.Kill(i)
		if err := os.RemoveAll(filepath.Join(c.Data(i), "data", "history")); err != nil {
			return err
		}
		if err := c.Restart(ctx, i); err != nil {
			return err
		}
	}
	return errors.Join(c.awaitFull(ctx), c.settle(ctx))
}

// backUp returns what the nodes and the command use for one backup.
func (c *cluster) backUp(ctx context.Context, location string) (cost, error) {
	cmd := exec.CommandContext(ctx, c.bin, "backup", "create", location, "--bucket", bucket, "--addrs", strings.Join(c.Addrs(), ","))
	readBefore := used(os.Getpid()).read
	spent, err := c.costOf(func() error {
		if output, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, output)
		}
		return nil
	})
	if err != nil {
		return cost{}, err
	}
	command := cost{
		cpu:  (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds(),
		read: used(os.Getpid()).read - readBefore, // a child's reads count as its parent's
	}
	return spent.plus(command), nil
}

// memory reports the peak so far. That is far below the default of -memory, so it also loads a node that has the least
// setting, into which its indexes do not fit.
func (tb *testbed) memory(ctx context.Context, s sizes) error {
	c := s.large
	peak := int64(0)
	for _, pid := range c.Pids() {
		peak = max(peak, load.PeakRSS(pid))
	}
	tb.addMemory(peak, memory.Size(tb.memoryMiB*mib), "any node of the large cluster in the parts above")

	if err := c.restart(ctx, lastNode, fmt.Sprint("QUORATE_MEMORY=", memory.Least)); err != nil {
		return err
	}
	spec := fmt.Sprintf("mix:256:%d:uniform", smallValue)
	if _, err := c.phase(ctx, c.Addrs()[lastNode:], c.keyspace(), spec, "", load.Options{Dur: time.Minute}); err != nil {
		return err
	}
	tb.addMemory(load.PeakRSS(c.Pids()[lastNode]), memory.Least, "one of them while 256 clients read and write")
	return c.restart(ctx, lastNode)
}

func (tb *testbed) addMemory(peak int64, setting memory.Size, of string) {
	name := fmt.Sprint("resident memory, against --memory ", setting)
	tb.add(harness.Row{Name: name, Value: float64(peak) / float64(setting), Unit: "x", Most: 1.1}, "%d MiB, the peak of %s", peak/mib, of)
}

func (tb *testbed) restarts(ctx context.Context, s sizes) error {
	c := s.large
	size, err := c.DataBytes(lastNode)
	if err != nil {
		return err
	}
	killed := time.Now()
	if err := c.restart(ctx, lastNode); err != nil {
		return err
	}
	if err := c.awaitSync(ctx, lastNode); err != nil {
		return err
	}
	read := used(c.Pids()[lastNode]).read
	row := harness.Row{
		Name:  "bytes read from a restart until all partitions are compared",
		Value: 100 * read / float64(size),
		Unit:  "%",
		Most:  2,
	}
	tb.add(row,
		"%.1f of %.0f MB in %.0f s, after kill -9", read/mb, float64(size)/mb, time.Since(killed).Seconds())
	return nil
}

// fills replaces a disk of the large cluster. Until that is full again, the earlier build does the same over and over, so
// that both meet the same machine.
func (tb *testbed) fills(ctx context.Context, s sizes) error {
	var large cost
	var filled atomic.Bool
	var oldPerKey []float64 // in microseconds
	abreast, ctx := errgroup.WithContext(ctx)
	abreast.Go(func() (err error) {
		defer filled.Store(true)
		large, err = s.large.refill(ctx)
		return err
	})
	abreast.Go(func() error {
		for len(oldPerKey) == 0 || !filled.Load() {
			spent, err := s.old.refill(ctx)
			if err != nil {
				return err
			}
			oldPerKey = append(oldPerKey, 1e6*spent.cpu/float64(s.old.keys))
		}
		return nil
	})
	if err := abreast.Wait(); err != nil {
		return err
	}
	keys := float64(s.large.keys)
	perKey := 1e6 * large.cpu / keys
	name := fmt.Sprintf("CPU for each key to fill a new node with %d keys, against the earlier build with %d", s.large.keys, s.old.keys)
	tb.add(harness.Row{Name: name, Value: perKey / figures.Median(oldPerKey), Unit: "x", Most: 0.33},
		"%.1f us on all nodes, and the median of %.1f, abreast; %.0f s; %.0f bytes read and %.0f written for each key",
		perKey, oldPerKey, large.seconds, large.read/keys, large.written/keys)
	return nil
}

// refill replaces the disk of the last node. It returns what filling it costs, up to the end of the compactions that follow.
func (c *cluster) refill(ctx context.Context) (cost, error) {
	c.Kill(lastNode)
	if err := os.RemoveAll(c.Data(lastNode)); err != nil {
		return cost{}, err
	}
	before := used(c.Pids()[:lastNode]...)
	if err := c.Start(lastNode); err != nil {
		return cost{}, err
	}
	if err := c.awaitSync(ctx, lastNode); err != nil {
		return cost{}, err
	}
	if err := c.awaitFull(ctx); err != nil {
		return cost{}, err
	}
	err := c.settle(ctx)
	return used(c.Pids()...).minus(before), err
}

func (tb *testbed) scrubs(ctx context.Context, s sizes) error {
	old, err := s.old.scrub(ctx)
	if err != nil {
		return err
	}
	for _, c := range []*cluster{s.small, s.large} {
		perKey, err := c.scrub(ctx)
		if err != nil {
			return err
		}
		name := fmt.Sprintf("CPU for each key of a scrub of %d keys, against the earlier build with %d", c.keys, s.old.keys)
		tb.add(harness.Row{Name: name, Value: perKey.cpu / old.cpu, Unit: "x", Most: 0.33},
			"%.2f and %.2f us; %.0f and %.0f bytes read", 1e6*perKey.cpu, 1e6*old.cpu, perKey.read, old.read)
	}
	return nil
}

// scrub lets the last node scrub as fast as it can, until it has read every record and leaf row once. It returns the cost
// for each key.
func (c *cluster) scrub(ctx context.Context) (cost, error) {
	const rowsPerKey = 2
	err := c.restart(ctx, lastNode, "QUORATE_SCRUB_EVERY=1m", "QUORATE_REPAIR_FLOOR=1000000000", "QUORATE_REPAIR_CEILING=1000000000")
	if err != nil {
		return cost{}, err
	}
	sample := func() (keys float64, spent cost, err error) {
		metrics, err := c.Metrics(ctx, lastNode)
		return metrics["scrubbed_rows_total"] / rowsPerKey, used(c.Pids()[lastNode]), err
	}
	var first, last float64
	var before, after cost
	err = until(ctx, "the scrub begins", func() (_ bool, err error) { // what a start costs is left out
		first, before, err = sample()
		return first > 0, err
	})
	if err != nil {
		return cost{}, err
	}
	err = until(ctx, "the scrub has read every key", func() (_ bool, err error) {
		last, after, err = sample()
		return last-first >= float64(c.keys), err
	})
	if err != nil {
		return cost{}, err
	}
	spent := after.minus(before)
	perKey := cost{cpu: spent.cpu / (last - first), read: spent.read / (last - first)}
	return perKey, c.restart(ctx, lastNode)
}
