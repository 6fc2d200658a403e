package servers

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"strconv"

	"github.com/quoratedb/quorate/bench/load"
	"github.com/quoratedb/quorate/internal/process"
)

// Redis is a primary and its replicas; each fsyncs its append-only file before it
// answers (appendfsync always).
type Redis struct {
	addrs []string
	procs
}

// StartRedis starts a primary and its replicas with fresh data under dir and waits
// until a write reaches them all.
func StartRedis(ctx context.Context, dir string, replicas int) (*Redis, error) {
	bin, err := find("redis-server", "on Debian and Ubuntu: apt-get install redis-server")
	if err != nil {
		return nil, err
	}
	return startRedis(ctx, bin, dir, replicas)
}

// StartValkey is StartRedis with Valkey's server.
func StartValkey(ctx context.Context, dir string, replicas int) (*Redis, error) {
	bin, err := find("valkey-server", "the floors are set against version 9.1")
	if err != nil {
		return nil, err
	}
	return startRedis(ctx, bin, dir, replicas)
}

func startRedis(ctx context.Context, bin, dir string, replicas int) (*Redis, error) {
	ports, err := freePorts(1 + replicas)
	if err != nil {
		return nil, err
	}
	r := &Redis{addrs: ports, procs: make(procs, len(ports))}
	for i := range ports {
		r.procs[i], err = r.start(bin, dir, i)
		if err != nil {
			r.Stop()
			return nil, err
		}
	}
	if err := r.awaitReplicas(ctx, replicas); err != nil {
		r.Stop()
		return nil, err
	}
	return r, nil
}

func (r *Redis) start(bin, dir string, i int) (*process.Child, error) {
	name := "redis-r" + strconv.Itoa(i+1)
	data := filepath.Join(dir, name)
	if err := os.MkdirAll(data, 0o755); err != nil {
		return nil, err
	}
	host, port, err := net.SplitHostPort(r.addrs[i])
	if err != nil {
		return nil, err
	}
	args := []string{"--bind", host, "--port", port, "--dir", data, "--daemonize", "no",
		"--appendonly", "yes", "--appendfsync", "always", "--save", "", "--repl-diskless-sync-delay", "0"}
	if i > 0 {
		host, port, err := net.SplitHostPort(r.addrs[0])
		if err != nil {
			return nil, err
		}
		args = append(args, "--replicaof", host+" "+port)
	}
	return start(name, dir, nil, bin, args...)
}

// awaitReplicas writes until WAIT counts every replica.
func (r *Redis) awaitReplicas(ctx context.Context, replicas int) error {
	opts := load.Opts{}
	if replicas > 0 {
		opts["wait"] = strconv.Itoa(replicas)
	}
	d, err := load.Open("redis", r.addrs, opts)
	if err != nil {
		return err
	}
	defer d.Close()
	return await(ctx, r.procs[0], "replicated", readyMax, func(ctx context.Context) error {
		w, err := d.Worker(ctx, 0)
		if err != nil {
			return err
		}
		defer w.Close()
		return w.Put([]byte("ready"), []byte("ready"))
	})
}

// Addrs returns the addresses, the primary's first.
func (r *Redis) Addrs() []string { return r.addrs }
