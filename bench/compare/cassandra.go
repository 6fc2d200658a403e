package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/quoratedb/quorate/bench/load"
	"github.com/quoratedb/quorate/bench/servers"
)

func (f *field) addCassandra(ctx context.Context, o options, dir string) error {
	c, err := servers.StartCassandra(ctx, dir, nodes)
	if err != nil {
		return err
	}
	f.clusters = append(f.clusters, c)
	f.versions["cassandra"] = fmt.Sprintf("%s, warmed up for %v", servers.Version(ctx, servers.CassandraBinary, "--version"), o.jvmWarm)
	if err := f.add("cassandra", "cassandra", nil, c, nil); err != nil {
		return err
	}
	return warmJVM(ctx, f.contenders[len(f.contenders)-1], o.keys, o.jvmWarm)
}

// warmJVM reads and writes before anything is measured: a JVM is several times slower
// until it has compiled both paths.
func warmJVM(ctx context.Context, c contender, keys int, dur time.Duration) error {
	p, err := load.ParsePhase("mix:64:80:zipf")
	if err != nil {
		return err
	}
	r, err := load.Run(ctx, c.driver, load.NewKeyspace(keys), p, load.Options{System: c.name, Dur: dur, Pids: c.cluster.Pids()})
	fmt.Fprintln(os.Stderr, r)
	return err
}
