// Package tls measures what TLS and a token cost the servers on kept HTTP connections.
//
// Two equal clusters in the trust mode accept are loaded at the same time and rate, one by plain clients and one over
// TLS. They swap after each round, so that a difference between the clusters does not pass for a cost of TLS.
package tls

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quoratedb/quorate/bench/figures"
	"github.com/quoratedb/quorate/bench/harness"
	"github.com/quoratedb/quorate/bench/load"
	"github.com/quoratedb/quorate/bench/servers"
	"github.com/quoratedb/quorate/protocol"
)

const (
	bucket    = "bench"
	keys      = 1000
	clients   = 4
	warmUp    = 200 * time.Millisecond // the handshakes are not measured
	ratioMost = 1.05
)

type bench struct {
	harness.Setup
	nodes  int
	rounds int
	rate   float64
	dur    time.Duration
}

// cluster has the options of the load generator for either kind of client.
type cluster struct {
	*servers.Quorate
	plain  load.Opts
	secure load.Opts
}

// Run runs the scenario with the flags in args.
func Run(ctx context.Context, args []string) error {
	b := &bench{}
	fs := b.Flags("tls")
	fs.IntVar(&b.nodes, "nodes", 3, "nodes in each of the two clusters")
	fs.IntVar(&b.rounds, "rounds", 8, "rounds; the table shows medians")
	fs.Float64Var(&b.rate, "rate", 1500, "requests per second to each cluster")
	fs.DurationVar(&b.dur, "dur", 2*time.Second, "measured time of each round")
	if err := harness.Parse(fs, args); err != nil {
		return err
	}
	if min(b.nodes, b.rounds) < 1 || b.rate <= 0 || b.dur <= 0 {
		return errors.New("-nodes, -rounds, -rate and -dur must be above 0")
	}
	return b.Run(ctx, b.measure)
}

func (b *bench) measure(ctx context.Context) error {
	env, err := servers.PeerTLS(ctx, b.Bin, b.Dir, b.nodes)
	if err != nil {
		return err
	}
	var clusters [2]cluster
	for i := range clusters {
		q, err := b.StartCluster(ctx, b.Bin, b.nodes, env...)
		if err != nil {
			return err
		}
		defer q.Stop()
		clusters[i], err = b.prepare(ctx, q)
		if err != nil {
			return err
		}
	}

	table := b.NewTable()
	for _, mode := range []string{"get", "put"} {
		var plainCPU, ratios []float64
		for round := range b.rounds {
			plain, secure, err := b.abreast(ctx, mode, clusters[round%2], clusters[1-round%2])
			if err != nil {
				return err
			}
			plainCPU = append(plainCPU, plain.ServerCPU)
			ratios = append(ratios, secure.ServerCPU/plain.ServerCPU)
		}
		table.Add(harness.Row{
			Name:  "server CPU of a " + strings.ToUpper(mode) + ", TLS / plain",
			Value: figures.Median(ratios),
			Unit:  "x",
			Most:  ratioMost,
			Note: fmt.Sprintf("rounds from %.2f to %.2f; plain: %.0f us; %d nodes, %g requests per second",
				slices.Min(ratios), slices.Max(ratios), figures.Median(plainCPU), b.nodes, b.rate),
		})
	}
	return b.Publish(table.Markdown(), table)
}

// prepare gives a cluster its bucket, its keys and a token.
func (b *bench) prepare(ctx context.Context, q *servers.Quorate) (cluster, error) {
	majority := min(b.nodes, 2)
	settings := protocol.Bucket{Name: bucket, Mode: "eventual", Conflict: "lww", N: min(b.nodes, 3), R: majority, W: majority}
	if err := q.CreateBucket(ctx, settings); err != nil {
		return cluster{}, err
	}
	admin := filepath.Join(b.Dir, servers.PKIDir, "admin")
	create := exec.CommandContext(ctx, b.Bin, "token", "create", "load", "--allow", "read,write:"+bucket,
		"--trust", admin, "--addrs", q.Addrs()[0])
	secret, err := create.Output()
	if err != nil {
		return cluster{}, fmt.Errorf("create a token: %w", err)
	}

	const path = "/v1/kv/" + bucket + "/%s"
	c := cluster{
		Quorate: q,
		plain:   load.Opts{"put": path, "get": path},
		secure:  load.Opts{"put": path, "get": path, "ca": filepath.Join(admin, "ca.crt"), "token": strings.TrimSpace(string(secret))},
	}
	_, err = c.drive(ctx, c.plain, fmt.Sprintf("load:%d:80:uniform", clients), 0)
	return c, err
}

// abreast loads one cluster with plain clients and the other over TLS, at the same time.
func (b *bench) abreast(ctx context.Context, mode string, first, second cluster) (plain, secure load.Result, err error) {
	spec := fmt.Sprintf("%s:%d:80:uniform@%g", mode, clients, b.rate)
	both, ctx := errgroup.WithContext(ctx)
	both.Go(func() (err error) {
		plain, err = first.drive(ctx, first.plain, spec, b.dur)
		return err
	})
	both.Go(func() (err error) {
		secure, err = second.drive(ctx, second.secure, spec, b.dur)
		return err
	})
	err = both.Wait()
	return plain, secure, err
}

// drive runs a phase. A refused request is cheap and would flatter its side, so it is an error.
func (c cluster) drive(ctx context.Context, opts load.Opts, spec string, dur time.Duration) (load.Result, error) {
	d, err := load.Open("http", c.Addrs(), opts)
	if err != nil {
		return load.Result{}, err
	}
	defer d.Close()
	r, err := load.RunSpec(ctx, d, load.NewKeyspace(keys), spec, load.Options{Pids: c.Pids(), Warm: warmUp, Dur: dur})
	if err != nil {
		return r, err
	}
	fmt.Fprintln(os.Stderr, r)
	if failed := r.Errs + r.Shed; failed > 0 {
		return r, fmt.Errorf("%s: %d of %d requests failed: %s", spec, failed, r.Ops, r.FirstErr)
	}
	return r, nil
}
