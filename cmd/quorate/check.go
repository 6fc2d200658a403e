package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quoratedb/quorate/sim/live"
)

const checkHelp = `Start real nodes as child processes on loopback, inject faults, read and write through all
nodes, and check the results against docs/GUARANTEES.md. With --addrs, check a running
cluster instead, without faults.

Faults (--faults, all by default):
  kill, kill-all       kill -9, then restart after a delay
  pause                SIGSTOP, then SIGCONT
  partition, one-way   cut off one node or half of the nodes; cut one direction only
  slow, reset          delay traffic; reset connections
  disk-full            nodes reject values for lack of space
  disk-hang            disk syncs do not complete
  clock                wall clocks jump by up to a day
  raft-pause           stop all Raft traffic
  membership           two nodes join, then three are drained and removed: 5, 7, 4 nodes
  none                 no faults

Workloads (--workload, all by default):
  siblings   add, overwrite and delete with fresh, stale and missing contexts
  strict     R+W>N, owners only
  session    reads that carry a session token
  lww        a last-write-wins bucket

These workloads run if the cluster supports strong buckets. They mix all read modes on the
same keys, including lease reads if the system has a suitable clock. Some writes carry an
Idempotency-Key, and some of those are sent twice.
  register   conditional and unconditional writes and deletes
  append     lists that grow by compare-and-set
  create     races to create a key
  counter    increments, each applied once
  lock       locks acquired, released, abandoned and broken; versions are fencing tokens

--seed determines the fault schedule but not the timing of the clients, so a run cannot be
reproduced exactly. Use "quorate sim" for that.

Faults and progress go to standard error, results to standard output. Exit codes: 0 all
guarantees held, 1 violation, 2 usage error. After a violation the logs, history and report
are kept, and their directory is printed.`

func newCheck(a *app) *cobra.Command {
	o := live.Default()
	var addrs []string
	c := &cobra.Command{Use: "check", Short: "Inject faults into real nodes and check every guarantee", Long: checkHelp, Args: cobra.NoArgs}
	f := c.Flags()
	f.DurationVar(&o.Duration, "duration", o.Duration, "how long to run the load")
	f.IntVar(&o.Nodes, "nodes", o.Nodes, "number of nodes to start")
	f.StringSliceVar(&o.Faults, "faults", nil, "fault classes: "+strings.Join(live.Faults(), ", ")+", none (default: all)")
	f.StringSliceVar(&o.Workloads, "workload", nil, "workloads: "+strings.Join(live.Workloads(), ", ")+" (default: all)")
	f.Uint64Var(&o.Seed, "seed", 0, "seed for the fault schedule; 0 picks a random seed")
	f.StringSliceVar(&addrs, "addrs", nil, "API addresses of a running cluster to check instead, without faults")
	f.IntVar(&o.Clients, "clients", o.Clients, "number of clients, each running one operation at a time")
	f.Float64Var(&o.Rate, "rate", o.Rate, "total operations per second")
	f.StringVar(&o.Dir, "dir", "", "directory in which to keep data, logs and histories (default: a temporary directory)")
	a.outputFlag(c, asTable)
	c.RunE = func(c *cobra.Command, _ []string) error {
		if f.Changed("addrs") {
			nodes, err := a.reach(addrs)
			if err != nil {
				return err
			}
			o.Addrs = nodes.Addrs
			o.TLS = nodes.Creds.TLS()
			o.Token = nodes.Creds.Secret
		}
		if err := o.Check(); err != nil {
			return &usageError{err}
		}
		return a.check(c.Context(), o)
	}
	return c
}

func (a *app) check(ctx context.Context, o live.Options) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	if o.Seed == 0 {
		o.Seed = rand.Uint64()
	}
	o.Command = []string{self}
	o.Env = withoutConfig(a.environ)
	o.Talk = a.stderr
	ctx, cancel := interruptible(ctx)
	defer cancel()
	r, err := live.Run(ctx, o)
	if err != nil {
		return err
	}
	g := checkGrid(r)
	if err := a.show(view{doc: r, table: func() string { return checkText(r, g) }, raw: g.raw}); err != nil {
		return err
	}
	if !r.Clean() {
		return &coded{exitOther, fmt.Errorf("%w; logs, history and report are in %s", errViolated, r.Dir)}
	}
	return nil
}

var errViolated = errors.New("guarantees were violated")

func checkGrid(r *live.Report) *grid {
	g := &grid{head: []string{"check", "verdict", "checked", "detail"}, nums: []int{3}}
	for _, v := range r.Checks {
		g.add(v.Check, v.Verdict, v.Looked, v.Detail)
	}
	return g
}

// violationsShown limits the violations printed in table output. The report contains all of them.
const violationsShown = 10

func checkText(r *live.Report, g *grid) string {
	var b strings.Builder
	head := grid{}
	head.add("seed", r.Seed)
	head.add("load", fmt.Sprintf("%v on %d nodes, %d operations on %d keys",
		r.Length().Round(time.Millisecond), r.Nodes, r.Operations, r.Keys))
	head.add("outcomes", strings.Trim(byReason(widen(r.Outcomes)), " ()"))
	if len(r.Reads) > 0 {
		head.add("strong reads", strings.Trim(byReason(widen(r.Reads)), " ()"))
	}
	head.add("faults", orNone(strings.Trim(byReason(widen(r.Faults)), " ()")))
	_, _ = io.WriteString(&b, head.String()+"\n"+g.String()) // a Builder never fails
	for _, v := range r.Violations[:min(len(r.Violations), violationsShown)] {
		b.WriteString("\n  " + v.String()) // safe to print: the check generated the keys and values
	}
	if len(r.Violations) > 0 {
		b.WriteString("\n")
	}
	return b.String()
}

func orNone(s string) string {
	if s == "" {
		return "none"
	}
	return s
}

func widen(m map[string]int) map[string]uint64 {
	out := make(map[string]uint64, len(m))
	for k, v := range m {
		out[k] = uint64(v)
	}
	return out
}
