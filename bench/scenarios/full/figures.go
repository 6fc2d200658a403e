package full

import (
	"cmp"
	"fmt"

	"github.com/quoratedb/quorate/bench/figures"
)

// reading is a figure's value in one round.
type reading struct {
	figure figures.Figure
	value  float64
	taken  bool
	other  float64 // cores used by other processes
	remark string
}

func higher(id, what, unit string, floor, aim float64) figures.Figure {
	return figures.Figure{ID: id, What: what, Unit: unit, Better: figures.Higher, Floor: floor, Aim: aim}
}

func lower(id, what, unit string, floor, aim float64) figures.Figure {
	return figures.Figure{ID: id, What: what, Unit: unit, Better: figures.Lower, Floor: floor, Aim: aim}
}

func published(id, what, unit string) figures.Figure {
	return figures.Figure{ID: id, What: what, Unit: unit, Better: figures.Published}
}

// loadReadings returns the figures of the load. They are not taken if the load was cut short.
func (r round) loadReadings(o options) []reading {
	at := func(steps []step, n int) step {
		if n < 1 || n > len(steps) {
			return step{}
		}
		return steps[n-1]
	}
	first, last := at(r.New, 1), at(r.New, o.steps)
	ours, old := at(r.New, o.oldSteps()), at(r.Old, o.oldSteps())
	var put, get, written, other float64
	for _, s := range r.New {
		put = max(put, s.Put.P999)
		get = max(get, s.Get.P999)
		other = max(other, s.Put.Other, s.Get.Other)
		written += s.Written / float64(o.steps)
	}
	of := func(f figures.Figure, v float64) reading {
		return reading{figure: f, value: v, taken: last.Keys > 0 && v > 0, other: other}
	}
	against := of(higher("old",
		fmt.Sprintf("load rate against the earlier build at %s keys", figures.Short(float64(o.oldSteps()*o.stepKeys()))), "x", 2.2, 3.5),
		ratio(ours.Put.Good, old.Put.Good))
	against.other = max(ours.Put.Other, old.Put.Other)
	return []reading{
		of(higher("steady", "load rate in the last step against the first", "x", 0.8, 0.95), ratio(last.Put.Good, first.Put.Good)),
		against,
		of(lower("written", "disk bytes written per byte put and per replica, in the last step", "x", 4, 2.5), last.Written),
		of(published("written-all", "the same over the whole load", "x"), written),
		of(lower("resident", "resident after the load, the largest node", "MiB", 300, 200), last.Resident),
		of(lower("put-p999", "p99.9 of PUT in the worst step", "ms", 60, 30), put),
		of(lower("get-p999", "p99.9 of GET in the worst step", "ms", 40, 20), get),
		of(lower("ready", "ready after kill -9", "s", 2, 1), r.Ready),
	}
}

func (r reclaim) readings() []reading {
	other, slower := max(r.Baseline.Other, r.After.Other), ratio(r.BusyP99, r.IdleP99)
	of := func(id, what, unit string, v float64, taken bool) reading {
		return reading{figure: published(id, what, unit), value: v, taken: taken, other: other}
	}
	return []reading{
		{lower("reclaim", "p99 of clients while space is reclaimed, against undisturbed", "x", 1.5, 1.2), slower,
			slower > 0, other, r.Remark},
		of("idle-p99", "p99 undisturbed", "ms", r.IdleP99, r.IdleP99 > 0),
		of("busy-p99", "p99 while space is reclaimed", "ms", r.BusyP99, r.BusyP99 > 0),
		of("busy-time", "time spent reclaiming after the deletes", "s", r.BusySeconds, r.Done),
		of("dir-before", "data directory before the deletes, per node", "MiB", r.DirBefore, r.Done),
		of("dir-after", "data directory at the end, per node", "MiB", r.DirAfter, r.Done),
		of("early", "reclaimed during the deletes, per node", "MiB", r.Early, r.Done),
		of("late", "reclaimed after the deletes, per node", "MiB", r.Late, r.Done),
		of("dead", "dead bytes at the end, per node", "MiB", r.Dead, r.Done),
	}
}

// ratio returns a/b, or 0 if either was not measured.
func ratio(a, b float64) float64 {
	if b == 0 {
		return 0
	}
	return a / b
}

// evaluate computes each figure's verdict from the rounds that measured it.
func evaluate(o options, rounds []round) (out []figures.Measured) {
	for _, r := range rounds {
		for i, v := range append(r.loadReadings(o), r.Reclaim.readings()...) {
			if i == len(out) {
				out = append(out, figures.Measured{Figure: v.figure})
			}
			m := out[i]
			if v.taken {
				m.Rounds, m.Other = append(m.Rounds, v.value), max(m.Other, v.other)
			}
			m.Why = cmp.Or(m.Why, v.remark)
			out[i] = m.WithVerdict()
		}
	}
	return out
}
