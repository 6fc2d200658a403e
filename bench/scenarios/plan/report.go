package plan

import (
	"fmt"
	"math"
	"strings"

	"github.com/quoratedb/quorate/bench/servers"
)

// The largest errors of a plan that meet the floor and the aim.
const (
	floor = 0.25
	aim   = 0.10
)

// figures are those of one node, in bytes and seconds.
type figures struct {
	Disk, Cores, Network, DiskWrites, AllWrites, Syncs, P99 float64
	Saturated                                               float64 // processor time of an operation on all nodes together
}

type result struct {
	Scenario          scenario
	Planned, Measured figures
	Other             float64 // cores used by other processes
}

type report struct {
	Machine     servers.Machine
	Calibration calibration
	Results     []result
}

func (r report) markdown() string {
	var b strings.Builder
	fmt.Fprintf(&b, "Machine: %s. %s.\n\n| Run | Per node | Planned | Measured | Error | |\n|---|---|--:|--:|--:|---|\n",
		r.Machine, r.Machine.Date)
	for _, x := range r.Results {
		name := fmt.Sprintf("%v (other cores %.2f)", x.Scenario, x.Other)
		p := x.Planned
		m := x.Measured
		for _, row := range []struct {
			what                     string
			planned, measured, scale float64
			judged                   bool
		}{
			{"live data, MB", p.Disk, m.Disk, 1e-6, true},
			{"cores used", p.Cores, m.Cores, 1, true},
			{"CPU of an operation at saturation, us, all nodes", p.Saturated, m.Saturated, 1e6, true},
			{"sent to peers, MB/s", p.Network, m.Network, 1e-6, true},
			{"written to disk, MB/s; planned for commits", p.DiskWrites, m.DiskWrites, 1e-6, true},
			{"the same; planned with long-term compaction", p.AllWrites, m.DiskWrites, 1e-6, false},
			{"fsyncs a second", p.Syncs, m.Syncs, 1, false},
			{"p99, ms", p.P99, m.P99, 1e3, false},
		} {
			off, verdict := row.planned/row.measured-1, "no target"
			if row.judged {
				verdict = judge(off)
			}
			fmt.Fprintf(&b, "| %s | %s | %.4g | %.4g | %+.0f %% | %s |\n",
				name, row.what, row.planned*row.scale, row.measured*row.scale, 100*off, verdict)
			name = ""
		}
	}
	return b.String()
}

func judge(off float64) string {
	off = math.Abs(off)
	switch {
	case off <= aim:
		return "aim met"
	case off <= floor:
		return "floor met"
	}
	return "**missed**"
}
