package full

import "github.com/quoratedb/quorate/bench/figures"

// panels are the charts; the second column of each is dashed.
var panels = []struct {
	title   string
	columns []column
}{
	{"Operations per second (solid: PUT, dashed: GET)", []column{putRate, getRate}},
	{"p99.9 in ms (solid: PUT, dashed: GET)", []column{putTail, getTail}},
	{"Resident memory of the largest node, MiB", []column{resident}},
	{"Disk bytes written per byte put, per replica", []column{written}},
}

// plot draws each build's medians against the number of keys, as SVG.
func plot(builds []build, keys int) string {
	var legends []figures.Legend
	for _, b := range builds {
		legends = append(legends, figures.Legend{Name: b.name, Colour: b.colour})
	}
	var drawn []figures.Panel
	for _, p := range panels {
		panel := figures.Panel{Title: p.title}
		for _, b := range builds {
			for i, c := range p.columns {
				panel.Curves = append(panel.Curves, figures.Curve{Colour: b.colour, Dashed: i > 0, Points: b.medians(c)})
			}
		}
		drawn = append(drawn, panel)
	}
	return figures.OverKeys("Three nodes fill with values of 1 KiB", legends, drawn, float64(keys))
}

func (b build) medians(c column) (points []figures.Point) {
	for _, rounds := range b.steps {
		if v := c.median(rounds); v > 0 {
			points = append(points, figures.Point{Keys: float64(rounds[0].Keys), Value: v})
		}
	}
	return points
}
