package compare

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/quoratedb/quorate/bench/load"
	"github.com/quoratedb/quorate/bench/servers"
)

func (tb *testbed) addCassandra(ctx context.Context, o options, dir string) error {
	c, err := servers.StartCassandra(ctx, dir, nodes)
	if err != nil {
		return err
	}
	tb.clusters = append(tb.clusters, c)
	tb.versions["cassandra"] = fmt.Sprintf("%s, warmed up for %v", servers.Version(ctx, servers.CassandraBinary, "--version"), o.jvmWarm)
	if err := tb.add("cassandra", "cassandra", nil, c, nil); err != nil {
		return err
	}
	return warmJVM(ctx, tb.targets[len(tb.targets)-1], o.keys, o.jvmWarm)
}

// warmJVM runs reads and writes before the measurement. A JVM is several times slower until it has
// compiled both paths.
func warmJVM(ctx context.Context, c target, keys int, dur time.Duration) error {
	r, err := load.RunSpec(ctx, c.driver, load.NewKeyspace(keys), "mix:64:80:zipf", load.Options{
		System: c.name,
		Dur:    dur,
		Pids:   c.cluster.Pids(),
	})
	fmt.Fprintln(os.Stderr, r)
	return err
}
