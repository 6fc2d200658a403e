package full

import (
	"fmt"
	"math"
	"strings"
)

// Plot dimensions, in pixels.
const (
	areaWidth, areaHeight   = 390, 190 // inside the axes
	panelWidth, panelHeight = 470, 275
	plotLeft, plotTop       = 55, 75
)

const ticks = 5 // on each axis, at most

// panel is one chart; its second column is dashed.
type panel struct {
	title   string
	columns []column
}

var panels = []panel{
	{"Operations per second (solid: PUT, dashed: GET)", []column{putRate, getRate}},
	{"p99.9 in ms (solid: PUT, dashed: GET)", []column{putTail, getTail}},
	{"Resident memory of the largest node, MiB", []column{resident}},
	{"Disk bytes written per byte put, per replica", []column{written}},
}

// plot draws each build's medians against the number of keys, as SVG.
func plot(builds []build, keys int) string {
	var w strings.Builder
	fmt.Fprintf(&w, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" `+
		`viewBox="0 0 %[1]d %[2]d" font-family="sans-serif" font-size="12">
<rect width="100%%" height="100%%" fill="#ffffff"/>
<text x="%[3]d" y="26" font-size="15" font-weight="bold">Three nodes fill with values of 1 KiB</text>
`, 2*panelWidth, 2*panelHeight+plotTop/2, plotLeft)
	for i, b := range builds {
		x := plotLeft + panelWidth + 130*i
		fmt.Fprintf(&w, `<rect x="%d" y="20" width="22" height="4" fill="%s"/><text x="%d" y="26">%s</text>`+"\n", x,
			b.colour, x+28, b.name)
	}
	for i, p := range panels {
		fmt.Fprintf(&w, `<g transform="translate(%d,%d)">`+"\n", plotLeft+i%2*panelWidth, plotTop+i/2*panelHeight)
		p.draw(&w, builds, float64(keys))
		w.WriteString("</g>\n")
	}
	return w.String() + "</svg>\n"
}

func (p panel) draw(w *strings.Builder, builds []build, keys float64) {
	top := p.axes(w, keys, p.highest(builds))
	for _, b := range builds {
		for i, c := range p.columns {
			var points []string
			for _, rounds := range b.steps {
				if v := c.median(rounds); v > 0 {
					x, y := areaWidth*float64(rounds[0].Keys)/keys, areaHeight*(1-v/top)
					points = append(points, fmt.Sprintf("%.1f,%.1f", x, y))
					fmt.Fprintf(w, `<circle cx="%.1f" cy="%.1f" r="2.5" fill="%s"/>`, x, y, b.colour)
				}
			}
			fmt.Fprintf(w, `<polyline points="%s" fill="none" stroke="%s" stroke-width="2" stroke-dasharray="%s"/>`+"\n",
				strings.Join(points, " "), b.colour, []string{"none", "5 4"}[i])
		}
	}
}

func (p panel) highest(builds []build) float64 {
	most := 1.0
	for _, b := range builds {
		for _, rounds := range b.steps {
			for _, c := range p.columns {
				most = max(most, c.median(rounds))
			}
		}
	}
	return most
}

// axes draws the title and both axes from zero, and returns the value at the upper edge.
func (p panel) axes(w *strings.Builder, keys, most float64) float64 {
	label := func(x, y float64, anchor, s string) {
		fmt.Fprintf(w, `<text x="%.1f" y="%.1f" text-anchor="%s" fill="#555555">%s</text>`+"\n", x, y, anchor, s)
	}
	fmt.Fprintf(w, `<text y="-14" font-weight="bold">%s</text>`+"\n", p.title)
	each := roundUp(most / ticks)
	lines := math.Ceil(most / each)
	for i := 0.0; i <= lines; i++ {
		y := areaHeight * (1 - i/lines)
		fmt.Fprintf(w, `<path d="M0 %.1f h%d" stroke="#dddddd"/>`, y, areaWidth)
		label(-6, y+4, "end", short(i*each))
	}
	for i := 0.0; i <= ticks; i++ {
		label(areaWidth*i/ticks, areaHeight+17, "middle", short(keys*i/ticks))
	}
	label(areaWidth/2, areaHeight+34, "middle", "keys stored")
	return lines * each
}

// roundUp returns the next number that is 1, 2 or 5 times a power of ten.
func roundUp(v float64) float64 {
	power := math.Pow(10, math.Floor(math.Log10(v)))
	for _, f := range []float64{1, 2, 5} {
		if f*power >= v {
			return f * power
		}
	}
	return 10 * power
}
