// Command backup measures what backups and restores cost.
//
//	cd bench && go run ./backup
//
// It fills a bucket of three nodes by batches, backs it up while another bucket is under half of the
// saturating load, changes 1 % of its keys, backs it up again, and restores it into three new nodes.
package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quoratedb/quorate/bench/command"
	"github.com/quoratedb/quorate/bench/load"
	"github.com/quoratedb/quorate/bench/servers"
)

const (
	nodes = 3
	// The bulk load has as many batches in flight as a restore, and of the same size.
	batchKeys, batches = 500, 4
	// window is the time over which one p99 is taken. quietWindows are taken before and after the backup.
	window, quietWindows = 2 * time.Second, 4
)

func main() { command.Main("backup", run) }

type testbed struct {
	bin, dir, mode string
	to             string // the backups' location
	keys, size     int
	q              *servers.Quorate
}

func run(ctx context.Context, args []string) (err error) {
	tb, fs := &testbed{}, flag.NewFlagSet("backup", flag.ContinueOnError)
	fs.IntVar(&tb.keys, "keys", 1_000_000, "number of keys")
	fs.IntVar(&tb.size, "size", 100, "bytes of a value; they are random")
	fs.StringVar(&tb.mode, "mode", "eventual", "eventual or strong")
	fs.StringVar(&tb.bin, "quorate", "", "measure this quorate binary instead of building one")
	fs.StringVar(&tb.dir, "dir", "", "parent of the data directories (default: the system's temporary directory)")
	fs.StringVar(&tb.to, "to", "", "an empty location for the backups; their syncs delay the nodes' on the same disk (default: beside the data)")
	loaded := fs.Bool("load", true, "measure the clients' p99 during the first backup")
	if err := fs.Parse(args); err != nil {
		return err
	}
	var done func() error
	if tb.dir, tb.bin, done, err = servers.Workspace(ctx, tb.dir, "backup", tb.bin, "..", false); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	var bulk time.Duration
	err = tb.withCluster(ctx, func() error {
		if bulk, err = tb.fill(ctx); err != nil {
			return err
		}
		return tb.backups(ctx, *loaded)
	})
	if err != nil {
		return err
	}
	return tb.withCluster(ctx, func() error {
		r, err := tb.backup(ctx, "restore")
		fmt.Printf("restore: %.1f s, %.2f times as fast as the bulk load\n", r.took.Seconds(), bulk.Seconds()/r.took.Seconds())
		return err
	})
}

func (tb *testbed) withCluster(ctx context.Context, do func() error) error {
	dir, err := os.MkdirTemp(tb.dir, "cluster")
	if err == nil {
		tb.q, err = servers.StartQuorate(ctx, tb.bin, dir, nodes, false)
	}
	if err != nil {
		return err
	}
	defer tb.q.Stop()
	return do()
}

func (tb *testbed) createBucket(ctx context.Context, name string) error {
	if tb.mode == "strong" {
		return tb.q.CreateBucket(ctx, servers.Bucket{Name: name, Mode: tb.mode})
	}
	return tb.q.CreateBucket(ctx, servers.Bucket{Name: name, Mode: tb.mode, Conflict: "lww", N: nodes, R: 2, W: 2})
}

func (tb *testbed) fill(ctx context.Context) (time.Duration, error) {
	began := time.Now()
	err := cmp.Or(tb.createBucket(ctx, "data"), tb.write(ctx, 1))
	took := time.Since(began)
	fmt.Printf("bulk load of %d keys with %d bytes, %s: %.1f s\n", tb.keys, tb.size, tb.mode, took.Seconds())
	return took, err
}

// write writes every step-th key through the first node.
func (tb *testbed) write(ctx context.Context, step int) error {
	type operation struct {
		Op    string `json:"op"`
		Key   string `json:"key"`
		Value []byte `json:"value"`
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(batches)
	for first := 0; first < tb.keys; first += batchKeys * step {
		g.Go(func() error {
			var ops []operation
			for i := first; i < min(tb.keys, first+batchKeys*step); i += step {
				ops = append(ops, operation{"put", fmt.Sprintf("key%012d", i), make([]byte, tb.size)})
				_, _ = rand.Read(ops[len(ops)-1].Value) // it never fails
			}
			body, err := json.Marshal(map[string]any{"operations": ops})
			return cmp.Or(err, tb.post(ctx, body))
		})
	}
	return g.Wait()
}

// post sends a batch until all its operations have succeeded.
func (tb *testbed) post(ctx context.Context, body []byte) error {
	for attempt := 0; ; attempt++ {
		req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+tb.q.Addrs()[0]+"/v1/kv/data:batch", bytes.NewReader(body))
		if err != nil {
			return err
		}
		res, err := http.DefaultClient.Do(req)
		if err != nil {
			return err
		}
		text, err := io.ReadAll(res.Body)
		if err = errors.Join(err, res.Body.Close()); err != nil || res.StatusCode == http.StatusOK && !bytes.Contains(text, []byte(`"problem"`)) {
			return err
		}
		if attempt == 10 {
			return fmt.Errorf("a batch keeps failing: %.300s", text)
		}
	}
}

// outcome is what one run of "quorate backup" has cost.
type outcome struct {
	Keys    float64 `json:"keys_copied"`
	Added   float64 `json:"added_bytes"`
	Traffic float64 `json:"traffic_bytes"`
	took    time.Duration
}

func (tb *testbed) backup(ctx context.Context, verb string) (o outcome, err error) {
	cmd := exec.CommandContext(ctx, tb.bin, "backup", verb, cmp.Or(tb.to, filepath.Join(tb.dir, "backups")), "--bucket", "data", "-o", "json", "--addrs", strings.Join(tb.q.Addrs(), ","))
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
	fmt.Printf("full backup: %.1f s, %.1f MB from the cluster, %.1f MB stored\n", full.took.Seconds(), full.Traffic/1e6, full.Added/1e6)
	next, err := tb.backup(ctx, "create")
	fmt.Printf("after 1 %% changed: %.1f s, %.2f %% of the keys copied, %.2f %% of the bytes stored, %.2f %% of the traffic\n",
		next.took.Seconds(), 100*next.Keys/full.Keys, 100*next.Added/full.Added, 100*next.Traffic/full.Traffic)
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
	fmt.Printf("%s: p99 in ms without the backup %.1f, with it %.1f\n", spec, quiet, busy)
	fmt.Printf("medians: %.1f ms and %.1f ms, %.2f times; %d requests failed\n", median(quiet), median(busy), median(busy)/median(quiet), failed)
	return cmp.Or(<-worked, err)
}

func median(v []float64) float64 {
	v = slices.Sorted(slices.Values(v))
	return (v[(len(v)-1)/2] + v[len(v)/2]) / 2
}
