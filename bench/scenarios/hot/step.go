package hot

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/quoratedb/quorate/bench/figures"
	"github.com/quoratedb/quorate/bench/load"
)

// job is one load on one system.
type job struct {
	system, phase string
	keys          *load.Keyspace
	as            string // the phase under which the figures know its result; "": they do not
}

// step runs a phase on its systems. Those of different clusters run at the same time.
func (tb *testbed) step(ctx context.Context, s figures.Step, round int, runs figures.Runs) error {
	beside := s.Phase == figures.BesideHot || s.Phase == figures.BesideUniform
	if beside && tb.rate == 0 {
		if err := tb.findRate(ctx); err != nil {
			return err
		}
	}
	for _, group := range abreast(s.Systems) {
		var jobs []job
		for _, name := range group {
			switch _, started := tb.systems[name]; {
			case beside:
				jobs = append(jobs, tb.besideJobs(name, s.Phase)...)
			case started:
				jobs = append(jobs, job{name, s.Phase, tb.keys, s.Phase})
			}
		}
		results, err := tb.run(ctx, jobs, round)
		if err != nil {
			return err
		}
		for i, j := range jobs {
			if j.as != "" {
				runs[figures.Need{System: j.system, Phase: j.as}] = results[i]
			}
		}
	}
	return nil
}

// abreast pairs each system with its counterpart without relief, or with etcd.
func abreast(systems []string) (groups [][]string) {
	for _, name := range systems {
		i := slices.IndexFunc(groups, func(g []string) bool {
			return name == figures.Etcd || g[0] == strings.TrimSuffix(name, figures.Off)
		})
		if i < 0 {
			i, groups = len(groups), append(groups, nil)
		}
		groups[i] = append(groups[i], name)
	}
	return groups
}

// findRate sets the open loops to a part of what a uniform mix of reads and writes reaches without relief. It
// loads both clusters, so that they have the same history.
func (tb *testbed) findRate(ctx context.Context) error {
	const mix = "mix:256:80:uniform"
	r, err := tb.run(ctx, []job{{figures.HTTP + figures.Off, mix, tb.keys, ""}, {figures.HTTP, mix, tb.keys, ""}}, 0)
	if err == nil {
		tb.rate = r[0].Good * tb.load
	}
	return err
}

// besideJobs splits 256 clients and the rate four to one. The smaller part is measured and never uses the
// hot key. The parts have their own clients, so that no request waits in the client for one of the other part.
func (tb *testbed) besideJobs(system, phase string) []job {
	dist := "uniform"
	if phase == figures.BesideHot {
		dist = "one"
	}
	return []job{
		{system, fmt.Sprintf("mix:205:80:%s@%.0f", dist, 0.8*tb.rate), tb.keys, ""},
		{system, fmt.Sprintf("mix:51:80:uniform@%.0f", 0.2*tb.rate), load.KeyRange(1, keyCount-1, 1), phase},
	}
}

// run runs jobs at the same time.
func (tb *testbed) run(ctx context.Context, jobs []job, round int) ([]load.Result, error) {
	if err := load.Settle(ctx, tb.pids, settleMax); err != nil {
		return nil, err
	}
	results := make([]load.Result, len(jobs))
	group, ctx := errgroup.WithContext(ctx)
	for i, j := range jobs {
		group.Go(func() (err error) {
			s := tb.systems[j.system]
			results[i], err = load.RunSpec(ctx, s.driver, j.keys, j.phase, load.Options{
				System: j.system,
				Round:  round,
				Warm:   tb.warm,
				Dur:    tb.dur,
				Pids:   s.pids,
				Beside: tb.pids,
			})
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	for _, r := range results {
		fmt.Fprintln(os.Stderr, r)
		if r.Missing+r.Wrong > 0 {
			return nil, fmt.Errorf("%s: %d reads found nothing and %d a wrong value", r.System, r.Missing, r.Wrong)
		}
	}
	return results, nil
}
