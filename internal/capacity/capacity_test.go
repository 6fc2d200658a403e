package capacity

import (
	"encoding/json"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
)

// example is the workload of the command's help.
func example() (Workload, Cluster) {
	return Workload{
			Keys:        1e12 / 1020,
			KeyBytes:    20,
			ValueBytes:  1000,
			Rate:        20e3,
			Peak:        2,
			Reads:       0.5,
			Mode:        Eventual,
			Consistency: Quorum,
			Replicas:    3,
		},
		Cluster{
			Nodes:      5,
			Partitions: 256,
			Machine:    Machine{Cores: 8, Memory: 32e9, Disk: 2e12, IOPS: 100e3, DiskBandwidth: 1e9, Network: 1.25e9, RoundTrip: 200e-6},
		}
}

func mustPlan(t *testing.T, w Workload, c Cluster) *Plan {
	t.Helper()
	p, err := New(w, c, Default())
	if err != nil {
		t.Fatalf("cannot plan workload %+v on cluster %+v: %v", w, c, err)
	}
	return p
}

func near(a, b float64) bool { return math.Abs(a-b) <= 1e-6*math.Abs(b) }

func TestPaths(t *testing.T) {
	for _, c := range []struct {
		mode, read string // no read: a write
		nodes      int
		want       path
	}{
		{Eventual, "", 3, path{3, 2, 3, 2}},
		{Eventual, "", 6, path{3.5, 2.5, 3, 2.5}},
		{Eventual, "", 2, path{2, 1, 2, 2}},
		{Eventual, One, 3, path{1, 0, 1, 1}},
		{Eventual, One, 6, path{1.5, 0.5, 1, 1.5}},
		{Eventual, Quorum, 3, path{2, 0, 2, 2}},
		{Eventual, Quorum, 6, path{2.5, 1, 2, 2}},
		{Eventual, All, 6, path{3.5, 1.5, 3, 2}},
		{Strong, "", 4, path{3.75, 2.75, 3, 2.75}},
		{Strong, Leader, 4, path{3.75, 0.75, 1, 2.75}},
		{Strong, Lease, 4, path{1.75, 0.75, 1, 1.75}},
		{Strong, Stale, 4, path{1.25, 0.25, 1, 1.25}},
	} {
		w, of := Workload{Mode: c.mode, Consistency: c.read, Replicas: 3}, readPath
		if c.read == "" {
			of = writePath
		}
		if got := of(w, c.nodes); got != c.want {
			t.Errorf("case %+v: got path %+v, want %+v", c, got, c.want)
		}
	}
}

func TestEachResourceCanLimit(t *testing.T) {
	for want, change := range map[Resource]func(*Machine){
		DiskSpace:     func(m *Machine) { m.Disk = 1e12 },
		Processor:     func(m *Machine) { m.Cores = 1 },
		Memory:        func(m *Machine) { m.Memory = 100e6 },
		DiskIOPS:      func(m *Machine) { m.IOPS = 3000 },
		DiskBandwidth: func(m *Machine) { m.DiskBandwidth = 125e6 },
		Network:       func(m *Machine) { m.Network = 31.25e6 },
	} {
		w, c := example()
		c.Machine.Disk = 4e12
		if !mustPlan(t, w, c).Fits {
			t.Fatal("the unchanged machine is too small")
		}
		change(&c.Machine)
		if p := mustPlan(t, w, c); p.Fits || p.Degraded.Limit.Resource != want || p.SmallestLimit != want ||
			(p.Smallest == 0) != (want == Memory) {
			t.Errorf("%s: fits %v, limit %+v, smallest %d by %s", want, p.Fits, p.Degraded.Limit, p.Smallest, p.SmallestLimit)
		}
	}
}

func TestLosses(t *testing.T) {
	for _, x := range []struct {
		n, nodes, zones int
		left            int
		keys            float64 // share on a remaining node
		received        float64 // share that it receives
		warning         string
	}{
		{3, 5, 0, 4, 0.75, 0.15, ""},
		{3, 3, 0, 2, 1, 0, "Too few nodes are left"},
		{3, 6, 3, 4, 0.75, 0.25, "only after you remove"},
		{3, 8, 2, 4, 0.75, 0.375, "2 of 3 replicas"},
		{2, 5, 0, 4, 0.5, 0.1, "1 of 2 replicas"},
		{1, 2, 0, 1, 1, 0.5, "loses data"},
	} {
		w, c := example()
		w.Replicas = x.n
		c.Nodes = x.nodes
		c.Zones = x.zones
		p, received := mustPlan(t, w, c), 0.0
		if p.Rebuild != nil {
			received = p.Rebuild.Bytes / (w.Keys * (1020 + RecordBytes))
		}
		if d := p.Degraded; d.Nodes != x.left || d.Rate != 2*w.Rate || !near(d.Keys/w.Keys, x.keys) || !near(received, x.received) ||
			!strings.Contains(strings.Join(p.Warnings, " "), x.warning) {
			t.Errorf("%+v: %d left with %v, %v received, %q", x, d.Nodes, d.Keys/w.Keys, received, p.Warnings)
		}
	}
}

func TestARebuildCostsEvenWithoutClients(t *testing.T) {
	w, c := example()
	w.Rate = 0
	p := mustPlan(t, w, c)
	if d := p.Degraded; d.Cores <= p.Peak.Cores || d.PeerBytes == 0 || d.LogWrites == 0 || d.DiskReads == 0 {
		t.Errorf("got degraded load %+v, want more than the peak's %v cores, and peer bytes, log writes and disk reads", d, p.Peak.Cores)
	}
}

func random(r *rand.Rand) (Workload, Cluster) {
	between := func(lo, hi float64) float64 { return lo * math.Pow(hi/lo, r.Float64()) }
	w, c := example()
	w.ValueBytes = between(1, 1e5)
	w.Rate = between(1, 1e6)
	w.Reads = float64(r.IntN(11)) / 10
	w.Deletes = r.Float64() / 2
	w.Replicas = 1 + r.IntN(5)
	w.Keys, w.Consistency = between(1e6, 1e13)/(w.KeyBytes+w.ValueBytes), []string{One, Quorum, All}[r.IntN(3)]
	if r.IntN(2) == 0 {
		w.Mode, w.Consistency = Strong, []string{Leader, Lease, Stale}[r.IntN(3)]
	}
	w.Growth, w.Days = w.Written()*float64(r.IntN(3))/2, float64(r.IntN(30))
	c.Zones = r.IntN(4)
	c.Partitions = 16 << r.IntN(5)
	c.Machine.Cores = between(1, 32)
	c.Nodes = (w.Replicas + r.IntN(10)) * max(1, c.Zones)
	return w, c
}

func TestTheSmallestClusterIsTheSmallest(t *testing.T) {
	r, limited := rand.New(rand.NewPCG(1, 2)), 0
	for range 200 {
		w, c := random(r)
		c.Nodes = 0
		p := mustPlan(t, w, c)
		if p.Fits != (p.Smallest > 0) || p.Fits && p.Cluster.Nodes != p.Smallest {
			t.Fatalf("a plan must fit exactly when a smallest cluster exists, and must then use that size; got %+v", p)
		}
		if p.Fits && !(p.Average.Limit.Fits() && p.Peak.Limit.Fits() && (p.Degraded == nil || p.Degraded.Limit.Fits())) {
			t.Fatalf("fits, but not in every situation: %+v", p)
		}
		for c.Nodes = max(1, p.Smallest-12); c.Nodes < p.Smallest; c.Nodes++ {
			if fewer, err := New(w, c, Default()); err == nil {
				limited++
				if fewer.Fits {
					t.Fatalf("%d nodes fit, but the smallest is %d: %+v", c.Nodes, p.Smallest, p)
				}
			}
		}
	}
	if limited < 100 {
		t.Fatalf("only %d smaller clusters were tried", limited)
	}
}

// More work never needs less of anything. Fsyncs are the exception, because a busier node batches more.
func TestMoreWorkNeedsNoLess(t *testing.T) {
	needs := func(u Usage) [5]float64 {
		return [5]float64{u.Disk.Total, u.Cores, u.DiskReads, u.PeerBytes, u.ClientBytes}
	}
	r := rand.New(rand.NewPCG(3, 4))
	for range 200 {
		w, c := random(r)
		base := mustPlan(t, w, c)
		if _, err := json.Marshal(base); err != nil { // rejects NaN and infinities
			t.Fatal(err)
		}
		if u := base.Peak; u.CoresUsed < u.Cores || u.CoresUsed > max(u.Cores, c.Machine.Cores) {
			t.Fatalf("uses %v cores, needs %v, has %v", u.CoresUsed, u.Cores, c.Machine.Cores)
		}
		for name, more := range map[string]func(*Workload){
			"keys": func(w *Workload) { w.Keys *= 1.5 }, "rate": func(w *Workload) { w.Rate *= 1.5 },
			"peak": func(w *Workload) { w.Peak++ }, "days": func(w *Workload) { w.Days += 100 },
		} {
			larger := w
			more(&larger)
			before, after := needs(base.Peak), needs(mustPlan(t, larger, c).Peak)
			for i := range before {
				if after[i] < before[i] {
					t.Fatalf("more %s: %v, then %v: %+v", name, before, after, w)
				}
			}
		}
	}
}

func TestGrowth(t *testing.T) {
	w, c := example()
	w.Growth, c.Nodes = 5e9, 8
	p := mustPlan(t, w, c)
	if !p.Fits || p.FitsDays == nil || p.FullDays == nil || *p.FullDays <= *p.FitsDays {
		t.Fatalf("got %+v, want a plan that fits now, with FitsDays and a later FullDays", p)
	}
	for days, want := range map[int]bool{*p.FitsDays - 1: true, *p.FitsDays: false} {
		w.Days = float64(days)
		if mustPlan(t, w, c).Fits != want {
			t.Errorf("after %d days, fits is not %v", days, want)
		}
	}
	w.Growth = 1
	if mustPlan(t, w, c).FullDays != nil {
		t.Error("a byte a day fills the disk")
	}
}

// Runs that the model itself predicts must give back the costs that it used.
func TestFitInvertsTheModel(t *testing.T) {
	want := Default()
	const nodes, cores = 4, 2.0
	run := func(w Workload, reads, value, load float64) Run {
		w.KeyBytes = 14
		w.ValueBytes = value
		w.Reads = reads
		w.Replicas = 3
		m := model{w, Cluster{Partitions: 256, Machine: Machine{cores, 1e12, 1e12, 1e12, 1e15, 1e15, 0}}, want}
		rate := (load*cores - want.Idle) / (m.usage(situation{nodes: nodes, rate: 1}).Cores - want.Idle)
		u := m.usage(situation{nodes: nodes, rate: rate})
		r := Run{ValueBytes: value, Seconds: 1, Ops: rate, CPU: nodes * u.CoresUsed, PeerBytes: nodes * u.PeerBytes,
			LogBytes: nodes * (u.LogWrites - u.Syncs*pageBytes), Syncs: nodes * u.Syncs, SyncTime: nodes * u.Syncs * want.Sync}
		if l := map[float64]*Latency{0: u.Write, 1: u.Read}[reads]; l != nil {
			r.Latency = *l
		}
		return r
	}
	mode := func(w Workload) ModeRuns {
		op := func(reads float64, alone OpCosts) OpRuns {
			return OpRuns{
				Light:     run(w, reads, 100, 0.05),
				One:       Run{Latency: Latency{alone.P50, alone.P99}},
				Eight:     run(w, reads, 100, 0.4),
				Saturated: run(w, reads, 100, 1),
				Large:     run(w, reads, 16e3, 1),
			}
		}
		return ModeRuns{Read: op(1, want.of(w.Mode).Read), Write: op(0, want.of(w.Mode).Write)}
	}
	got := Fit(Runs{Nodes: nodes, Replicas: 3, KeyBytes: 14, Idle: Run{Seconds: 2, CPU: 2 * nodes * want.Idle},
		Eventual: mode(Workload{Mode: Eventual, Consistency: Quorum}), Strong: mode(Workload{Mode: Strong, Consistency: Leader})})
	flat := func(c Costs) []float64 {
		out := []float64{c.Idle, c.Sync}
		for _, m := range []ModeCosts{c.Eventual, c.Strong} {
			out = append(out, m.LogBytes, m.Commit)
			for _, o := range []OpCosts{m.Read, m.Write} {
				out = append(out, o.Batched, o.Alone, o.PerByte, o.WireBytes, o.P50, o.P99, o.WaitP50, o.WaitP99)
			}
		}
		return out
	}
	for i, v := range flat(want) {
		if !near(flat(got)[i], v) {
			t.Fatalf("value %d:\ngot  %+v\nwant %+v", i, got, want)
		}
	}
}

// However noisy the runs are, the costs must be usable.
func TestFitSurvivesNoise(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 6))
	run := func(value float64) Run {
		p50 := r.Float64()
		return Run{value, 0.1 + r.Float64(), float64(1 + r.IntN(5000)), float64(r.IntN(20)) / 100, r.Float64() * 1e6,
			r.Float64() * 1e6, float64(r.IntN(50)), r.Float64(), Latency{p50, 2 * p50}}
	}
	op := func() OpRuns { return OpRuns{run(100), run(100), run(100), run(100), run(16e3)} }
	for range 2000 {
		c := Fit(Runs{5, 3, 14, run(0), ModeRuns{op(), op()}, ModeRuns{op(), op()}})
		if err := c.Check(); err != nil {
			t.Fatalf("costs fitted to noisy runs fail their check: %v; costs: %+v", err, c)
		}
	}
}

// The counts are those of docs/BENCHMARKS.md.
func TestRowsMatchARealStore(t *testing.T) {
	for value, counted := range map[float64]float64{100: 203, 1000: 136} {
		if row := (Workload{Mode: Eventual, KeyBytes: 20, ValueBytes: value}).treeRow(); math.Abs(row-counted) > counted/20 {
			t.Errorf("values of %v bytes: %v bytes a key in the tree, counted %v", value, row, counted)
		}
	}
}
