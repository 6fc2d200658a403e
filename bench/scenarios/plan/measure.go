package plan

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/quoratedb/quorate/bench/load"
	"github.com/quoratedb/quorate/bench/servers"
	"github.com/quoratedb/quorate/protocol"
)

const (
	bucket    = "plan"
	settleMax = 3 * time.Second
)

// measure runs the scenario on a new cluster in dir. other is the cores that other processes used meanwhile.
func (s scenario) measure(ctx context.Context, bin, dir string) (f figures, other float64, err error) {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return f, 0, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	q, err := servers.StartQuorate(ctx, bin, dir, s.Nodes, false)
	if err != nil {
		return f, 0, err
	}
	defer q.Stop()
	if err := q.CreateBucket(ctx, protocol.Bucket{Name: bucket, Mode: s.Mode, Conflict: "lww", N: 3, R: 2, W: 2}); err != nil {
		return f, 0, err
	}
	path := "/v1/kv/" + bucket + "/%s"
	d, err := load.Open("http", q.Addrs(), load.Opts{"put": path, "get": path, "route": "spread", "retry": "50"})
	if err != nil {
		return f, 0, err
	}
	defer d.Close()
	keys := load.KeyRange(0, s.Keys, 1)
	phase := func(mode, rate string, warm, dur time.Duration) (load.Result, error) {
		return load.RunSpec(ctx, d, keys, fmt.Sprintf("%s:256:%d:uniform%s", mode, s.Value, rate),
			load.Options{Warm: warm, Dur: dur, Pids: q.Pids()})
	}
	if r, err := phase("load", "", 0, 0); err != nil || r.Errs+r.Shed > 0 {
		return f, 0, errors.Join(err, fmt.Errorf("loading: %v", r))
	}
	f.Disk, err = stored(ctx, q)
	if err != nil {
		return f, 0, err
	}
	mix := fmt.Sprintf("r%d", s.Reads)
	rate := fmt.Sprintf("@%d", s.Rate)
	nodes := float64(s.Nodes)
	if _, err := phase(mix, rate, 0, 2*time.Second); err != nil { // a warm-up that the metrics do not include
		return f, 0, err
	}
	before, err := totals(ctx, q)
	if err != nil {
		return f, 0, err
	}
	steady, err := phase(mix, rate, 0, 8*time.Second)
	if err != nil {
		return f, 0, err
	}
	after, err := totals(ctx, q)
	if err != nil {
		return f, 0, err
	}
	rise := func(name string) float64 { return (after[name] - before[name]) / steady.Seconds / nodes }
	f.Network = rise("peer_sent_bytes_total")
	f.Syncs = rise("store_syncs_total")
	f.P99 = steady.P99 / 1e3
	f.Cores, f.DiskWrites = steady.ServerCPU/1e6*steady.Rate/nodes, steady.WriteKiB*1024*steady.Rate/nodes
	full, err := phase(mix, "", time.Second/2, 3*time.Second)
	f.Saturated = full.ServerCPU / 1e6
	if err == nil && steady.Errs+steady.Wrong+full.Wrong > 0 {
		err = fmt.Errorf("operations failed: %v; %v", steady, full)
	}
	return f, max(steady.Other, full.Other), err
}

// stored returns the live bytes of the first node. It restarts the node, which moves the rows of its
// journal into the tree; at these sizes the journal would be much of the store.
func stored(ctx context.Context, q *servers.Quorate) (float64, error) {
	q.Kill(0)
	if err := q.Restart(ctx, 0); err != nil {
		return 0, err
	}
	if err := load.Settle(ctx, q.Pids(), settleMax); err != nil {
		return 0, err
	}
	m, err := q.Metrics(ctx, 0)
	return m["store_live_bytes"], err
}

func totals(ctx context.Context, q *servers.Quorate) (map[string]float64, error) {
	sum := map[string]float64{}
	for i := range q.Addrs() {
		m, err := q.Metrics(ctx, i)
		if err != nil {
			return nil, err
		}
		for name, v := range m {
			sum[name] += v
		}
	}
	return sum, nil
}
