package capacity

import "math"

// cpuTick is the resolution of processor time, and the least that a run is taken to have used.
const cpuTick = 0.01

// Run is what a whole cluster did under one load of reads only or writes only.
type Run struct {
	ValueBytes float64
	Seconds    float64
	Ops        float64
	CPU        float64 // seconds
	PeerBytes  float64
	LogBytes   float64
	Syncs      float64
	SyncTime   float64
	Latency    Latency
}

// OpRuns holds the runs of reads or of writes.
type OpRuns struct {
	Light     Run // small values, at a small part of the saturating rate
	One       Run // small values, from one client that waits for each answer
	Eight     Run // the same from eight
	Saturated Run // small values
	Large     Run // large values, saturated
}

// ModeRuns holds the runs of one bucket mode. Reads use the mode's default consistency.
type ModeRuns struct{ Read, Write OpRuns }

// Runs holds the measurements of one calibration. Every run but Idle must have completed an operation.
type Runs struct {
	Nodes, Replicas  int
	KeyBytes         float64
	Idle             Run
	Eventual, Strong ModeRuns
}

// Fit returns the costs with which the model reproduces the runs.
func Fit(r Runs) Costs {
	light := r.Eventual.Write.Light
	c := Costs{Idle: r.Idle.CPU / r.Idle.Seconds / float64(r.Nodes), Sync: light.SyncTime / max(1, light.Syncs)}
	c.Eventual = c.fitMode(r.Eventual, r.Nodes, Workload{Mode: Eventual, Consistency: Quorum, Replicas: r.Replicas, KeyBytes: r.KeyBytes})
	c.Strong = c.fitMode(r.Strong, r.Nodes, Workload{Mode: Strong, Consistency: Leader, Replicas: r.Replicas, KeyBytes: r.KeyBytes})
	return c
}

func (c Costs) fitMode(r ModeRuns, nodes int, w Workload) ModeCosts {
	full := r.Write.Saturated
	return ModeCosts{
		Read:     c.fitOp(r.Read, nodes, w, readPath),
		Write:    c.fitOp(r.Write, nodes, w, writePath),
		LogBytes: max(0, full.LogBytes/full.Ops/float64(w.Replicas)-w.logCopies()*(w.KeyBytes+full.ValueBytes)),
		Commit:   max(c.Sync, full.Seconds*float64(nodes)/max(1, full.Syncs)),
	}
}

func (c Costs) fitOp(r OpRuns, nodes int, small Workload, pathOf func(Workload, int) path) OpCosts {
	large := small
	small.ValueBytes, large.ValueBytes = r.Saturated.ValueBytes, r.Large.ValueBytes
	p, idle := pathOf(small, nodes), c.Idle*float64(nodes)
	perOp := func(r Run) float64 { return max(r.CPU-idle*r.Seconds, cpuTick) / r.Ops }
	batched := perOp(r.Saturated)

	var o OpCosts
	smallBytes, largeBytes := small.ValueBytes*p.handled(), large.ValueBytes*pathOf(large, nodes).handled()
	o.PerByte = min(max(0, perOp(r.Large)-batched)/(largeBytes-smallBytes), batched/smallBytes/2)
	o.Batched = (batched - o.PerByte*smallBytes) / p.visits
	o.WireBytes = max(0, (r.Saturated.PeerBytes/r.Saturated.Ops-p.copies*small.encoded())/(p.visits-1)-small.KeyBytes)

	// The nodes had the cores that they used when saturated. Even the light run was batched a little.
	cores := idle + batched*r.Saturated.Ops/r.Saturated.Seconds
	needed := func(r Run) float64 { return idle + batched*r.Ops/r.Seconds }
	rate := r.Light.Ops / r.Light.Seconds
	o.Alone = o.Batched + wanted(rate*(perOp(r.Light)-batched), cores-needed(r.Light))/rate/p.visits

	busy := min(max(needed(r.Eight)/cores, 0.1), 0.9) // near either end, noise would decide
	o.P50 = r.One.Latency.P50
	o.P99 = r.One.Latency.P99
	o.WaitP50 = max(0, (r.Eight.Latency.P50-o.P50)/queued(busy))
	o.WaitP99 = max(o.WaitP50, (r.Eight.Latency.P99-o.P99)/queued(busy))
	return o
}

// wanted is the inverse of spent. Close to spare, spent says little about it, so the result is capped.
func wanted(spent, spare float64) float64 {
	if spent <= 0 || spare <= 0 {
		return 0
	}
	return math.Pow(math.Pow(min(spent, 0.9*spare), -knee)-math.Pow(spare, -knee), -1/knee)
}
