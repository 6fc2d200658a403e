package converge

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/quoratedb/quorate/bench/figures"
	"github.com/quoratedb/quorate/bench/harness"
	"github.com/quoratedb/quorate/bench/load"
	"github.com/quoratedb/quorate/bench/servers"
)

// off is the environment that disables hash trees and replica comparison.
var off = []string{"QUORATE_TESTING=1", "QUORATE_TESTING_REPAIR_OFF=true"}

// idleWarm is the warm-up before each run, during which the other cluster finishes compacting.
const idleWarm = time.Second

// side is one of the two clusters under comparison.
type side struct {
	q         *servers.Quorate
	ks        *load.Keyspace
	rate, cpu []float64 // per round: operations per second, and server CPU in us per operation
}

// idle compares two clusters that differ only in whether anti-entropy is on. Machine noise changes over
// minutes, so it alternates between them in many short rounds and compares only adjacent runs. Both
// clusters keep running, so neither is measured just after startup. Server CPU time is the more reliable
// figure, because throughput also depends on the client and on other processes.
func idle(ctx context.Context, b *bench) error {
	var sides [2]side // on, off
	for i, env := range [][]string{nil, off} {
		q, err := b.start(ctx, 3, false)
		if err != nil {
			return err
		}
		defer func() { q.Stop() }()
		sides[i].q = q
		sides[i].ks, err = b.fill(ctx, q, b.o.keys/10)
		if err != nil {
			return err
		}
		q.Stop() // only now, because a cluster without anti-entropy would not converge
		q.Env(env...)
		if err := startAll(ctx, q); err != nil {
			return err
		}
	}
	for round := range b.o.rounds {
		for turn := range 2 {
			s := &sides[(round+turn)%2]
			r, err := b.drive(ctx, s.q, s.ks, fmt.Sprintf("mix:64:%d:zipf", b.o.value), idleWarm, b.o.idleDur)
			if err != nil {
				return err
			}
			s.rate, s.cpu = append(s.rate, r.Good), append(s.cpu, r.ServerCPU)
		}
	}
	how := fmt.Sprintf("three nodes, frames, 50:50 mix, 64 clients, %d keys; median of %d rounds of %v on and %v off, in turn",
		b.o.keys/10, b.o.rounds, b.o.idleDur, b.o.idleDur)
	lost, low, high := difference(sides[1].rate, sides[0].rate)
	b.rep.Add(harness.Row{
		Name:  "throughput lost to anti-entropy when nothing differs",
		Value: -lost,
		Unit:  "%",
		Most:  idleMax,
		Note:  fmt.Sprintf("%s; 95 %% confidence interval: %.1f to %.1f %%", how, -high, -low),
	})
	more, low, high := difference(sides[1].cpu, sides[0].cpu)
	b.rep.Add(harness.Row{
		Name:  "server CPU per operation added by anti-entropy when nothing differs",
		Value: more,
		Unit:  "%",
		Most:  idleMax,
		Note: fmt.Sprintf("the same rounds; 95 %% confidence interval: %.1f to %.1f %%; %.1f us with, %.1f us without",
			low, high, figures.Median(sides[0].cpu), figures.Median(sides[1].cpu)),
	})
	return nil
}

func startAll(ctx context.Context, q *servers.Quorate) error {
	for i := range q.Addrs() {
		if err := q.Start(i); err != nil {
			return err
		}
	}
	for i := range q.Addrs() {
		if err := q.AwaitReady(ctx, i); err != nil {
			return err
		}
	}
	return nil
}

// idleMax is the allowed overhead of anti-entropy, in percent.
const idleMax = 3

// difference returns the median percentage by which with exceeds base, pair by pair, and its 95 %
// confidence interval. The interval comes from the sign test, so it assumes nothing about the noise.
func difference(base, with []float64) (mid, low, high float64) {
	d := make([]float64, len(base))
	for i := range d {
		d[i] = 100 * (with[i]/base[i] - 1)
	}
	slices.Sort(d)
	n := float64(len(d))
	rank := max(0, int(math.Floor((n-1.96*math.Sqrt(n))/2)))
	return figures.Median(d), d[rank], d[len(d)-1-rank]
}
