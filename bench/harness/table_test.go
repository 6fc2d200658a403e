package harness

import (
	"strings"
	"testing"
)

func TestRowsAreJudgedByTheirLimits(t *testing.T) {
	for _, c := range []struct {
		row  Row
		want string
	}{
		{Row{Name: "a", Value: 3, Unit: "s", Most: 4}, "| a | 3 s | at most 4 s | met |"},
		{Row{Name: "b", Value: 5, Unit: "s", Most: 4}, "| b | 5 s | at most 4 s | **missed** |"},
		{Row{Name: "c", Value: 0.5, Unit: "x", Least: 0.9}, "| c | 0.5 x | at least 0.9 x | **missed** |"},
		{Row{Name: "d", Value: 7}, "| d | 7  |  | published |"},
	} {
		table := Table{Rows: []Row{c.row}}
		if text := table.Markdown(); !strings.Contains(text, c.want) {
			t.Errorf("no %q in\n%s", c.want, text)
		}
		if err := table.Missed(); (err != nil) != strings.Contains(c.want, "missed") {
			t.Errorf("Missed returns %v for %q", err, c.want)
		}
	}
}
