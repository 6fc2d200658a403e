// Command bench measures quorate, alone and beside other systems or an earlier build:
//
//	cd bench && go run . SCENARIO [FLAGS]
//
// Every scenario starts its servers with fresh data on loopback (package servers), and loads them with the one load
// generator (package load). It runs only on Linux.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/quoratedb/quorate/bench/scenarios/backup"
	"github.com/quoratedb/quorate/bench/scenarios/compare"
	"github.com/quoratedb/quorate/bench/scenarios/converge"
	"github.com/quoratedb/quorate/bench/scenarios/failover"
	"github.com/quoratedb/quorate/bench/scenarios/footprint"
	"github.com/quoratedb/quorate/bench/scenarios/full"
	"github.com/quoratedb/quorate/bench/scenarios/hot"
	"github.com/quoratedb/quorate/bench/scenarios/phases"
	"github.com/quoratedb/quorate/bench/scenarios/plan"
	"github.com/quoratedb/quorate/bench/scenarios/redis"
	"github.com/quoratedb/quorate/bench/scenarios/scale"
	"github.com/quoratedb/quorate/bench/scenarios/speed"
	"github.com/quoratedb/quorate/bench/scenarios/storage"
	"github.com/quoratedb/quorate/bench/scenarios/terabyte"
	"github.com/quoratedb/quorate/bench/scenarios/tls"
)

type scenario struct {
	name  string
	about string
	// run must stop everything that it has started, also when ctx is cancelled.
	run func(ctx context.Context, args []string) error
}

var scenarios = []scenario{
	{"compare", "throughput, latency and server CPU beside other systems or an earlier build", compare.Run},
	{"speed", "the floors of the request path, against an earlier build, Valkey and etcd", speed.Run},
	{"redis", "the Redis port beside frames and Redis", redis.Run},
	{"tls", "what TLS and a token cost the servers", tls.Run},
	{"hot", "what relieving hot keys achieves", hot.Run},
	{"full", "speed, memory and disk writes while a store fills and reclaims space", full.Run},
	{"terabyte", "whether background work costs what changed, with partitions of their full size", terabyte.Run},
	{"storage", "lookups, write amplification and memory of one store as it grows", storage.Run},
	{"footprint", "memory of an idle node, and the time to restart", footprint.Run},
	{"scale", "the cost of many nodes and partitions", scale.Run},
	{"converge", "the cost of handoff, repair and moves", converge.Run},
	{"failover", "strong buckets while primaries die or Raft stands still", failover.Run},
	{"backup", "the cost of backups and restores", backup.Run},
	{"plan", "how far quorate plan is from real runs", plan.Run},
	{"phases", "any phases of load, against a cluster that is already running", phases.Run},
}

const (
	exitFailed      = 1
	exitUsage       = 2
	exitInterrupted = 130
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	status := run(ctx, os.Args[1:], os.Stderr)
	stop()
	os.Exit(status)
}

// run runs the scenario that the first argument names, and returns the exit status.
func run(ctx context.Context, args []string, stderr io.Writer) int {
	for _, s := range scenarios {
		if len(args) > 0 && args[0] == s.name {
			return s.exitStatus(s.run(ctx, args[1:]), stderr)
		}
	}
	fmt.Fprintln(stderr, "Usage: bench SCENARIO [FLAGS]. SCENARIO -h lists the flags. The scenarios are:")
	for _, s := range scenarios {
		fmt.Fprintf(stderr, "  %-10s %s\n", s.name, s.about)
	}
	return exitUsage
}

func (s scenario) exitStatus(err error, stderr io.Writer) int {
	switch {
	case err == nil:
		return 0
	case errors.Is(err, flag.ErrHelp):
		return exitUsage
	case errors.Is(err, context.Canceled):
		fmt.Fprintf(stderr, "%s: stopped\n", s.name)
		return exitInterrupted
	}
	fmt.Fprintf(stderr, "%s: %v\n", s.name, err)
	return exitFailed
}
