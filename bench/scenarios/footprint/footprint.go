// Package footprint measures an idle quorate node: its resident memory when empty and with a million
// records, and its time to become ready after kill -9.
package footprint

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/quoratedb/quorate/bench/harness"
	"github.com/quoratedb/quorate/bench/load"
	"github.com/quoratedb/quorate/bench/servers"
	"github.com/quoratedb/quorate/internal/workload"
	"github.com/quoratedb/quorate/protocol"
)

type options struct {
	harness.Setup
	nodes, records, value int
	rest                  time.Duration
	restarts              int
}

func parse(args []string) (options, error) {
	var o options
	fs := o.Flags("footprint")
	fs.IntVar(&o.nodes, "nodes", 3, "nodes, each of which holds every record (1 or 3)")
	fs.IntVar(&o.records, "records", 1_000_000, "records")
	fs.IntVar(&o.value, "value", 100, "value size in bytes")
	fs.DurationVar(&o.rest, "rest", 20*time.Second, "idle time before measuring memory")
	fs.IntVar(&o.restarts, "restarts", 3, "how many times to kill -9 and restart a node")
	if err := harness.Parse(fs, args); err != nil {
		return o, err
	}
	if o.nodes != 1 && o.nodes != 3 {
		return o, errors.New("-nodes must be 1 or 3")
	}
	if o.records < 1 || o.restarts < 1 {
		return o, errors.New("-records and -restarts must be above 0")
	}
	return o, nil
}

// Run runs the scenario with the flags in args.
func Run(ctx context.Context, args []string) error {
	o, err := parse(args)
	if err != nil {
		return err
	}
	return o.Run(ctx, func(ctx context.Context) error {
		q, err := o.StartCluster(ctx, o.Bin, o.nodes)
		if err != nil {
			return err
		}
		defer q.Stop()
		rep := &report{Machine: o.Machine, Version: o.Version, Nodes: o.nodes, Records: o.records, Value: o.value}
		if err := measure(ctx, o, q, rep); err != nil {
			return err
		}
		return o.Publish(rep.markdown(), rep)
	})
}

const bucket = "footprint"

// measure takes the three measurements on a fresh cluster.
func measure(ctx context.Context, o options, q *servers.Quorate, rep *report) error {
	step := func(s string) { fmt.Fprintln(os.Stderr, s) }
	b := protocol.Bucket{Name: bucket, Mode: "eventual", Conflict: "lww", N: o.nodes, R: o.nodes/2 + 1, W: o.nodes}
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
