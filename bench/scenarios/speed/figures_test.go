package speed

import (
	"testing"

	"github.com/quoratedb/quorate/bench/harness"
)

// The machine's speed changes between rounds, so the ratio of the two medians, 1.5 here, would compare different machines.
func TestFiguresCompareWithinEachRound(t *testing.T) {
	f := figure{name: "PUT rate", of: rate, against: earlier, least: 1.35}
	row := f.row(runs{
		current: {{Good: 125}, {Good: 300}, {Good: 500}},
		earlier: {{Good: 100}, {Good: 200}, {Good: 400}},
	})
	table := harness.Table{Rows: []harness.Row{row}}
	if row.Value != 1.25 || table.Missed() == nil {
		t.Errorf("got %+v, want 1.25 and a missed floor", row)
	}
}
