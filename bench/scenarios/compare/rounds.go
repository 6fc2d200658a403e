package compare

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quoratedb/quorate/bench/load"
)

const (
	loadWorkers = 128
	loadTries   = 3 // attempts to load all keys, since a busy server may shed some writes

	// Each run waits until all servers are idle. Otherwise one system's compactions and snapshots would
	// slow down the next system.
	settleMax   = 15 * time.Second
	settleQuick = time.Second // in a quick run
)

// rounds loads the keys and then runs every phase on every system, once per round. It reverses the order
// in every other round, so that no system always runs after the same one.
func rounds(ctx context.Context, o options, tb *testbed) ([]load.Result, []profiled, error) {
	ks := load.NewKeyspace(o.keys)
	if err := loadKeys(ctx, tb, ks, valueSizes(o.phases)); err != nil {
		return nil, nil, err
	}
	var runs []load.Result
	order := slices.Clone(tb.targets)
	for round := 1; round <= o.rounds; round++ {
		for _, p := range o.phases {
			if o.abreast {
				all, err := abreast(ctx, o, tb, ks, p, round)
				if err != nil {
					return runs, nil, err
				}
				runs = append(runs, all...)
				continue
			}
			for _, c := range order {
				r, err := runPhase(ctx, o, tb, c, ks, p, round, nil)
				if err != nil {
					return runs, nil, err
				}
				runs = append(runs, r)
			}
		}
		slices.Reverse(order)
	}
	where, err := profilePass(ctx, o, tb, ks, o.phases)
	return runs, where, err
}

// loadKeys writes every key once for each value size, to each target that has its own data.
func loadKeys(ctx context.Context, tb *testbed, ks *load.Keyspace, values []int) error {
	for _, value := range values {
		for _, c := range tb.targets {
			if c.shares {
				continue
			}
			spec := fmt.Sprintf("load:%d:%d:uniform", loadWorkers, value)
			for try := 1; ; try++ {
				r, err := load.RunSpec(ctx, c.driver, ks, spec, load.Options{System: c.name, Pids: c.cluster.Pids()})
				if err != nil {
					return fmt.Errorf("load %s: %w", c.name, err)
				}
				fmt.Fprintln(os.Stderr, r)
				if r.Errs+r.Shed == 0 {
					break
				}
				if r.Errs > 0 || try == loadTries {
					return fmt.Errorf("load %s: %d of %d writes failed, %d were shed; first error: %s",
						c.name, r.Errs, r.Ops, r.Shed, r.FirstErr)
				}
			}
		}
	}
	return nil
}

// valueSizes returns one value size for each set of keys that the phases use.
func valueSizes(phases []load.Phase) []int {
	var out []int
	ks := load.NewKeyspace(1)
	seen := map[string]bool{}
	for _, p := range phases {
		if k := string(ks.Key(0, p.Value)); !seen[k] {
			seen[k] = true
			out = append(out, p.Value)
		}
	}
	return out
}

// runPhase waits until the servers are idle and then runs a phase on one target.
func runPhase(
	ctx context.Context,
	o options,
	tb *testbed,
	c target,
	ks *load.Keyspace,
	p load.Phase,
	round int,
	l *load.Ledger,
) (load.Result, error) {
	if err := load.Settle(ctx, tb.pids(), o.settle); err != nil {
		return load.Result{}, err
	}
	r, err := load.Run(ctx, c.driver, ks, p, load.Options{
		System: c.name,
		Round:  round,
		Warm:   o.warm,
		Dur:    o.dur,
		Pids:   c.cluster.Pids(),
		Quiet:  o.quiet,
		Ledger: l,
		Note:   func(s string) { fmt.Fprintln(os.Stderr, " ", s) },
	})
	if err != nil {
		return r, fmt.Errorf("%s %s: %w", c.name, p, err)
	}
	fmt.Fprintln(os.Stderr, r)
	return r, nil
}

// abreast waits until the servers are idle and then runs a phase on all targets simultaneously, each with
// its own clients.
func abreast(ctx context.Context, o options, tb *testbed, ks *load.Keyspace, p load.Phase, round int) ([]load.Result, error) {
	if err := load.Settle(ctx, tb.pids(), o.settle); err != nil {
		return nil, err
	}
	out := make([]load.Result, len(tb.targets))
	group, inner := errgroup.WithContext(ctx)
	for i, c := range tb.targets {
		group.Go(func() (err error) {
			out[i], err = load.Run(inner, c.driver, ks, p, load.Options{
				System: c.name,
				Round:  round,
				Warm:   o.warm,
				Dur:    o.dur,
				Pids:   c.cluster.Pids(),
			})
			if err != nil {
				return fmt.Errorf("%s %s: %w", c.name, p, err)
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	for _, r := range out {
		fmt.Fprintln(os.Stderr, r)
	}
	return out, nil
}
