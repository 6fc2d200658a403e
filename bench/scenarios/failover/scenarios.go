package failover

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/quoratedb/quorate/bench/figures"
	"github.com/quoratedb/quorate/bench/harness"
	"github.com/quoratedb/quorate/bench/load"
	"github.com/quoratedb/quorate/bench/servers"
	"github.com/quoratedb/quorate/internal/workload"
)

const (
	// outageTarget is the allowed p99 outage in seconds: two to detect the failure and two to recover.
	outageTarget = 4.0
	// outageMax limits the wait for a partition to recover.
	outageMax = 60 * time.Second
	// baselineFor is the length of the undisturbed period before each kill.
	baselineFor = 3 * time.Second
	// slowdownMax is the factor by which the p99 of unaffected partitions may grow during a failover.
	slowdownMax = 3.0
)

// kill repeatedly kills the node with the most primaries under load, waits until every partition serves
// again, and restarts the node.
func kill(ctx context.Context, b *bench) error {
	q, err := b.start(ctx, b.o.nodes)
	if err != nil {
		return err
	}
	defer q.Stop()
	r, err := settled(ctx, q, 0)
	if err != nil {
		return err
	}
	f := load.StartProbes(ctx, q.Addrs(), bucket, len(r.primaries), b.o.rate)
	defer f.Close()
	var hit, baseline, others []time.Duration
	failed, reasons := 0, map[string]int{}
	victim := -1
	for n := 1; n <= b.o.kills; n++ {
		r, err = settled(ctx, q, 0)
		if err != nil {
			return err
		}
		quiet := time.Now()
		if err := workload.Sleep(ctx, baselineFor); err != nil {
			return err
		}
		victim = r.busiest(b.o.nodes, victim)
		name := fmt.Sprintf("n%d", victim+1)
		f.Avoid(victim)
		// let requests to the victim finish, so that they do not count as failures
		if err := workload.Sleep(ctx, load.ProbeTimeout); err != nil {
			return err
		}
		before := f.Since(quiet)
		at := time.Now()
		q.Kill(victim)
		mine, err := served(ctx, q, f, r, victim, at)
		if err != nil {
			return err
		}
		for p, took := range mine {
			b.rep.Outages = append(b.rep.Outages, outage{n, name, p, took.Seconds()})
			hit = append(hit, took)
		}
		for p, list := range f.Since(at) {
			if r.primaries[p] == victim {
				continue
			}
			for _, s := range list {
				if !s.OK {
					failed++
					reasons[s.Why]++
				}
				others = append(others, s.Ended.Sub(s.Began))
			}
		}
		for p, list := range before {
			for _, s := range list {
				if r.primaries[p] != victim {
					baseline = append(baseline, s.Ended.Sub(s.Began))
				}
			}
		}
		fmt.Fprintf(os.Stderr, "kill %d, %s: %d partitions, serving again after %.2f s at most\n",
			n, name, len(mine), longest(mine).Seconds())
		if err := q.Restart(ctx, victim); err != nil {
			return err
		}
		f.Avoid(-1)
	}
	b.reportKills(hit, baseline, others, failed, reasons)
	return nil
}

func (b *bench) reportKills(hit, baseline, others []time.Duration, failed int, reasons map[string]int) {
	how := fmt.Sprintf("%d nodes, a probe for each partition, %g writes per second in all, %d kills, %d partitions hit",
		b.o.nodes, b.o.rate, b.o.kills, len(hit))
	b.rep.Add(harness.Row{
		Name:  "time from killing a primary until its partition serves again, p50",
		Value: quantile(hit, 0.5),
		Unit:  "s",
		Note:  how,
	})
	b.rep.Add(harness.Row{Name: "the same, p99", Value: quantile(hit, 0.99), Unit: "s", Most: outageTarget})
	b.rep.Add(harness.Row{Name: "the same, longest", Value: quantile(hit, 1), Unit: "s"})
	b.rep.Add(harness.Row{
		Name:  "failed writes in the other partitions during failover",
		Value: float64(failed),
		Unit:  fmt.Sprintf("of %d", len(others)),
		Note:  listed(reasons),
	})
	b.rep.Add(harness.Row{
		Name:  "write p99 in the other partitions during failover, relative to before",
		Value: quantile(others, 0.99) / max(quantile(baseline, 0.99), 1e-9),
		Unit:  "x",
		Most:  slowdownMax,
		Note: fmt.Sprintf("%.1f ms, before %.1f ms; longest %.0f ms, before %.0f ms",
			1000*quantile(others, 0.99), 1000*quantile(baseline, 0.99), 1000*quantile(others, 1), 1000*quantile(baseline, 1)),
	})
}

// listed formats the reasons and their counts, most frequent first.
func listed(reasons map[string]int) string {
	words := slices.Sorted(maps.Keys(reasons))
	slices.SortStableFunc(words, func(a, b string) int { return reasons[b] - reasons[a] })
	for i, w := range words {
		words[i] = fmt.Sprintf("%d %s", reasons[w], w)
	}
	return strings.Join(words, ", ")
}

func longest(of map[int]time.Duration) (most time.Duration) {
	for _, d := range of {
		most = max(most, d)
	}
	return most
}

// served waits until every partition led by the victim has acknowledged a write that began after the kill.
// It returns how long each partition took.
func served(ctx context.Context, q *servers.Quorate, f *load.Probes, r ring, victim int, at time.Time) (map[int]time.Duration, error) {
	out := map[int]time.Duration{}
	want := 0
	for _, p := range r.primaries {
		if p == victim {
			want++
		}
	}
	for {
		for p, list := range f.Since(at) {
			if _, has := out[p]; has || r.primaries[p] != victim {
				continue
			}
			for _, s := range list {
				if s.OK && s.Began.After(at) {
					out[p] = s.Ended.Sub(at)
					break
				}
			}
		}
		if len(out) == want {
			return out, nil
		}
		if time.Since(at) > outageMax {
			_, state, _ := q.Get(ctx, (victim+1)%len(q.Addrs()), "/v1/cluster")
			return out, fmt.Errorf("%d of %d partitions do not serve %v after the kill of n%d; the cluster says %s",
				want-len(out), want, outageMax, victim+1, state)
		}
		if err := workload.Sleep(ctx, poll); err != nil {
			return out, err
		}
	}
}

// Parameters of the raft scenario.
const (
	raftKeys  = 10_000
	raftWarm  = time.Second     // before each run
	raftBatch = 5 * time.Second // one run
	raftUsual = 3               // rounds before the pause, and again after it
	fullRate  = 0.9             // the ratio that counts as full speed, allowing for noise
)

var raftPhases = []string{"put:64:80:uniform", "get:64:80:uniform"}

// raft compares throughput with Raft running and paused.
func raft(ctx context.Context, b *bench) error {
	switches := filepath.Join(b.o.Dir, "switches")
	q, err := b.start(ctx, 3, "QUORATE_TESTING=1", "QUORATE_TESTING_SWITCHES="+switches)
	if err != nil {
		return err
	}
	defer q.Stop()
	path := "/v1/kv/" + bucket + "/%s"
	d, err := load.Open("http", q.Addrs(), load.Opts{"put": path, "get": path})
	if err != nil {
		return err
	}
	defer d.Close()
	ks := load.NewKeyspace(raftKeys)
	drive := func(phase string, dur time.Duration) (load.Result, error) {
		r, err := load.RunSpec(ctx, d, ks, phase, load.Options{System: "quorate", Pids: q.Pids(), Warm: raftWarm, Dur: dur})
		if err == nil {
			fmt.Fprintln(os.Stderr, r)
		}
		return r, err
	}
	if _, err := drive("load:64:80:uniform", 0); err != nil {
		return err
	}
	rounds := max(1, int(b.o.paused/(time.Duration(len(raftPhases))*(raftBatch+raftWarm))))
	usual, meanwhile := make([]rates, len(raftPhases)), make([]rates, len(raftPhases))
	for _, stage := range []struct {
		paused bool
		rounds int
		into   []rates
	}{{false, raftUsual, usual}, {true, rounds, meanwhile}, {false, raftUsual, usual}} { // before, during, after
		if err := os.WriteFile(switches, fmt.Appendf(nil, `{"raft-paused":%t}`, stage.paused), 0o600); err != nil {
			return err
		}
		for range stage.rounds {
			for i, phase := range raftPhases {
				r, err := drive(phase, raftBatch)
				if err != nil {
					return err
				}
				stage.into[i].good = append(stage.into[i].good, r.Good)
				stage.into[i].errs += r.Errs
			}
		}
	}
	for i, what := range []string{"writes", "leader reads"} {
		m, u := &meanwhile[i], &usual[i]
		b.rep.Add(harness.Row{
			Name:  "rate of strong " + what + " with Raft paused on all nodes, relative to before and after",
			Value: m.median() / max(u.median(), 1),
			Unit:  "x",
			Least: fullRate,
			Note: fmt.Sprintf("three nodes, HTTP, 64 clients; runs of %v, medians: "+
				"%.0f per second of %d runs, the slowest %.0f; before and afterwards %.0f of %d; %d failed",
				raftBatch, m.median(), len(m.good), slices.Min(m.good), u.median(), len(u.good), m.errs),
		})
	}
	return nil
}

// rates holds the results of all runs of one phase.
type rates struct {
	good []float64
	errs uint64
}

func (r *rates) median() float64 { return figures.Median(r.good) }
