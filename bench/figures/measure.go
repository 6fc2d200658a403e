package figures

import (
	"fmt"
	"slices"
)

// Measured is a figure and its results.
type Measured struct {
	Figure
	Rounds  []float64 `json:"rounds"` // one value per round
	Median  float64   `json:"median"`
	Min     float64   `json:"min"`
	Max     float64   `json:"max"`
	Other   float64   `json:"other_cores"` // most cores used by other processes in any of its runs
	Verdict Verdict   `json:"verdict"`
	Why     string    `json:"why,omitempty"` // why the figure was not measured, or a caveat
}

// Verdict says how a figure compares with its targets.
type Verdict string

const (
	AimMet     Verdict = "aim met"
	FloorMet   Verdict = "floor met"
	Missed     Verdict = "missed"
	Shown      Verdict = "published"
	Unmeasured Verdict = "not measured"
)

// Measure computes the figure for every round that has the required runs.
func Measure(f Figure, rounds []Runs) Measured {
	m := Measured{Figure: f, Rounds: []float64{}}
	for i, r := range rounds {
		if n, ok := r.lacks(f.Needs); !ok {
			m.Why = fmt.Sprintf("%s %s did not run", n.System, n.Phase)
			continue
		}
		v, err := f.value(r)
		if err != nil {
			m.Why = fmt.Sprintf("round %d: %v", i+1, err)
			continue
		}
		m.Rounds = append(m.Rounds, v)
		for _, n := range f.Needs {
			m.Other = max(m.Other, r[n].Other)
		}
		if why := r.remark(f.Needs); why != "" {
			m.Why = fmt.Sprintf("round %d: %s", i+1, why)
		}
	}
	return m.WithVerdict()
}

// WithVerdict returns m with its median, range and verdict computed from Rounds.
func (m Measured) WithVerdict() Measured {
	if len(m.Rounds) == 0 {
		m.Verdict = Unmeasured
		return m
	}
	sorted := slices.Sorted(slices.Values(m.Rounds))
	m.Median = Median(sorted)
	m.Min = sorted[0]
	m.Max = sorted[len(sorted)-1]
	m.Verdict = m.verdictOf(m.Median)
	if m.ID == "overload-lost" { // a lost write in any round is a failure
		m.Verdict = m.verdictOf(m.Max)
	}
	return m
}

func (f Figure) verdictOf(v float64) Verdict {
	reached := func(mark float64) bool {
		if f.Better == Higher {
			return v >= mark
		}
		return v <= mark
	}
	switch {
	case f.Better == Published:
		return Shown
	case reached(f.Aim):
		return AimMet
	case f.aimOnly():
		return Shown
	case reached(f.Floor):
		return FloorMet
	}
	return Missed
}

func (r Runs) lacks(needs []Need) (Need, bool) {
	for _, n := range needs {
		if _, ok := r[n]; !ok {
			return n, false
		}
	}
	return Need{}, true
}

// rateReached is the fraction of its target rate that an open loop must achieve. Below it, the latencies
// only reflect a growing queue.
const rateReached = 0.95

// remark returns a caveat about the runs behind a value, or "".
func (r Runs) remark(needs []Need) string {
	for _, n := range needs {
		run := r[n]
		if n.Phase != Overload1 && n.Phase != Overload2 && run.Target > 0 && run.Good < rateReached*run.Target {
			return fmt.Sprintf("%s answered only %.0f of %.0f per second", n.System, run.Good, run.Target)
		}
		if run.Errs > 0 {
			return fmt.Sprintf("%s %s: %d of %d operations failed", n.System, n.Phase, run.Errs, run.Ops)
		}
	}
	return ""
}

// Median returns the median of the numbers, averaging the middle two if their count is even, or 0 if there are none.
func Median(numbers []float64) float64 {
	sorted := slices.Sorted(slices.Values(numbers))
	n := len(sorted)
	if n == 0 {
		return 0
	}
	return (sorted[(n-1)/2] + sorted[n/2]) / 2
}
