package figures

import (
	"fmt"
	"html"
	"math"
	"strings"
)

// Dimensions of OverKeys, in pixels.
const (
	areaWidth, areaHeight   = 390, 190 // inside the axes
	panelWidth, panelHeight = 470, 275
	panelLeft, panelTop     = 55, 75
)

const ticks = 5 // on each axis, at most

// Panel is one chart of OverKeys.
type Panel struct {
	Title  string
	Curves []Curve
}

// Curve is one line of a Panel.
type Curve struct {
	Colour string
	Dashed bool
	Points []Point
}

// Point is a value that was measured with so many keys stored.
type Point struct{ Keys, Value float64 }

// Legend says what a colour stands for.
type Legend struct{ Name, Colour string }

// OverKeys draws panels, two in a row, whose horizontal axes run from 0 to keys. It returns SVG.
func OverKeys(title string, legends []Legend, panels []Panel, keys float64) string {
	var w strings.Builder
	fmt.Fprintf(&w, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" `+
		`viewBox="0 0 %[1]d %[2]d" font-family="sans-serif" font-size="12">
<rect width="100%%" height="100%%" fill="#ffffff"/>
<text x="%[3]d" y="26" font-size="15" font-weight="bold">%[4]s</text>
`, 2*panelWidth, (len(panels)+1)/2*panelHeight+panelTop/2, panelLeft, html.EscapeString(title))
	for i, l := range legends {
		x := panelLeft + panelWidth + 130*i
		fmt.Fprintf(&w, `<rect x="%d" y="20" width="22" height="4" fill="%s"/><text x="%d" y="26">%s</text>`+"\n", x,
			l.Colour, x+28, l.Name)
	}
	for i, p := range panels {
		fmt.Fprintf(&w, `<g transform="translate(%d,%d)">`+"\n", panelLeft+i%2*panelWidth, panelTop+i/2*panelHeight)
		p.draw(&w, keys)
		w.WriteString("</g>\n")
	}
	return w.String() + "</svg>\n"
}

func (p Panel) draw(w *strings.Builder, keys float64) {
	top := p.axes(w, keys, p.highest())
	for _, c := range p.Curves {
		var points []string
		for _, point := range c.Points {
			x, y := areaWidth*point.Keys/keys, areaHeight*(1-point.Value/top)
			points = append(points, fmt.Sprintf("%.1f,%.1f", x, y))
			fmt.Fprintf(w, `<circle cx="%.1f" cy="%.1f" r="2.5" fill="%s"/>`, x, y, c.Colour)
		}
		dashes := "none"
		if c.Dashed {
			dashes = "5 4"
		}
		fmt.Fprintf(w, `<polyline points="%s" fill="none" stroke="%s" stroke-width="2" stroke-dasharray="%s"/>`+"\n",
			strings.Join(points, " "), c.Colour, dashes)
	}
}

func (p Panel) highest() float64 {
	most := 1.0
	for _, c := range p.Curves {
		for _, point := range c.Points {
			most = max(most, point.Value)
		}
	}
	return most
}

// axes draws the title and both axes from zero, and returns the value at the upper edge.
func (p Panel) axes(w *strings.Builder, keys, most float64) float64 {
	label := func(x, y float64, anchor, s string) {
		fmt.Fprintf(w, `<text x="%.1f" y="%.1f" text-anchor="%s" fill="#555555">%s</text>`+"\n", x, y, anchor, s)
	}
	fmt.Fprintf(w, `<text y="-14" font-weight="bold">%s</text>`+"\n", html.EscapeString(p.Title))
	each := roundUp(most / ticks)
	lines := math.Ceil(most / each)
	for i := 0.0; i <= lines; i++ {
		y := areaHeight * (1 - i/lines)
		fmt.Fprintf(w, `<path d="M0 %.1f h%d" stroke="#dddddd"/>`, y, areaWidth)
		label(-6, y+4, "end", Short(i*each))
	}
	for i := 0.0; i <= ticks; i++ {
		label(areaWidth*i/ticks, areaHeight+17, "middle", Short(keys*i/ticks))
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

// Short formats 1500000 as 1.5M.
func Short(v float64) string {
	switch {
	case v >= 1e6:
		return fmt.Sprintf("%.4gM", v/1e6)
	case v >= 1e3:
		return fmt.Sprintf("%.4gk", v/1e3)
	}
	return fmt.Sprintf("%.4g", v)
}
