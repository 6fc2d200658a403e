package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"runtime/debug"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quoratedb/quorate/internal/memory"
	"github.com/quoratedb/quorate/sim"
)

// simMemory bounds only the huge pages that a campaign asks for.
const simMemory = 2 << 30

const simHelp = `Simulate a whole cluster on one goroutine, inject network, disk, clock and liveness faults,
and check every step against docs/GUARANTEES.md. The nodes run the production code; only
their environment is simulated. The same seed always produces the same run, which the trace
hash confirms.

Without --seed, a random seed is chosen and printed. The seed determines the faults,
workloads, delays and keys. --faults and --workload restrict the choice.

If a run violates a guarantee, sim prints the command that replays it, then searches for a
smaller run with the same violation (unless --shrink=0). It also writes
quorate-sim-SEED.html to the --report directory, showing the faults on each node, the
operations, the violations and the full history of the affected keys.

Exit codes: 0 all guarantees held, 1 violation, 2 usage error.`

// simFlags are the flags of quorate sim.
type simFlags struct {
	sim.Options
	seeds  int
	keep   string
	story  string
	shrink int
	report string
}

func newSim(a *app) *cobra.Command {
	o := &simFlags{}
	c := &cobra.Command{Use: "sim", Short: "Simulate a cluster under faults and check every guarantee", Long: simHelp, Args: cobra.NoArgs}
	f := c.Flags()
	f.Uint64Var(&o.Seed, "seed", 0, "first seed; 0 picks a random seed")
	f.IntVar(&o.seeds, "seeds", 1, "number of consecutive seeds to run")
	f.IntVar(&o.Nodes, "nodes", sim.DefaultNodes, "number of nodes")
	f.DurationVar(&o.Duration, "duration", sim.DefaultDuration, "virtual time with faults, not counting the recovery afterwards")
	f.StringSliceVar(&o.Workloads, "workload", nil,
		"workloads: "+strings.Join(sim.Workloads(), ", ")+" (default: the seed chooses from all)")
	f.StringSliceVar(&o.Faults, "faults", nil,
		"fault classes: "+strings.Join(sim.FaultClasses(), ", ")+" (default: the seed chooses from those listed before none)")
	f.StringVar(&o.keep, "keep", "", "for replays: inject only the faults with these IDs, or none")
	f.IntVar(&o.MaxOps, "max-ops", 0, "stop the clients after this many operations; 0 means no limit")
	f.IntVar(&o.shrink, "shrink", 200, "maximum number of runs spent searching for a smaller failing run")
	f.StringVar(&o.story, "story", "", "write a message-by-message log of the run to this file (one seed only)")
	f.StringVar(&o.report, "report", ".", "directory for HTML reports of failed runs; empty disables them")
	a.outputFlag(c, asTable)
	c.RunE = func(c *cobra.Command, _ []string) error { return a.sim(c.Context(), o) }
	return c
}

func (o *simFlags) parse() error {
	if o.seeds < 1 {
		return usagef("--seeds: %d is less than 1", o.seeds)
	}
	if o.keep != "" {
		o.HasKeep = true
		if o.keep != "none" {
			for _, id := range strings.Split(o.keep, ",") {
				n, err := strconv.Atoi(id)
				if err != nil {
					return usagef("--keep: %q is not a fault ID", id)
				}
				o.Keep = append(o.Keep, n)
			}
		}
	}
	if o.Seed == 0 {
		o.Seed = uint64(rand.Uint32()) + 1 // short enough to type
	}
	return nil
}

func (a *app) sim(ctx context.Context, o *simFlags) (err error) {
	if err := o.parse(); err != nil {
		return err
	}
	if o.story != "" {
		f, err := os.Create(o.story)
		if err != nil {
			return err
		}
		w := bufio.NewWriter(f)
		o.Story = w
		defer func() { err = errors.Join(err, w.Flush(), f.Close()) }()
	}
	ctx, cancel := interruptible(ctx)
	defer cancel()
	debug.SetGCPercent(400) // the live heap is only about 10 MB, and collecting less often saves a third of the time
	defer useHugePages(ctx, memory.Split(simMemory))()
	sum := simSum{app: a, o: o, reached: map[string]int{}}
	add := func(r sim.Result) bool { return sum.add(ctx, r) }
	if err := sim.Campaign(ctx, o.Options, o.seeds, add); err != nil {
		var usage *sim.UsageError
		if errors.As(err, &usage) {
			return &usageError{err}
		}
		return err
	}
	return sum.end(ctx)
}

// simSum accumulates the results of all seeds.
type simSum struct {
	app     *app
	o       *simFlags
	seeds   int
	bad     int
	ops     int
	faults  int
	virtual float64
	wall    float64
	reached map[string]int
	err     error
}

// add records the result of one seed and reports whether to continue.
func (s *simSum) add(ctx context.Context, r sim.Result) bool {
	s.seeds++
	s.ops += r.Operations
	s.faults += r.Faults
	s.virtual += r.VirtualSeconds
	s.wall += r.WallSeconds
	for _, id := range r.ScenariosReached {
		s.reached[id]++
	}
	if r.OK() {
		s.err = s.app.showRun(&r, nil, s.o.seeds)
	} else {
		s.err = s.failed(ctx, r)
	}
	if s.seeds%50 == 0 && s.seeds < s.o.seeds {
		_, _ = fmt.Fprintf(s.app.stderr, "%d of %d seeds, %d with violations\n", s.seeds, s.o.seeds, s.bad)
	}
	return s.err == nil
}

// failed prints a failing seed and writes its HTML report. It shrinks the first failure.
func (s *simSum) failed(ctx context.Context, r sim.Result) error {
	s.bad++
	o := s.o.Options
	o.Seed = r.Seed
	var smaller *sim.Shrunk
	if s.bad == 1 && s.o.shrink > 0 && s.o.story == "" {
		_, _ = fmt.Fprintf(s.app.stderr, "seed %d: %s; looking for a smaller run\n", r.Seed, r.Violations[0].Kind)
		small := sim.Shrink(ctx, o, r, s.o.shrink)
		smaller, o = &small, small.Options
	}
	if err := s.app.showRun(&r, smaller, s.o.seeds); err != nil || s.o.report == "" || s.bad > maxReports {
		return err
	}
	files, err := simReport(s.o.report, o)
	for _, f := range files {
		_, _ = fmt.Fprintf(s.app.stderr, "seed %d: %s\n", r.Seed, f)
	}
	if err != nil { // the result is valid without a report
		_, _ = fmt.Fprintf(s.app.stderr, "seed %d: cannot write the report: %v\n", r.Seed, err)
	}
	return nil
}

// showRun prints one seed's result.
func (a *app) showRun(r *sim.Result, smaller *sim.Shrunk, seeds int) error {
	switch a.output {
	case asJSON, asNDJSON:
		doc := struct {
			*sim.Result
			Smaller string `json:"smaller,omitempty"`
		}{Result: r}
		if smaller != nil {
			doc.Smaller = smaller.Result.Replay
		}
		enc := json.NewEncoder(a.stdout)
		enc.SetEscapeHTML(false)
		return enc.Encode(doc)
	case asRaw:
		_, err := fmt.Fprintf(a.stdout, "%d\t%s\t%d\n", r.Seed, r.TraceHash, len(r.Violations))
		return err
	}
	text := simLine(r)
	if seeds == 1 {
		text = simText(r)
	}
	if !r.OK() {
		text += simViolations(r, smaller)
	}
	_, err := io.WriteString(a.stdout, text)
	return err
}

func simLine(r *sim.Result) string {
	verdict := "ok"
	if !r.OK() {
		verdict = r.Violations[0].Kind
	}
	return fmt.Sprintf("seed %-12d %s  %5d operations  %3d faults  %6.0f virtual s  %6.2f s  %s\n",
		r.Seed, r.TraceHash, r.Operations, r.Faults, r.VirtualSeconds, r.WallSeconds, verdict)
}

// simText formats the details of one run.
func simText(r *sim.Result) string {
	d := &r.Options
	g := grid{}
	g.add("seed", r.Seed)
	g.add("trace hash", r.TraceHash)
	g.add("cluster", fmt.Sprintf("%d nodes of %d shards, %d partitions, %d replicas", d.Nodes, d.Shards, d.Partitions, d.Replicas))
	g.add("models", fmt.Sprintf("network %v (1%% of messages up to %v more), sync %v, event %v, dead after %v, hint budget %s",
		d.NetDelay+d.RoundTrip/2, d.NetTail, d.SyncTime, d.StepTime, d.DeadAfter, orDefault(d.HintBytes)))
	g.add("workloads", workloadsOf(d))
	g.add("fault classes", orNone(strings.Join(d.Faults, ", ")))
	g.add("operations", fmt.Sprintf("%d: %d reads (%d unanswered), %d writes acked, %d refused, %d unknown", r.Operations, r.Outcomes.Reads,
		r.Outcomes.ReadsFailed, r.Outcomes.Acked, r.Outcomes.NotApplied, r.Outcomes.Unknown))
	g.add("time", fmt.Sprintf("%.0f virtual s in %.2f s", r.VirtualSeconds, r.WallSeconds))
	g.add("scenarios", orNone(strings.Join(r.ScenariosReached, " ")))
	text := g.String()
	for i := range r.FaultList {
		text += fmt.Sprintf("  %v\n", &r.FaultList[i])
	}
	if r.OK() {
		text += "all guarantees held\n"
	}
	return text
}

func orDefault(n int64) string {
	if n == 0 {
		return "default"
	}
	return fmt.Sprintf("%d bytes", n)
}

func simViolations(r *sim.Result, smaller *sim.Shrunk) string {
	var b strings.Builder
	for _, v := range r.Violations {
		fmt.Fprintf(&b, "  %s\n", v)
	}
	fmt.Fprintf(&b, "replay:  %s\n", r.Replay)
	if smaller != nil {
		fmt.Fprintf(&b, "smaller (%d faults, %d operations, after %d runs):  %s\n",
			smaller.Result.Faults, smaller.Result.Operations, smaller.Tries, smaller.Result.Replay)
	}
	return b.String()
}

// end prints the summary and returns an error if a seed failed.
func (s *simSum) end(ctx context.Context) error {
	if s.err != nil {
		return s.err
	}
	var never []string
	for _, sc := range sim.Scenarios() {
		if sc.Later == "" && s.reached[sc.ID] == 0 {
			never = append(never, sc.ID)
		}
	}
	if s.o.seeds > 1 {
		_, _ = fmt.Fprintf(s.app.stderr,
			"%d seeds from %d: %d operations, %d faults, %.0f virtual s in %.1f s of CPU time; %d with violations; "+
				"reachable scenarios never reached: %s\n",
			s.seeds, s.o.Seed, s.ops, s.faults, s.virtual, s.wall, s.bad, orNone(strings.Join(never, " ")))
	}
	switch {
	case s.bad > 0:
		return &coded{exitOther, fmt.Errorf("%d of %d seeds violated a guarantee", s.bad, s.seeds)}
	case ctx.Err() != nil:
		return fmt.Errorf("interrupted after %d of %d seeds", s.seeds, s.o.seeds)
	}
	return nil
}
