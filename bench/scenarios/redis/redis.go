// Package redis compares the Redis port with frames and with Redis, for 50 clients without pipelining.
//
// For each mode there are three nodes, of which all clients use one. Redis has two replicas and appendfsync always,
// and each of its writes waits for one replica. The systems take turns in each round. redis-benchmark can send neither
// frames nor WAIT, so our load generator drives all three, and redis-benchmark the Redis port as well.
package redis

import (
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quoratedb/quorate/bench/figures"
	"github.com/quoratedb/quorate/bench/harness"
	"github.com/quoratedb/quorate/bench/load"
	"github.com/quoratedb/quorate/bench/servers"
	"github.com/quoratedb/quorate/protocol"
)

const (
	clients    = 50
	keys       = 10_000
	valueBytes = 80
	warmUp     = 300 * time.Millisecond
)

var buckets = []protocol.Bucket{
	{Name: "strong", Mode: "strong"},
	{Name: "lww", Mode: "eventual", Conflict: "lww", N: 3, R: 2, W: 2, Sloppy: true},
}

// system is one way to reach one store.
type system struct {
	name   string
	driver string
	addr   string
	opts   load.Opts
}

type bench struct {
	harness.Setup
	rounds  int
	dur     time.Duration
	systems []system
	rates   map[string][]float64 // successful operations per second of each round, by operation and system
}

// Run runs the scenario with the flags in args.
func Run(ctx context.Context, args []string) error {
	b := &bench{rates: map[string][]float64{}}
	fs := b.Flags("redis")
	fs.IntVar(&b.rounds, "rounds", 3, "rounds; the table shows medians")
	fs.DurationVar(&b.dur, "dur", 2*time.Second, "measured time of each run")
	if err := harness.Parse(fs, args); err != nil {
		return err
	}
	if b.rounds < 1 || b.dur <= 0 {
		return errors.New("-rounds and -dur must be above 0")
	}
	return b.Run(ctx, b.measure)
}

func (b *bench) measure(ctx context.Context) error {
	redis, err := servers.StartRedis(ctx, b.Dir, 2)
	if err != nil {
		return err
	}
	defer redis.Stop()
	b.systems = []system{{"Redis", "redis", redis.Addrs()[0], load.Opts{"wait": "1"}}}

	ports := map[string]string{} // by bucket
	for _, bucket := range buckets {
		q, err := b.StartCluster(ctx, b.Bin, 3, servers.RedisPort, "QUORATE_REDIS_DATABASES="+bucket.Name)
		if err != nil {
			return err
		}
		defer q.Stop()
		if err := q.CreateBucket(ctx, bucket); err != nil {
			return err
		}
		ports[bucket.Name] = q.RedisAddrs()[0]
		framesOpts := load.Opts{"bucket": bucket.Name, "mode": bucket.Mode, "conns": strconv.Itoa(clients)}
		b.systems = append(b.systems,
			system{bucket.Name + ", frames", "frames", q.FrameAddrs()[0], framesOpts},
			system{bucket.Name + ", Redis port", "redis", q.RedisAddrs()[0], nil})
	}

	if err := b.takeTurns(ctx, "load"); err != nil {
		return err
	}
	clear(b.rates)
	for range b.rounds {
		if err := b.round(ctx, ports); err != nil {
			return err
		}
	}
	return b.publish()
}

func (b *bench) round(ctx context.Context, ports map[string]string) error {
	for _, mode := range []string{"put", "get"} {
		if err := b.takeTurns(ctx, mode); err != nil {
			return err
		}
	}
	for _, bucket := range buckets {
		if err := b.redisBenchmark(ctx, bucket.Name, ports[bucket.Name]); err != nil {
			return fmt.Errorf("redis-benchmark: %w", err)
		}
	}
	return nil
}

// takeTurns runs one phase on each system.
func (b *bench) takeTurns(ctx context.Context, mode string) error {
	spec := fmt.Sprintf("%s:%d:%d:uniform", mode, clients, valueBytes)
	for _, s := range b.systems {
		d, err := load.Open(s.driver, []string{s.addr}, s.opts)
		if err != nil {
			return err
		}
		r, err := load.RunSpec(ctx, d, load.NewKeyspace(keys), spec, load.Options{System: s.name, Warm: warmUp, Dur: b.dur})
		d.Close()
		if err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		fmt.Fprintln(os.Stderr, r)
		b.record(mode, s.name, r.Good)
	}
	return nil
}

// redisBenchmark measures SET and GET at a Redis port with Redis' own tool.
func (b *bench) redisBenchmark(ctx context.Context, bucket, addr string) error {
	_, port, err := net.SplitHostPort(addr)
	if err != nil {
		return err
	}
	// The tool takes a number of requests, not a time.
	const expectedRate = 10_000
	args := fmt.Sprintf("-p %s -c %d -d %d -r %d -n %.0f -t set,get --csv", port, clients, valueBytes, keys, expectedRate*b.dur.Seconds())
	out, err := exec.CommandContext(ctx, "redis-benchmark", strings.Fields(args)...).Output()
	if err != nil {
		return err
	}
	rows, err := csv.NewReader(strings.NewReader(string(out))).ReadAll()
	if err != nil {
		return err
	}
	modes := map[string]string{"SET": "put", "GET": "get"}
	for _, row := range rows {
		mode, isResult := modes[row[0]]
		if !isResult {
			continue
		}
		rate, err := strconv.ParseFloat(row[1], 64)
		if err != nil {
			return err
		}
		b.record(mode, bucket+", Redis port, by redis-benchmark", rate)
	}
	return nil
}

func (b *bench) record(mode, system string, rate float64) {
	name := mode + ": " + system
	b.rates[name] = append(b.rates[name], rate)
}

func (b *bench) publish() error {
	table := b.NewTable()
	for _, name := range slices.Sorted(maps.Keys(b.rates)) {
		rates := b.rates[name]
		table.Add(harness.Row{
			Name:  name,
			Value: figures.Median(rates) / 1000,
			Unit:  "thousand/s",
			Note:  fmt.Sprintf("rounds from %.0f to %.0f", slices.Min(rates), slices.Max(rates)),
		})
	}
	return b.Publish(table.Markdown(), table)
}
