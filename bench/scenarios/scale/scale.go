// Package scale measures the cost of many partitions and nodes, compared with an earlier build.
//
// Its parts, which -only selects, are:
//
//	small  CPU time of 3 and 5 idle nodes, with and without a strong bucket; each build uses
//	       its default partition count, and all clusters run at the same time
//	large  40 nodes with 1,024 partitions, one build at a time: the time to stabilise after
//	       a strong bucket is created, and idle CPU time
//	list   CPU time of listings with the default partition count; not run by default
package scale

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/quoratedb/quorate/bench/harness"
)

var parts = map[string]func(context.Context, *bench) error{"small": small, "large": large, "list": list}

// bench holds the options and the results so far.
type bench struct {
	harness.Setup
	only              []string
	builds            [2]string // new, old
	nodes, partitions int
	window, patience  time.Duration
	rows              []row
}

// row is one figure of both builds, as the table shows it.
type row struct {
	Name  string `json:"name"`
	New   string `json:"new"`
	Old   string `json:"old"`
	Ratio string `json:"ratio,omitempty"`
}

func (b *bench) parse(args []string) error {
	fs := b.Flags("scale")
	only := fs.String("only", "small,large", "parts, comma-separated: small, large, list")
	fs.StringVar(&b.builds[1], "old", "", "the earlier build (required)")
	fs.IntVar(&b.nodes, "nodes", 40, "large: number of nodes")
	fs.IntVar(&b.partitions, "partitions", 1024, "large: number of partitions")
	fs.DurationVar(&b.window, "window", 11*time.Second, "how long to measure idle CPU time; replicas are compared every 11 s")
	fs.DurationVar(&b.patience, "patience", 45*time.Second, "how long to wait for a cluster to stabilise")
	if err := harness.Parse(fs, args); err != nil {
		return err
	}
	var err error
	b.only, err = harness.Pick(*only, slices.Sorted(maps.Keys(parts)))
	if err != nil {
		return err
	}
	if b.builds[1] == "" || b.nodes < 3 || b.window < time.Second {
		return errors.New("-old must name a binary, -nodes must be at least 3 and -window at least a second")
	}
	return nil
}

// Run runs the scenario with the flags in args.
func Run(ctx context.Context, args []string) error {
	b := &bench{}
	if err := b.parse(args); err != nil {
		return err
	}
	return b.Run(ctx, b.measure)
}

func (b *bench) measure(ctx context.Context) error {
	b.builds[0] = b.Bin
	for _, name := range b.only {
		fmt.Fprintln(os.Stderr, "===", name)
		if err := parts[name](ctx, b); err != nil {
			return errors.Join(fmt.Errorf("%s: %w", name, err), b.publish())
		}
	}
	return b.publish()
}

// publish prints what has been measured so far.
func (b *bench) publish() error {
	var text strings.Builder
	fmt.Fprintf(&text, "Machine: %s. %s.\n\n| Figure | new | old | new / old |\n|---|--:|--:|--:|\n", b.Machine, b.Machine.Date)
	for _, r := range b.rows {
		fmt.Fprintf(&text, "| %s | %s | %s | %s |\n", r.Name, r.New, r.Old, r.Ratio)
	}
	return b.Publish(text.String(), b.rows)
}

// add appends a row to the table.
func (b *bench) add(name string, now, old float64) {
	b.rows = append(b.rows, row{name, fmt.Sprintf("%.1f", now), fmt.Sprintf("%.1f", old), fmt.Sprintf("%.2f", now/old)})
}
