// Command scale measures the cost of many partitions and nodes, compared with an earlier build.
//
//	cd bench && go run ./scale -old /path/to/quorate
//
// The scenarios are:
//
//	small  CPU time of 3 and 5 idle nodes, with and without a strong bucket; each build uses
//	       its default partition count, and all clusters run at the same time
//	large  40 nodes with 1,024 partitions, one build at a time: the time to stabilise after
//	       a strong bucket is created, and idle CPU time
//	list   CPU time of listings with the default partition count; not run by default
//
// It runs only on Linux, on loopback and with fresh data.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/quoratedb/quorate/bench/command"
	"github.com/quoratedb/quorate/bench/servers"
)

func main() { command.Main("scale", run) }

var scenarios = map[string]func(context.Context, *bench) error{"small": small, "large": large, "list": list}

// bench holds the options and the results so far.
type bench struct {
	only, repo, dir   string
	builds            [2]string // new, old
	nodes, partitions int
	window, patience  time.Duration
	keep              bool
	table             strings.Builder
}

func (b *bench) parse(args []string) error {
	fs := flag.NewFlagSet("scale", flag.ContinueOnError)
	fs.StringVar(&b.only, "only", "small,large", "scenarios, comma-separated: small, large, list")
	fs.StringVar(&b.builds[0], "quorate", "", "measure this quorate binary instead of building one")
	fs.StringVar(&b.builds[1], "old", "", "the earlier build (required)")
	fs.IntVar(&b.nodes, "nodes", 40, "large: number of nodes")
	fs.IntVar(&b.partitions, "partitions", 1024, "large: number of partitions")
	fs.DurationVar(&b.window, "window", 11*time.Second, "how long to measure idle CPU time; replicas are compared every 11 s")
	fs.DurationVar(&b.patience, "patience", 45*time.Second, "how long to wait for a cluster to stabilise")
	fs.StringVar(&b.repo, "repo", "..", "source tree to build quorate from")
	fs.StringVar(&b.dir, "dir", "", "parent of the data directories (default: the system's temporary directory)")
	fs.BoolVar(&b.keep, "keep", false, "keep data and logs")
	if err := fs.Parse(args); err != nil {
		return err
	}
	if fs.NArg() > 0 {
		return fmt.Errorf("unexpected argument %q", fs.Arg(0))
	}
	for name := range strings.SplitSeq(b.only, ",") {
		if scenarios[name] == nil {
			return fmt.Errorf("unknown scenario %q, want small, large or list", name)
		}
	}
	if b.builds[1] == "" || b.nodes < 3 || b.window < time.Second {
		return errors.New("-old must name a binary, -nodes must be at least 3 and -window at least a second")
	}
	return nil
}

func run(ctx context.Context, args []string) (err error) {
	b := &bench{}
	if err := b.parse(args); err != nil {
		return err
	}
	var done func() error
	if b.dir, b.builds[0], done, err = servers.Workspace(ctx, b.dir, "scale", b.builds[0], b.repo, b.keep); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	machine, err := servers.ReadMachine(b.dir)
	if err != nil {
		return err
	}
	defer func() {
		fmt.Printf("\nMachine: %s. %s.\n\n| Figure | new | old | new / old |\n|---|--:|--:|--:|\n%s", machine, machine.Date, &b.table)
	}()
	for name := range strings.SplitSeq(b.only, ",") {
		fmt.Fprintln(os.Stderr, "===", name)
		if err := scenarios[name](ctx, b); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// add appends a row to the table.
func (b *bench) add(name string, now, old float64) {
	fmt.Fprintf(&b.table, "| %s | %.1f | %.1f | %.2f |\n", name, now, old, now/old)
}

// start starts a cluster in its own directory.
func (b *bench) start(ctx context.Context, bin string, nodes int, env ...string) (*servers.Quorate, error) {
	dir, err := os.MkdirTemp(b.dir, "cluster")
	if err != nil {
		return nil, err
	}
	return servers.StartQuorate(ctx, bin, dir, nodes, true, env...)
}
