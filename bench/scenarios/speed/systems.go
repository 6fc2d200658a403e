package speed

import (
	"context"
	"fmt"
	"os"

	"github.com/quoratedb/quorate/bench/load"
	"github.com/quoratedb/quorate/bench/servers"
	"github.com/quoratedb/quorate/protocol"
)

// The systems.
const (
	current = "quorate"
	twin    = "itself"
	earlier = "-old"
	valkey  = "Valkey"
	etcd    = "etcd"
)

const copies = 3

// shape says how the clusters of a part differ from three plain nodes with an eventual bucket.
type shape struct{ single, strong, peerTLS, slowSyncs bool }

type cluster interface {
	Addrs() []string
	Pids() []int
	Stop()
}

// system is a running cluster, and the driver that loads it.
type system struct {
	cluster
	name   string
	driver load.Driver
}

func (o *options) start(ctx context.Context, name string, sh shape) (*system, error) {
	dir, err := os.MkdirTemp(o.Dir, "cluster")
	if err != nil {
		return nil, err
	}
	s := &system{name: name}
	driver, opts := "http", load.Opts{"put": "/v1/kv/bench/%s", "get": "/v1/kv/bench/%s"}
	switch name {
	case valkey:
		driver, opts = "redis", load.Opts{"wait": "1"}
		s.cluster, err = servers.StartValkey(ctx, dir, copies-1)
	case etcd:
		driver, opts = "etcd", nil
		s.cluster, err = servers.StartEtcd(ctx, dir, copies)
	case earlier:
		s.cluster, err = sh.start(ctx, o.old, dir)
	default:
		s.cluster, err = sh.start(ctx, o.Bin, dir)
	}
	if err != nil {
		return nil, err
	}
	s.driver, err = load.Open(driver, s.Addrs(), opts)
	if err != nil {
		s.Stop()
		return nil, err
	}
	return s, nil
}

func (sh shape) start(ctx context.Context, bin, dir string) (_ *servers.Quorate, err error) {
	nodes := copies
	if sh.single {
		nodes = 1
	}
	var env []string
	switch {
	case sh.peerTLS:
		env, err = servers.PeerTLS(ctx, bin, dir, nodes)
	case sh.slowSyncs:
		bin, err = servers.WithSlowSyncs(bin, dir)
	}
	if err != nil {
		return nil, err
	}
	q, err := servers.StartQuorate(ctx, bin, dir, nodes, false, env...)
	if err != nil {
		return nil, err
	}
	majority := nodes/2 + 1
	bucket := protocol.Bucket{Name: "bench", Mode: protocol.ModeEventual, Conflict: "lww", N: nodes, R: majority, W: majority}
	if sh.strong {
		bucket = protocol.Bucket{Name: "bench", Mode: protocol.ModeStrong}
	}
	if err := q.CreateBucket(ctx, bucket); err != nil {
		q.Stop()
		return nil, err
	}
	return q, nil
}

// run runs one phase. A rate means nothing if the answers were wrong, so that is an error.
func (s *system) run(ctx context.Context, keys *load.Keyspace, phase string, o load.Options) (load.Result, error) {
	o.System = s.name
	o.Pids = s.Pids()
	result, err := load.RunSpec(ctx, s.driver, keys, phase, o)
	if err == nil && (result.Good == 0 || result.Errs+result.Missing+result.Wrong > 0) {
		err = fmt.Errorf("requests failed: %v", result)
	}
	return result, err
}

func (s *system) stop() {
	s.driver.Close()
	s.Stop()
}
