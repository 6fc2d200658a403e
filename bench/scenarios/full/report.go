package full

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quoratedb/quorate/bench/figures"
	"github.com/quoratedb/quorate/bench/servers"
)

// report is the content of the JSON file.
type report struct {
	Machine    servers.Machine    `json:"machine"`
	Version    string             `json:"version"`
	OldVersion string             `json:"old_version,omitempty"`
	Figures    []figures.Measured `json:"figures"`
	Rounds     []round            `json:"rounds"`
	Cut        string             `json:"cut_short,omitempty"` // the error that ended it early
}

// build holds the results of one binary, indexed by step and then by round.
type build struct {
	name, colour string
	steps        [][]step
}

func (rep *report) builds() []build {
	out := []build{{name: "this build", colour: "#1565c0"}, {name: "earlier build", colour: "#e65100"}}
	for _, r := range rep.Rounds {
		out[0].add(r.New)
		out[1].add(r.Old)
	}
	return slices.DeleteFunc(out, func(b build) bool { return b.steps == nil })
}

func (b *build) add(steps []step) {
	for i, s := range steps {
		if i == len(b.steps) {
			b.steps = append(b.steps, nil)
		}
		b.steps[i] = append(b.steps[i], s)
	}
}

// column is one quantity of a step.
type column struct {
	name   string
	digits int
	of     func(step) float64
}

var (
	putRate  = column{"puts per second", 0, func(s step) float64 { return s.Put.Good }}
	putTail  = column{"PUT p99.9 ms", 1, func(s step) float64 { return s.Put.P999 }}
	putCPU   = column{"server CPU us per put", 0, func(s step) float64 { return s.Put.ServerCPU }}
	getRate  = column{"gets per second", 0, func(s step) float64 { return s.Get.Good }}
	getTail  = column{"GET p99.9 ms", 1, func(s step) float64 { return s.Get.P999 }}
	resident = column{"resident MiB", 0, func(s step) float64 { return s.Resident }}
	written  = column{"written per byte", 2, func(s step) float64 { return s.Written }}
	columns  = []column{putRate, putTail, putCPU, getRate, getTail, resident, written}
)

func (c column) median(rounds []step) float64 {
	var v []float64
	for _, s := range rounds {
		v = append(v, c.of(s))
	}
	slices.Sort(v)
	return figures.Median(v)
}

func (rep *report) markdown(o options) string {
	var w strings.Builder
	fmt.Fprintf(&w, "Machine: %s. %s.\n\n- this build: %s\n", rep.Machine, rep.Machine.Date, rep.Version)
	if rep.OldVersion != "" {
		fmt.Fprintf(&w, "- earlier build: %s\n", rep.OldVersion)
	}
	fmt.Fprintf(&w,
		"- three nodes, n=3, w=2, r=2; %s values of 1 KiB from %d clients over HTTP in %d steps, %v of uniform reads after each\n",
		figures.Short(float64(o.keys)), clients, o.steps, o.get)
	fmt.Fprintf(&w, "- reclaiming (rounds: %d): every other key deleted; %d operations per second on the rest, half of them writes\n",
		min(len(rep.Rounds), o.reclaimRounds), o.rate)
	fmt.Fprintf(&w, "- operations that failed or were shed: %d\n", rep.failures())
	if rep.Cut != "" {
		fmt.Fprintf(&w, "- CUT SHORT: %s\n", rep.Cut)
	}
	fmt.Fprintf(&w, "\n%s.\n\n%s", figures.Counts(rep.Figures), figures.Table(rep.Figures))
	for _, b := range rep.builds() {
		b.table(&w)
	}
	return w.String()
}

func (rep *report) failures() (n uint64) {
	for _, r := range rep.Rounds {
		n += failed(r.Reclaim.Baseline) + failed(r.Reclaim.Deletes) + failed(r.Reclaim.After)
		for _, s := range slices.Concat(r.New, r.Old) {
			n += failed(s.Put) + failed(s.Get)
		}
	}
	return n
}

func (b build) table(w *strings.Builder) {
	fmt.Fprintf(w, "\nMedians of each step, %s (rounds: %d):\n\n| Keys |", b.name, len(b.steps[0]))
	for _, c := range columns {
		fmt.Fprintf(w, " %s |", c.name)
	}
	fmt.Fprintf(w, "\n|%s\n", strings.Repeat("--:|", len(columns)+1))
	for _, rounds := range b.steps {
		fmt.Fprintf(w, "| %s |", figures.Short(float64(rounds[0].Keys)))
		for _, c := range columns {
			if v := c.median(rounds); v > 0 {
				fmt.Fprintf(w, " %.*f", c.digits, v)
			}
			w.WriteString(" |")
		}
		w.WriteString("\n")
	}
}
