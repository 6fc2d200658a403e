package hot

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quoratedb/quorate/bench/figures"
	"github.com/quoratedb/quorate/bench/load"
	"github.com/quoratedb/quorate/bench/servers"
	"github.com/quoratedb/quorate/protocol"
)

const (
	nodes    = 3
	keyCount = 10_000
	// settleMax bounds the wait for the servers to become idle between two steps.
	settleMax = time.Second
)

// testbed is the three clusters and the drivers for them.
type testbed struct {
	options
	quotas      *servers.Quotas
	keys        *load.Keyspace
	systems     map[string]system
	pids        []int
	stops       []func()
	etcdVersion string
	rate        float64 // of the open loops, per second; 0: not determined yet
}

type system struct {
	driver load.Driver
	pids   []int
}

// start starts and fills the clusters, and only then limits their processor time.
func (tb *testbed) start(ctx context.Context) error {
	tb.keys = load.NewKeyspace(keyCount)
	if err := tb.startQuorate(ctx, "relieve", ""); err != nil {
		return err
	}
	if err := tb.startQuorate(ctx, "off", figures.Off); err != nil {
		return err
	}
	if slices.ContainsFunc(figures.Plan(tb.figures, figures.ScenarioThree), func(s figures.Step) bool {
		return slices.Contains(s.Systems, figures.Etcd)
	}) {
		if err := tb.startEtcd(ctx); err != nil {
			return err
		}
	}
	return tb.quotas.Limit(tb.pids, tb.cores)
}

func (tb *testbed) startQuorate(ctx context.Context, mode, suffix string) error {
	q, err := tb.StartCluster(ctx, tb.Bin, nodes, "QUORATE_HOT_KEYS="+mode)
	if err != nil {
		return err
	}
	tb.stops, tb.pids = append(tb.stops, q.Stop), append(tb.pids, q.Pids()...)
	for _, b := range []struct {
		protocol.Bucket
		get  string
		keys int
	}{
		{protocol.Bucket{
			Name:     figures.HTTP,
			Mode:     "eventual",
			Conflict: "siblings",
			N:        nodes,
			R:        2,
			W:        2,
			Sloppy:   true,
		}, "?resolve=newest", keyCount},
		{protocol.Bucket{Name: figures.LWW, Mode: "eventual", Conflict: "lww", N: nodes, R: 2, W: 2, Sloppy: true}, "", 1},
		{protocol.Bucket{Name: figures.Strong, Mode: "strong"}, "", 1},
	} {
		path := "/v1/kv/" + b.Name + "/%s"
		if err := errors.Join(q.CreateBucket(ctx, b.Bucket),
			tb.open(b.Name+suffix, "http", q.Addrs(), q.Pids(), load.Opts{"put": path, "get": path + b.get, "retry": "20"})); err != nil {
			return err
		}
		r, err := load.RunSpec(ctx, tb.systems[b.Name+suffix].driver, load.NewKeyspace(b.keys), "load:64:80:uniform", load.Options{})
		if err != nil || r.Errs > 0 {
			return errors.Join(err, fmt.Errorf("filling bucket %s failed: %s", b.Name, r.FirstErr))
		}
	}
	if err := tb.open(figures.StrongClient+suffix, "client", q.Addrs(), q.Pids(), load.Opts{
		"bucket": figures.Strong,
		"mode":   "strong",
	}); err != nil {
		return err
	}
	if err := q.CreateBucket(ctx, protocol.Bucket{Name: "counters", Mode: "strong"}); err != nil {
		return err
	}
	return tb.open(figures.StrongFrames+suffix, "frames", q.FrameAddrs(), q.Pids(), load.Opts{"bucket": "counters"})
}

// startEtcd leaves etcd's figures unmeasured if it is not installed.
func (tb *testbed) startEtcd(ctx context.Context) error {
	e, err := servers.StartEtcd(ctx, tb.Dir, nodes)
	if errors.Is(err, servers.ErrMissing) {
		tb.etcdVersion = err.Error()
		return nil
	}
	if err != nil {
		return err
	}
	tb.stops, tb.pids = append(tb.stops, e.Stop), append(tb.pids, e.Pids()...)
	tb.etcdVersion = servers.Version(ctx, "etcd", "--version")
	return tb.open(figures.Etcd, "etcd", e.Addrs(), e.Pids(), nil)
}

func (tb *testbed) open(name, driver string, addrs []string, pids []int, o load.Opts) error {
	d, err := load.Open(driver, addrs, o)
	if err == nil {
		tb.systems[name], tb.stops = system{d, pids}, append(tb.stops, d.Close)
	}
	return err
}

func (tb *testbed) stop() {
	for _, stop := range slices.Backward(tb.stops) {
		stop()
	}
}
