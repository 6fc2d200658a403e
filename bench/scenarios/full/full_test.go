package full

import (
	"encoding/xml"
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/bench/load"
)

func steps(rates ...float64) (out []step) {
	for i, r := range rates {
		out = append(out, step{Keys: (i + 1) * 1000, Put: load.Result{Good: r, P999: r}, Resident: 150, Written: float64(i + 2)})
	}
	return out
}

func TestReport(t *testing.T) {
	o := options{keys: 2000, oldKeys: 1000, steps: 2}
	rep := report{Rounds: []round{{New: steps(100, 90), Old: steps(25)}, {New: steps(100, 80)}, {New: steps(1)}}} // the last was cut short
	rep.Figures = evaluate(o, rep.Rounds)
	text := rep.markdown(o)
	for _, want := range []string{
		"| 0.80x | 0.95x | 0.85x (0.80 to 0.90) | floor met |",
		"at 1k keys | 2.20x | 3.50x | 4.00x | aim met |",
		"| at most 2.50x | 3.00x (3.00 to 3.00) | floor met |",
		"| at most 30 ms | 100 ms (100 to 100) | **missed** |",
		"| at most 20 ms |  | not measured |",
		"| at most 1 s |  | not measured |",
		"| at most 1.20x |  | not measured |",
		"| 2k | 85 | 85.0 | | | | 150 | 3.00 |",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in\n%s", want, text)
		}
	}
	for _, builds := range [][]build{rep.builds(), nil} {
		svg := plot(builds, o.keys)
		if err := xml.Unmarshal([]byte(svg), new(struct{})); err != nil || strings.Contains(svg, "NaN") {
			t.Errorf("want a plot of valid XML without NaN; got error %v for\n%s", err, svg)
		}
	}
}

// historyOf returns one reading per second: r means reclaiming, + means that the counter grew.
func historyOf(text string) (h history) {
	for i, c := range text {
		h = append(h, space{at: time.Unix(int64(i), 0), reclaiming: c == 'r', reclaimed: float64(strings.Count(text[:i+1], "+"))})
	}
	return h
}

func TestEndOfReclaiming(t *testing.T) {
	for _, c := range []struct {
		why, text string
		want      bool
	}{
		{"not begun", "........", false},
		{"paused", "....r++..", false},
		{"ended", ".r++.....", true},
		{"only one segment was freed", ".r+.......", false},
	} {
		if got := historyOf(c.text).over(space{live: 8}); got != c.want {
			t.Errorf("%s: over is %t", c.why, got)
		}
	}
}

func TestIdleTimeDoesNotDiluteReclaiming(t *testing.T) {
	var curve load.Curve
	for ms := range int64(200_000) {
		p := load.Point{Due: time.UnixMilli(ms), Took: 2 * time.Millisecond}
		if ms/1000 == 2 {
			p.Took *= 3
		}
		curve = append(curve, p)
	}
	r := reclaim{Baseline: load.Result{Curve: curve}, After: load.Result{Curve: curve}}
	r.summarise(options{rate: 1000}, historyOf("...+"), historyOf("+..+"+strings.Repeat(".", 120)))
	if r.IdleP99 != 2 || r.BusyP99 != 6 || r.BusySeconds != 1 || r.Remark != "" {
		t.Errorf("got idle p99 %v, busy p99 %v, %v busy seconds, remark %q; want 2, 6, 1 and no remark",
			r.IdleP99, r.BusyP99, r.BusySeconds, r.Remark)
	}
}
