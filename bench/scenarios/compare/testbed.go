package compare

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/quoratedb/quorate/bench/layers"
	"github.com/quoratedb/quorate/bench/load"
	"github.com/quoratedb/quorate/bench/servers"
	"github.com/quoratedb/quorate/protocol"
)

var known = map[string]bool{
	"quorate":   true,
	"siblings":  true,
	"strong":    true,
	"lease":     true,
	"old":       true,
	"oldstrong": true,
	"etcd":      true,
	"redis":     true,
	"cassandra": true,
}

const (
	nodes  = 3 // default cluster size
	copies = 3 // replicas per record
)

// cluster is the interface shared by all kinds of servers.
type cluster interface {
	Addrs() []string
	Pids() []int
	Stop()
}

// target is a system under test and the driver that sends load to it.
type target struct {
	name    string
	driver  load.Driver
	cluster cluster
	bucket  string         // quorate only
	shares  bool           // shares its data with an earlier target, so it needs no loading
	layers  []layers.Layer // for analysing CPU profiles; nil if the system has none
}

// testbed holds all running clusters and their drivers.
type testbed struct {
	targets  []target
	clusters []cluster
	quorate  *servers.Quorate
	old      *testbed // the cluster of an earlier build
	size     int      // nodes of the quorate cluster
	frames   bool     // the quorate cluster accepts frames
	versions map[string]string
	receipts map[string]string
}

func newTestbed(size int) *testbed {
	return &testbed{size: size, versions: map[string]string{}, receipts: map[string]string{}}
}

// assemble starts the systems named on the command line. The caller must stop the testbed even if there is
// an error.
func assemble(ctx context.Context, o options, dir string) (*testbed, error) {
	tb := newTestbed(nodes)
	for _, name := range o.systems {
		fmt.Fprintf(os.Stderr, "starting %s\n", name)
		var err error
		switch name {
		case "quorate":
			err = tb.addQuorate(ctx, o, dir, name, eventualBucket("bench", "lww"), "?r=2", "?r=1")
		case "siblings":
			err = tb.addQuorate(ctx, o, dir, name, eventualBucket("benchsib", "siblings"), "?r=2&resolve=newest", "?r=1&resolve=newest")
		case "strong":
			err = tb.addQuorate(ctx, o, dir, name, strongBucket, "", "?consistency=stale")
		case "lease":
			err = tb.addQuorate(ctx, o, dir, name, protocol.Bucket{Name: "benchlease", Mode: "strong"},
				"?consistency=lease", "?consistency=stale")
		case "old":
			err = tb.addOld(ctx, o, dir, name, eventualBucket("bench", "lww"), "?r=2", "?r=1")
		case "oldstrong":
			err = tb.addOld(ctx, o, dir, name, strongBucket, "", "?consistency=stale")
		case "etcd":
			err = tb.addEtcd(ctx, o, dir)
		case "cassandra":
			err = tb.addCassandra(ctx, o, dir)
		case "redis":
			err = tb.addRedis(ctx, o, dir)
		}
		if err != nil {
			return tb, fmt.Errorf("%s: %w", name, err)
		}
	}
	return tb, nil
}

// addQuorate adds a bucket of the shared quorate cluster as a target, over HTTP unless -frames is set.
func (tb *testbed) addQuorate(ctx context.Context, o options, dir, name string, b protocol.Bucket, get, sget string) error {
	if err := tb.ensureBucket(ctx, o, dir, name, b); err != nil {
		return err
	}
	if o.frames {
		return tb.addAt(tb.quorate.FrameAddrs(), name, "frames", load.Opts{"bucket": b.Name}, tb.quorate, layers.Quorate)
	}
	return tb.add(name, "http", httpOpts(b, get, sget), tb.quorate, layers.Quorate)
}

// addOld is like addQuorate for the cluster of the earlier build.
func (tb *testbed) addOld(ctx context.Context, o options, dir, name string, b protocol.Bucket, get, sget string) error {
	dir = filepath.Join(dir, "old")
	if tb.old == nil {
		if err := os.Mkdir(dir, 0o755); err != nil {
			return err
		}
		tb.old = newTestbed(tb.size)
	}
	g := tb.old
	clusters, targets := len(g.clusters), len(g.targets)
	was := o
	was.Bin = o.old
	was.Built = false
	was.peerTLS = false
	err := g.addQuorate(ctx, was, dir, name, b, get, sget)
	tb.clusters = append(tb.clusters, g.clusters[clusters:]...)
	tb.targets = append(tb.targets, g.targets[targets:]...)
	tb.versions["old"], tb.receipts[name] = g.versions["quorate"], g.receipts[name]
	return err
}

func httpOpts(b protocol.Bucket, get, sget string) load.Opts {
	path, put := "/v1/kv/"+b.Name+"/%s", ""
	if b.W > 0 {
		put = "?w=" + strconv.Itoa(b.W)
	}
	return load.Opts{"put": path + put, "get": path + get, "sget": path + sget}
}

// eventualBucket returns an eventual bucket with n=3, r=2, w=2 and strict quorums.
func eventualBucket(name, conflict string) protocol.Bucket {
	return protocol.Bucket{Name: name, Mode: "eventual", Conflict: conflict, N: copies, R: 2, W: 2}
}

// strongBucket has no quorum settings: it uses a majority of three replicas.
var strongBucket = protocol.Bucket{Name: "benchstrong", Mode: "strong"}

// ensureBucket starts the cluster if necessary and creates a bucket.
func (tb *testbed) ensureBucket(ctx context.Context, o options, dir, name string, b protocol.Bucket) error {
	if tb.quorate == nil {
		if err := tb.startQuorate(ctx, o, dir); err != nil {
			return err
		}
	}
	q := tb.quorate
	if err := q.CreateBucket(ctx, b); err != nil {
		return err
	}
	receipt, err := q.Receipt(ctx, b.Name)
	if err != nil {
		return err
	}
	for _, part := range []string{"n=3", "need=2", "fallbacks=0"} {
		if !slices.Contains(strings.Split(receipt, ", "), part) {
			return fmt.Errorf("write receipt %q lacks %s, so the comparison would not be fair", receipt, part)
		}
	}
	tb.receipts[name] = receipt
	return nil
}

func (tb *testbed) startQuorate(ctx context.Context, o options, dir string) (err error) {
	bin := o.Bin
	var env []string
	if o.profiles != "" {
		env = append(env, "QUORATE_PROFILE=true")
	}
	if slices.Contains(o.systems, "lease") {
		env = append(env, "QUORATE_STRONG_LEASE=1s")
	}
	if o.peerTLS {
		trust, err := servers.PeerTLS(ctx, bin, dir, tb.size)
		if err != nil {
			return err
		}
		env = append(env, trust...)
	}
	tb.quorate, err = servers.StartQuorate(ctx, bin, dir, tb.size, tb.frames || o.frames, env...)
	if err != nil {
		return err
	}
	tb.clusters = append(tb.clusters, tb.quorate)
	tb.versions["quorate"] = servers.Version(ctx, bin, "version")
	if o.Built {
		out, err := exec.CommandContext(ctx, "git", "-C", o.Repo, "describe", "--always", "--dirty").Output()
		if err == nil { // fails outside a git checkout
			tb.versions["commit"] = strings.TrimSpace(string(out))
		}
	}
	return nil
}

func (tb *testbed) addEtcd(ctx context.Context, o options, dir string) error {
	var extra []string
	if o.profiles != "" {
		extra = append(extra, "--enable-pprof")
	}
	e, err := servers.StartEtcd(ctx, dir, nodes, extra...)
	if err != nil {
		return err
	}
	tb.clusters = append(tb.clusters, e)
	tb.versions["etcd"] = servers.Version(ctx, "etcd", "--version")
	return tb.add("etcd", "etcd", nil, e, layers.Etcd)
}

func (tb *testbed) addRedis(ctx context.Context, o options, dir string) error {
	r, err := servers.StartRedis(ctx, dir, o.redisReplicas)
	if err != nil {
		return err
	}
	tb.clusters = append(tb.clusters, r)
	tb.versions["redis"] = servers.Version(ctx, "redis-server", "--version") + ", replicas " + strconv.Itoa(o.redisReplicas)
	return tb.add("redis", "redis", load.Opts{"wait": "1"}, r, nil)
}

func (tb *testbed) add(name, driver string, o load.Opts, c cluster, l []layers.Layer) error {
	return tb.addAt(c.Addrs(), name, driver, o, c, l)
}

func (tb *testbed) addAt(addrs []string, name, driver string, o load.Opts, c cluster, l []layers.Layer) error {
	d, err := load.Open(driver, addrs, o)
	if err != nil {
		return err
	}
	tb.targets = append(tb.targets, target{name: name, driver: d, cluster: c, layers: l})
	return nil
}

// stop closes the drivers and then stops the clusters.
func (tb *testbed) stop() {
	for _, c := range tb.targets {
		c.driver.Close()
	}
	for _, c := range tb.clusters {
		c.Stop()
	}
}

// pids returns the process IDs of all servers.
func (tb *testbed) pids() []int {
	var out []int
	for _, c := range tb.clusters {
		out = append(out, c.Pids()...)
	}
	return out
}
