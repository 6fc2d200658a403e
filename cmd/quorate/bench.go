package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quoratedb/quorate/cmd/quorate/internal/bench"
)

const benchHelp = `Send load to nodes over HTTP and measure latency and throughput.

Closed loop (the default): each of --concurrency workers sends its next request when the
previous one completes. Latency covers one operation, including its retries.
Open loop (--rate): requests are scheduled at a fixed rate, however slow the replies are.
Latency is measured from the scheduled time, so stalls show in full.

Every second, a line on stderr shows the rate and latencies of that second, reads and writes
together, and the retries and errors so far.

A failed request that had no effect, or is safe to repeat, is retried on another node with
the same body, context and idempotency key. Retries are counted. An operation that still
fails after --op-timeout counts as an error.

With --verify, each key has one writer that writes increasing sequence numbers. At the end
all keys are read with consistency=all, and every lost acknowledged write is reported. If
R+W>N and --sloppy=false, a stale read during the run is also a failure. In a strong bucket
each write is a compare-and-set on the previous version, no read may be stale, and the final
read asks a majority instead of the primary.

--hot 0.8 sends 80 % of the operations to one key; "quorate hotkeys" shows what the cluster
does about it. With --verify, workers take turns at writing that key, and one that finds
another writing reads it instead.

The exit code is 1 if a write was lost or an operation failed.`

func newBench(a *app) *cobra.Command {
	o := bench.Default()
	c := &cobra.Command{
		Use:   "bench",
		Short: "Measure latency and throughput over HTTP, and verify writes",
		Long:  benchHelp,
		Args:  cobra.NoArgs,
	}
	f := c.Flags()
	f.StringSliceVar(&a.addrs, "addrs", a.defaultAddrs(), "API addresses of nodes, used round-robin (env QUORATE_ADDRS)")
	f.StringVarP(&o.Bucket, "bucket", "b", o.Bucket, "bucket")
	f.IntVarP(&o.Concurrency, "concurrency", "c", o.Concurrency, "number of workers; with --rate, the maximum number of requests in flight")
	f.Float64Var(&o.Rate, "rate", 0, "operations per second (open loop); 0 selects a closed loop")
	f.IntVar(&o.Keys, "keys", o.Keys, "number of keys")
	f.StringVar(&o.Dist, "dist", o.Dist, "key distribution: uniform or zipfian (theta 0.99)")
	f.Float64Var(&o.Hot, "hot", 0, "share of the operations that go to one hot key, from 0 to 1")
	f.IntVar(&o.ReadPercent, "mix", o.ReadPercent, "percentage of operations that are reads")
	f.IntVar(&o.ValueSize, "value-size", o.ValueSize, "value size in bytes")
	f.DurationVar(&o.Duration, "duration", o.Duration, "length of the run, including the warm-up")
	f.DurationVar(&o.Warmup, "warmup", o.Warmup, "initial period that is not measured")
	f.IntVar(&o.R, "r", 0, "replicas that must answer a read; 0 uses the bucket's default")
	f.IntVar(&o.W, "w", 0, "replicas that must acknowledge a write; 0 uses the bucket's default")
	f.StringVar(&o.Sloppy, "sloppy", "", "whether fallback nodes count toward the quorum: true or false (default: the bucket's setting)")
	f.BoolVar(&o.Preload, "preload", o.Preload, "write every key once before the run (ignored with --verify)")
	f.BoolVar(&o.Verify, "verify", false, "check that no acknowledged write is lost")
	f.DurationVar(&o.AttemptTimeout, "timeout", o.AttemptTimeout, "timeout for one request to one node")
	f.DurationVar(&o.OpTimeout, "op-timeout", o.OpTimeout, "timeout for one operation, including its retries")
	f.DurationVar(&o.SettleTimeout, "settle-timeout", o.SettleTimeout, "timeout for the final read of all keys")
	f.Uint64Var(&o.Seed, "seed", 0, "seed for choosing keys and operations; 0 picks a random seed")
	_ = c.RegisterFlagCompletionFunc("dist",
		cobra.FixedCompletions([]string{bench.Uniform, bench.Zipfian}, cobra.ShellCompDirectiveNoFileComp)) // added above
	a.outputFlag(c, asTable)
	c.RunE = func(c *cobra.Command, _ []string) error { return a.bench(c.Context(), o) }
	return c
}

func (a *app) bench(ctx context.Context, o bench.Options) error {
	nodes, err := a.reach(a.addrs)
	if err != nil {
		return err
	}
	if o.Duration <= 0 {
		return usagef("--duration: %v is not positive", o.Duration)
	}
	if o.Sloppy != "" && o.Sloppy != "true" && o.Sloppy != "false" {
		return usagef("--sloppy: %q is neither true nor false", o.Sloppy)
	}
	o.Addrs = nodes.Addrs
	o.Creds = nodes.Creds
	o.Progress = a.stderr
	if err := o.Check(); err != nil {
		return &usageError{err}
	}
	ctx, cancel := interruptible(ctx)
	defer cancel()
	run, err := bench.New(ctx, o)
	if err != nil {
		return err
	}
	defer run.Close()
	r, err := run.Do(ctx)
	if err != nil {
		return err
	}
	err = a.show(view{
		doc:   r,
		table: func() string { return benchText(r) },
		raw:   func(w io.Writer) error { return benchRaw(w, r) },
	})
	if err != nil {
		return err
	}
	return r.Failed()
}

// benchRaw prints three figures for scripts: operations per second, and the p99 latency of reads and of
// writes in microseconds.
func benchRaw(w io.Writer, r *bench.Report) error {
	_, err := fmt.Fprintf(w, "%.1f\t%d\t%d\n", r.OpsPerS, r.Read.P99US, r.Write.P99US)
	return err
}

func benchText(r *bench.Report) string {
	var b strings.Builder
	g := grid{}
	loop := fmt.Sprintf("closed loop, %d workers", r.Concurrency)
	if r.Loop == "open" {
		loop = fmt.Sprintf("open loop, %.0f ops/s, at most %d in flight", r.Rate, r.Concurrency)
	}
	g.add("load", fmt.Sprintf("%s, %d%% reads, %d keys %s, values of %d bytes", loop, r.ReadPercent, r.Keys, r.Dist, r.ValueSize))
	if r.Hot > 0 {
		g.add("hot key", fmt.Sprintf("%.4g%% of the operations", 100*r.Hot))
	}
	g.add("operations", fmt.Sprintf("%d in %.1f s = %.0f/s (%d reads, %d writes, %d not found)",
		r.Ops, r.MeasuredS, r.OpsPerS, r.Reads, r.Writes, r.NotFound))
	g.add("errors", fmt.Sprintf("%d%s", r.Errors, byReason(r.ErrorsBy)))
	g.add("retries", fmt.Sprintf("%d%s", r.Retries, byReason(r.RetriesBy)))
	if r.Loop == "open" {
		g.add("unserved", r.Unserved)
	}
	b.WriteString(g.String() + "\n")
	lat := grid{head: []string{"latency", "count", "mean", "p50", "p90", "p99", "p99.9", "max"}, nums: []int{2, 3, 4, 5, 6, 7, 8}}
	for _, l := range []struct {
		name string
		l    bench.Latency
	}{{"read", r.Read}, {"write", r.Write}} {
		lat.add(l.name, l.l.Count, us(int64(l.l.MeanUS)), us(l.l.P50US), us(l.l.P90US), us(l.l.P99US), us(l.l.P999US), us(l.l.MaxUS))
	}
	b.WriteString(lat.String())
	if r.Verify != nil {
		b.WriteString("\n" + verifyText(r.Verify))
	}
	return b.String()
}

func verifyText(v *bench.Verify) string {
	g := grid{}
	g.add("verified", fmt.Sprintf("%d acknowledged writes to %d keys (%d attempts of unknown outcome)", v.Acked, v.KeysWritten, v.Unknown))
	g.add("lost", v.Lost)
	g.add("wrong values", v.Wrong)
	stale := "allowed unless R+W>N without fallbacks"
	if v.Strict {
		stale = "none allowed: R+W>N without fallbacks, or a strong bucket"
	}
	g.add("stale reads", fmt.Sprintf("%d (%s)", v.Stale, stale))
	g.add("unread keys", v.Unread)
	g.add("siblings", fmt.Sprintf("%d keys; %d keys were correct only on a later read", v.Siblings, v.SettledLate))
	text := g.String()
	for _, f := range v.Faults {
		text += "  " + printable(f.String()) + "\n"
	}
	return text
}

func us(n int64) string {
	return (time.Duration(n) * time.Microsecond).Round(time.Microsecond).String()
}

func byReason(m map[string]uint64) string {
	if len(m) == 0 {
		return ""
	}
	var parts []string
	for _, k := range sortedKeys(m) {
		parts = append(parts, fmt.Sprintf("%s %d", k, m[k]))
	}
	return " (" + strings.Join(parts, ", ") + ")"
}

func sortedKeys[V any](m map[string]V) []string {
	keys := make([]string, 0, len(m))
	for k := range m {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}
