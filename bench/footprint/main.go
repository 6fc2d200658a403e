// Command footprint measures an idle quorate node: its resident memory when empty and with a million
// records, and its time to become ready after kill -9.
//
//	cd bench && go run ./footprint
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"time"

	"github.com/quoratedb/quorate/bench/command"
	"github.com/quoratedb/quorate/bench/load"
	"github.com/quoratedb/quorate/bench/servers"
	"github.com/quoratedb/quorate/internal/workload"
)

func main() { command.Main("footprint", run) }

type options struct {
	nodes, records, value int
	rest                  time.Duration
	restarts              int
	repo, bin, dir        string
	md, json              string
	keep                  bool
}

func parse(args []string) (options, error) {
	var o options
	fs := flag.NewFlagSet("footprint", flag.ContinueOnError)
	fs.IntVar(&o.nodes, "nodes", 3, "nodes, each of which holds every record (1 or 3)")
	fs.IntVar(&o.records, "records", 1_000_000, "records")
	fs.IntVar(&o.value, "value", 100, "value size in bytes")
	fs.DurationVar(&o.rest, "rest", 20*time.Second, "idle time before measuring memory")
	fs.IntVar(&o.restarts, "restarts", 3, "how many times to kill -9 and restart a node")
	fs.StringVar(&o.repo, "repo", "..", "source tree to build quorate from")
	fs.StringVar(&o.bin, "quorate", "", "measure this quorate binary instead of building one")
	fs.StringVar(&o.dir, "dir", "", "parent of the data directories (default: the system's temporary directory)")
	fs.StringVar(&o.md, "md", "", "also write the table to this Markdown file")
	fs.StringVar(&o.json, "json", "", "write the figures as JSON to this file")
	fs.BoolVar(&o.keep, "keep", false, "keep data and logs")
	if err := fs.Parse(args); err != nil {
		return o, err
	}
	if fs.NArg() > 0 {
		return o, fmt.Errorf("unexpected argument %q", fs.Arg(0))
	}
	if o.nodes != 1 && o.nodes != 3 {
		return o, errors.New("-nodes must be 1 or 3")
	}
	if o.records < 1 || o.restarts < 1 {
		return o, errors.New("-records and -restarts must be above 0")
	}
	return o, nil
}

func run(ctx context.Context, args []string) (err error) {
	o, err := parse(args)
	if err != nil {
		return err
	}
	dir, bin, done, err := servers.Workspace(ctx, o.dir, "footprint", o.bin, o.repo, o.keep)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	rep := &report{Nodes: o.nodes, Records: o.records, Value: o.value}
	if rep.Machine, err = servers.ReadMachine(dir); err != nil {
		return err
	}
	rep.Version = servers.Version(ctx, bin, "version")
	q, err := servers.StartQuorate(ctx, bin, dir, o.nodes, false)
	if err != nil {
		return err
	}
	defer q.Stop()
	if err := measure(ctx, o, q, rep); err != nil {
		return err
	}
	return command.Publish(rep.markdown(), rep, o.md, o.json)
}

const bucket = "footprint"

// measure takes the three measurements on a fresh cluster.
func measure(ctx context.Context, o options, q *servers.Quorate, rep *report) error {
	step := func(s string) { fmt.Fprintln(os.Stderr, s) }
	b := servers.Bucket{Name: bucket, Mode: "eventual", Conflict: "lww", N: o.nodes, R: o.nodes/2 + 1, W: o.nodes}
	if err := q.CreateBucket(ctx, b); err != nil {
		return err
	}
	step(fmt.Sprintf("at rest for %v", o.rest))
	if err := workload.Sleep(ctx, o.rest); err != nil {
		return err
	}
	rep.RestMiB = worst(q.Pids(), false)

	step(fmt.Sprintf("writing %d records of %d bytes to all %d nodes", o.records, o.value, o.nodes))
	ks := load.NewKeyspace(o.records)
	if err := fill(ctx, o, q, ks); err != nil {
		return err
	}
	rep.PeakMiB = worst(q.Pids(), true)
	step(fmt.Sprintf("at rest for %v", o.rest))
	if err := workload.Sleep(ctx, o.rest); err != nil {
		return err
	}
	rep.LoadedMiB = worst(q.Pids(), false)

	for i := range o.restarts {
		took, err := restart(ctx, q)
		if err != nil {
			return fmt.Errorf("restart %d: %w", i+1, err)
		}
		step(fmt.Sprintf("ready %.2f s after restarting from kill -9", took.Seconds()))
		rep.Ready = append(rep.Ready, took.Seconds())
	}
	step("reading a sample back from all owners")
	if err := readBack(ctx, o, q, ks); err != nil {
		return err
	}
	return nil
}

// worst returns the largest current or peak resident memory of the processes, in MiB.
func worst(pids []int, peak bool) float64 {
	var most int64
	for _, pid := range pids {
		rss := load.SampleProcs([]int{pid}).RSS[0]
		if peak {
			rss = load.PeakRSS(pid)
		}
		most = max(most, rss)
	}
	return float64(most) / (1 << 20)
}

const (
	fillWorkers = 64
	fillMax     = 30 * time.Minute
)

// fill writes every record with w = n, so that each node holds all of them. On a busy machine a slow node
// can briefly cause 503 (not applied), so those writes are retried.
func fill(ctx context.Context, o options, q *servers.Quorate, ks *load.Keyspace) error {
	d, err := load.Open("http", q.Addrs(), load.Opts{"put": fmt.Sprintf("/v1/kv/%s/%%s?w=%d", bucket, o.nodes), "retry": "50"})
	if err != nil {
		return err
	}
	defer d.Close()
	spec := fmt.Sprintf("load:%d:%d:uniform", fillWorkers, o.value)
	r, err := load.RunSpec(ctx, d, ks, spec, load.Options{System: "quorate", Pids: q.Pids(), LoadMax: fillMax})
	if err != nil {
		return err
	}
	fmt.Fprintln(os.Stderr, r)
	if r.Errs > 0 {
		return fmt.Errorf("%d of %d writes failed; first error: %s", r.Errs, r.Ops, r.FirstErr)
	}
	return nil
}

// restart kills and restarts the last node, and returns how long it took to become ready.
func restart(ctx context.Context, q *servers.Quorate) (time.Duration, error) {
	i := len(q.Addrs()) - 1
	q.Kill(i)
	began := time.Now()
	if err := q.Restart(ctx, i); err != nil {
		return 0, err
	}
	return time.Since(began), nil
}

const samples = 1000

// readBack reads a sample of the records from all owners through the restarted node. A fast restart does
// not count if it lost data.
func readBack(ctx context.Context, o options, q *servers.Quorate, ks *load.Keyspace) error {
	node := len(q.Addrs()) - 1
	for n := range samples {
		key := string(ks.Key(n*o.records/samples, o.value))
		status, body, err := q.Get(ctx, node, fmt.Sprintf("/v1/kv/%s/%s?r=%d", bucket, key, o.nodes))
		if err != nil {
			return err
		}
		if status != 200 || len(body) != o.value || string(body[:len(key)]) != key {
			return fmt.Errorf("record %s came back with status %d: %.200s", key, status, body)
		}
	}
	return nil
}
