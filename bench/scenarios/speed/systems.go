package speed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/quoratedb/quorate/bench/load"
	"github.com/quoratedb/quorate/bench/servers"
	"github.com/quoratedb/quorate/protocol"
)

// The systems.
const (
	current   = "quorate"
	twin      = "itself"
	earlier   = "-old"
	valkey    = "Valkey"
	etcd      = "etcd"
	cassandra = "Cassandra"
)

const copies = 3

// shape says how the clusters of a part differ from three plain nodes with an eventual bucket.
type shape struct {
	nodes                      int // 0: one for each copy
	strong, peerTLS, slowSyncs bool
}

func (sh shape) size() int { return cmp.Or(sh.nodes, copies) }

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

// startLoaded starts a system, and writes all keys.
func (o *options) startLoaded(ctx context.Context, name string, sh shape, keys *load.Keyspace) (*system, error) {
	s, err := o.start(ctx, name, sh)
	if err != nil {
		return nil, fmt.Errorf("start %s: %w", name, err)
	}
	if _, err := s.run(ctx, keys, "load:64:80:uniform", load.Options{}); err != nil {
		s.stop()
		return nil, err
	}
	return s, nil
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
		s.cluster, err = servers.StartEtcd(ctx, dir, sh.size())
	case cassandra:
		driver, opts = "cassandra", nil
		s.cluster, err = servers.StartCassandra(ctx, dir, sh.size())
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
	nodes := sh.size()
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
	n := min(nodes, copies)
	majority := n/2 + 1
	bucket := protocol.Bucket{Name: "bench", Mode: protocol.ModeEventual, Conflict: "lww", N: n, R: majority, W: majority}
	if sh.strong {
		bucket = protocol.Bucket{Name: "bench", Mode: protocol.ModeStrong}
	}
	if err := q.CreateBucket(ctx, bucket); err != nil {
		q.Stop()
		return nil, err
	}
	return q, nil
}

var errFailed = errors.New("requests failed")

// run runs one phase. A rate means nothing if the answers were wrong, so that is an error.
func (s *system) run(ctx context.Context, keys *load.Keyspace, phase string, o load.Options) (load.Result, error) {
	o.System = s.name
	o.Pids = s.Pids()
	result, err := load.RunSpec(ctx, s.driver, keys, phase, o)
	switch {
	case err != nil:
	case result.Missing+result.Wrong > 0:
		err = fmt.Errorf("wrong answers: %v", result)
	case result.Good == 0 || result.Errs > 0:
		err = fmt.Errorf("%w: %v", errFailed, result)
	}
	return result, err
}

func (s *system) stop() {
	s.driver.Close()
	s.Stop()
}
