package full

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/quoratedb/quorate/bench/load"
	"github.com/quoratedb/quorate/bench/servers"
	"github.com/quoratedb/quorate/protocol"
)

const (
	nodes      = 3 // each holds a replica of every key
	bucket     = "bench"
	valueBytes = 1024
	clients    = 64
	mib        = 1 << 20
)

// cluster holds the nodes of one build in one round.
type cluster struct {
	*servers.Quorate
	name     string
	http     load.Driver
	unloaded uint64 // keys whose write failed, and which reads may therefore miss
}

// withCluster calls use with a fresh cluster and deletes the cluster's data afterwards.
func withCluster(ctx context.Context, o options, name, bin string, use func(*cluster) error) (err error) {
	dir := filepath.Join(o.Dir, name)
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	if !o.Keep {
		defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	}
	c := &cluster{name: name}
	c.Quorate, err = servers.StartQuorate(ctx, bin, dir, nodes, true)
	if err != nil {
		return err
	}
	defer c.Stop()
	if err := c.CreateBucket(ctx, protocol.Bucket{Name: bucket, Mode: "eventual", Conflict: "lww", N: nodes, R: 2, W: 2}); err != nil {
		return err
	}
	// A write that a stalled store refuses is retried, so the stall shows as latency.
	const path = "/v1/kv/" + bucket + "/%s"
	c.http, err = load.Open("http", c.Addrs(), load.Opts{"put": path, "get": path, "retry": "50"})
	if err != nil {
		return err
	}
	defer c.http.Close()
	return use(c)
}

// phase returns the specification of a uniform load with 1 KiB values.
func phase(mode string, workers int) string {
	return fmt.Sprintf("%s:%d:%d:uniform", mode, workers, valueBytes)
}

// drive runs a phase. A wrong or missing value is an error.
func (c *cluster) drive(ctx context.Context, d load.Driver, keys *load.Keyspace, spec string, o load.Options) (load.Result, error) {
	o.System, o.Pids = c.name, c.Pids()
	r, err := load.RunSpec(ctx, d, keys, spec, o)
	if failed(r) > 0 {
		c.logf("%s: %d of %d operations failed or were shed %s", spec, failed(r), r.Ops, r.FirstErr)
	}
	lost := r.Missing > 0 && c.unloaded == 0
	if err == nil && (r.Wrong > 0 || lost) {
		err = fmt.Errorf("%s %s: %d wrong values and %d missing ones", c.name, spec, r.Wrong, r.Missing)
	}
	return r, err
}

func failed(r load.Result) uint64 { return r.Errs + r.Shed }

func (c *cluster) logf(format string, args ...any) {
	fmt.Fprintln(os.Stderr, c.name, fmt.Sprintf(format, args...))
}

// dirMiB returns the mean size of the data directories.
func (c *cluster) dirMiB() (float64, error) {
	var sum int64
	for i := range nodes {
		size, err := c.DataBytes(i)
		if err != nil {
			return 0, err
		}
		sum += size
	}
	return float64(sum) / nodes / mib, nil
}
