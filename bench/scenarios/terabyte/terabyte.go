// Package terabyte measures whether background work costs what changed or what is stored.
//
// A node of a full cluster has 3.8 million keys in each partition. Three nodes with 8 partitions and 30 million keys
// have partitions of that size. Each task runs there and on 1 million keys, and the figure is the ratio. Other
// figures compare with an earlier build. Nearly all are counts, such as bytes read and processor time, which a busy
// machine hardly changes. docs/TERABYTE.md explains the mechanisms.
package terabyte

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/quoratedb/quorate/bench/harness"
)

type testbed struct {
	harness.Setup
	old          string // the earlier build
	data         string // where the clusters stay between runs
	small, large int    // keys
	largeValues  int    // keys with values of 1 KiB, in the part with the fewest
	memoryMiB    int
	away         time.Duration
	ascending    bool // small values are loaded in the order of their keys
	only         []string
	table        *harness.Table
}

// part is a group of figures that need the same clusters.
type part struct {
	name     string
	needsOld bool
	measure  func(*testbed, context.Context) error
}

// ownClusters are the parts that load their own data. Those of sizeParts share theirs.
var ownClusters = []part{
	{"strong", false, (*testbed).strongCatchUp},
	{"lookups", true, (*testbed).lookups},
	{"reclaim", false, (*testbed).reclaim},
	{"compression", true, (*testbed).compression},
}

// Run runs the scenario with the flags in args.
func Run(ctx context.Context, args []string) error {
	tb := &testbed{}
	names := partNames()
	fs := tb.Flags("terabyte")
	fs.StringVar(&tb.old, "old", "", "the binary of the earlier build")
	fs.StringVar(&tb.data, "data", "", "keep the clusters in this directory, and load them only once")
	fs.IntVar(&tb.small, "small", 1_000_000, "keys of the small cluster")
	fs.IntVar(&tb.large, "large", 30_000_000, "keys of the large cluster; 30 million take about 18 GB")
	fs.IntVar(&tb.largeValues, "documents", 1_000_000, "values of 1 KiB for compression; lookups take twice as many, reclaim three times")
	fs.IntVar(&tb.memoryMiB, "memory", 4096, "--memory of each node, in MiB")
	fs.DurationVar(&tb.away, "away", 10*time.Minute, "how long the member of a strong partition is away")
	fs.BoolVar(&tb.ascending, "ascending", false, "load the small values in key order, which may flatter the parts get, purge and fill")
	only := fs.String("only", strings.Join(names, ","), "the parts to run")
	err := harness.Parse(fs, args)
	if err != nil {
		return err
	}
	tb.only, err = harness.Pick(*only, names)
	if err != nil {
		return err
	}
	if tb.old == "" && tb.needsOld() {
		return errors.New("some of these parts compare with an earlier build: give -old, or choose others with -only")
	}
	return tb.Run(ctx, tb.measure)
}

func partNames() (names []string) {
	for _, p := range sizeParts {
		names = append(names, p.name)
	}
	for _, p := range ownClusters {
		names = append(names, p.name)
	}
	return names
}

func (tb *testbed) wants(name string) bool { return slices.Contains(tb.only, name) }

func (tb *testbed) needsOld() bool {
	return slices.ContainsFunc(sizeParts, func(p sizePart) bool { return p.needsOld && tb.wants(p.name) }) ||
		slices.ContainsFunc(ownClusters, func(p part) bool { return p.needsOld && tb.wants(p.name) })
}

// measure publishes what it has even if a part fails, since a run takes hours.
func (tb *testbed) measure(ctx context.Context) error {
	if err := tb.RequireDisk(); err != nil {
		return err
	}
	tb.table = tb.NewTable()
	err := tb.compareSizes(ctx)
	for _, p := range ownClusters {
		if err == nil && tb.wants(p.name) {
			err = p.measure(tb, ctx)
		}
	}
	return errors.Join(err, tb.Publish(tb.table.Markdown(), tb.table), tb.table.Missed())
}

// add appends a row to the table and prints it. Its note has the format of Printf.
func (tb *testbed) add(row harness.Row, format string, args ...any) {
	row.Note = fmt.Sprintf(format, args...)
	tb.table.Add(row)
	logf("%s: %.4g %s (%s)", row.Name, row.Value, row.Unit, row.Note)
}

func logf(format string, args ...any) {
	fmt.Fprintf(os.Stderr, "%s %s\n", time.Now().Format(time.TimeOnly), fmt.Sprintf(format, args...))
}
