// Package backup measures what backups and restores cost.
//
// It fills a bucket of three nodes by batches, backs it up while another bucket is under half of the
// saturating load, changes 1 % of its keys, backs it up again, and restores it into three new nodes.
package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/quoratedb/quorate/bench/figures"
	"github.com/quoratedb/quorate/bench/harness"
	"github.com/quoratedb/quorate/bench/load"
	"github.com/quoratedb/quorate/bench/servers"
	"github.com/quoratedb/quorate/protocol"
)

const (
	nodes = 3
	// window is the time over which one p99 is taken. quietWindows are taken before and after the backup.
	window, quietWindows = 2 * time.Second, 4
)

type testbed struct {
	harness.Setup
	mode       string
	loaded     bool
	to         string // the backups' location
	keys, size int
	table      *harness.Table
	q          *servers.Quorate
}

// Run runs the scenario with the flags in args.
func Run(ctx context.Context, args []string) error {
	tb := &testbed{}
	fs := tb.Flags("backup")
	fs.IntVar(&tb.keys, "keys", 1_000_000, "number of keys")
	fs.IntVar(&tb.size, "size", 100, "bytes of a value; they are random")
	fs.StringVar(&tb.mode, "mode", "eventual", "eventual or strong")
	fs.StringVar(&tb.to, "to", "",
		"an empty location for the backups; their syncs delay the nodes' on the same disk (default: beside the data)")
	fs.BoolVar(&tb.loaded, "load", true, "measure the clients' p99 during the first backup")
	if err := harness.Parse(fs, args); err != nil {
		return err
	}
	return tb.Run(ctx, tb.measure)
}

func (tb *testbed) measure(ctx context.Context) (err error) {
	tb.table = tb.NewTable()
	var bulk time.Duration
	err = tb.withCluster(ctx, func() error {
		bulk, err = tb.fill(ctx)
		if err != nil {
			return err
		}
		return tb.backups(ctx, tb.loaded)
	})
	if err != nil {
		return err
	}
	err = tb.withCluster(ctx, func() error {
		r, err := tb.backup(ctx, "restore")
		tb.add("restore", r.took.Seconds(), "s", "%.2f times as fast as the bulk load", bulk.Seconds()/r.took.Seconds())
		return err
	})
	if err != nil {
		return err
	}
	return tb.Publish(tb.table.Markdown(), tb.table)
}

// add appends a row to the table, with a note in the format of Printf.
func (tb *testbed) add(name string, value float64, unit, format string, args ...any) {
	tb.table.Add(harness.Row{Name: name, Value: value, Unit: unit, Note: fmt.Sprintf(format, args...)})
}

func (tb *testbed) withCluster(ctx context.Context, do func() error) (err error) {
	tb.q, err = tb.StartCluster(ctx, tb.Bin, nodes)
	if err != nil {
		return err
	}
	defer tb.q.Stop()
	return do()
}

func (tb *testbed) createBucket(ctx context.Context, name string) error {
	if tb.mode == "strong" {
		return tb.q.CreateBucket(ctx, protocol.Bucket{Name: name, Mode: tb.mode})
	}
	return tb.q.CreateBucket(ctx, protocol.Bucket{Name: name, Mode: tb.mode, Conflict: "lww", N: nodes, R: 2, W: 2})
}

func (tb *testbed) fill(ctx context.Context) (time.Duration, error) {
	began := time.Now()
	err := cmp.Or(tb.createBucket(ctx, "data"), tb.write(ctx, 1))
	took := time.Since(began)
	tb.add("bulk load", took.Seconds(), "s", "%d keys with %d bytes, %s", tb.keys, tb.size, tb.mode)
	return took, err
}

// write writes every step-th key through the first node.
func (tb *testbed) write(ctx context.Context, step int) error {
	keys := load.KeyRange(0, tb.keys/step, step)
	return load.Bulk{Addrs: tb.q.Addrs()[:1], Bucket: "data", Keys: keys, ValueBytes: tb.size}.Run(ctx)
}

// outcome is what one run of "quorate backup" has cost.
type outcome struct {
	Keys    float64 `json:"keys_copied"`
	Added   float64 `json:"added_bytes"`
	Traffic float64 `json:"traffic_bytes"`
	took    time.Duration
}

func (tb *testbed) backup(ctx context.Context, verb string) (o outcome, err error) {
	cmd := exec.CommandContext(ctx, tb.Bin, "backup", verb, cmp.Or(tb.to, filepath.Join(tb.Dir, "backups")),
		"--bucket", "data", "-o", "json", "--addrs", strings.Join(tb.q.Addrs(), ","))
	cmd.Stderr = os.Stderr
	began := time.Now()
	text, err := cmd.Output()
	o.took = time.Since(began)
	return o, cmp.Or(err, json.Unmarshal(text, &o))
}

func (tb *testbed) backups(ctx context.Context, loaded bool) error {
	var full outcome
	create := func() (err error) {
		full, err = tb.backup(ctx, "create")
		return err
	}
	if loaded {
		unloaded := create
		create = func() error { return tb.underLoad(ctx, unloaded) }
	}
	if err := cmp.Or(load.Settle(ctx, tb.q.Pids(), 5*time.Second), create(), tb.write(ctx, 100)); err != nil {
		return err
	}
	tb.add("full backup", full.took.Seconds(), "s", "%.1f MB from the cluster, %.1f MB stored", full.Traffic/1e6, full.Added/1e6)
	next, err := tb.backup(ctx, "create")
	tb.add("backup after 1 % of the keys has changed", next.took.Seconds(), "s",
		"%.2f %% of the keys copied, %.2f %% of the bytes stored, %.2f %% of the traffic",
		100*next.Keys/full.Keys, 100*next.Added/full.Added, 100*next.Traffic/full.Traffic)
	return err
}

// underLoad calls work while clients make half as many requests as they could, and compares their p99 then
// with that before and after.
func (tb *testbed) underLoad(ctx context.Context, work func() error) error {
	d, err := load.Open("http", tb.q.Addrs(), load.Opts{"put": "/v1/kv/load/%s", "get": "/v1/kv/load/%s", "retry": "20"})
	if err != nil {
		return err
	}
	defer d.Close()
	keys, failed := load.NewKeyspace(10_000), uint64(0)
	phase := func(spec string) (r load.Result) {
		if err == nil {
			r, err = load.RunSpec(ctx, d, keys, spec, load.Options{Warm: window / 10, Dur: window})
		}
		return r
	}
	err = tb.createBucket(ctx, "load")
	phase("load:64:80:uniform")
	spec := fmt.Sprintf("mix:64:80:uniform@%.0f", phase("mix:64:80:uniform").Good/2)
	var quiet, busy []float64
	measure := func(into *[]float64) {
		r := phase(spec)
		*into, failed = append(*into, r.P99), failed+r.Errs+r.Shed
	}
	for range quietWindows {
		measure(&quiet)
	}
	worked := make(chan error, 1)
	go func() { worked <- work() }()
	for len(busy) == 0 || len(worked) == 0 && err == nil {
		measure(&busy)
	}
	for range quietWindows {
		measure(&quiet)
	}
	without, with := figures.Median(quiet), figures.Median(busy)
	tb.add("client p99 during the backup, relative to before and after", with/without, "x",
		"%s; medians of %.1f ms with and %.1f ms without it; %d requests failed", spec, with, without, failed)
	return cmp.Or(<-worked, err)
}
