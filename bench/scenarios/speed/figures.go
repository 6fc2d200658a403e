package speed

import (
	"fmt"
	"slices"

	"github.com/quoratedb/quorate/bench/figures"
	"github.com/quoratedb/quorate/bench/harness"
	"github.com/quoratedb/quorate/bench/load"
)

// The phases. See load.ParsePhases.
const (
	put64 = "put:64:80:zipf"
	get64 = "get:64:80:zipf"
	put8  = "put:8:80:zipf"
	get8  = "get:8:80:zipf"
	put1  = "put:1:80:zipf"
	get1  = "get:1:80:zipf"
	mix64 = "r90:64:80:zipf"
)

// part is the figures that are measured on the same clusters.
type part struct {
	name    string
	shape   shape
	figures []figure
}

// Each part runs only two systems: an idle third would cost most the one that leaves the least of the cores free.
var parts = []part{
	{"noise", shape{}, []figure{
		{name: "PUT rate", phase: put64, of: rate, against: twin},
		{name: "PUT CPU", phase: put64, of: cpu, against: twin},
	}},
	{"eventual", shape{}, []figure{
		{name: "PUT rate", phase: put64, of: rate, against: earlier, least: 1.35},
		{name: "PUT CPU", phase: put64, of: cpu, against: earlier, most: 0.75},
		{name: "GET CPU", phase: get64, of: cpu, against: earlier, most: 0.9},
	}},
	{"one", shape{}, []figure{
		{name: "p50 of one client's PUT", phase: put1, of: p50, against: earlier, most: 0.8},
		{name: "p50 of one client's GET", phase: get1, of: p50, against: earlier, most: 0.7},
	}},
	{"eight", shape{}, []figure{
		{name: "p50 of eight clients' PUT", phase: put8, of: p50, against: earlier},
		{name: "p50 of eight clients' GET", phase: get8, of: p50, against: earlier},
	}},
	{"tls", shape{peerTLS: true}, []figure{
		{name: "PUT rate with TLS between nodes", phase: put64, of: rate, against: earlier, least: 1.1},
	}},
	{"strong", shape{strong: true}, []figure{
		{name: "strong PUT rate", phase: put64, of: rate, against: earlier, least: 1.3},
	}},
	{"single", shape{nodes: 1}, []figure{
		{name: "PUT rate of a single node", phase: put64, of: rate, against: earlier, least: 1.1},
	}},
	{"slow", shape{slowSyncs: true}, []figure{
		{name: "p50 of 90 % reads with slow syncs", phase: mix64, of: p50, against: earlier, most: 1.1},
		{name: "p99 of 90 % reads with slow syncs", phase: mix64, of: p99, against: earlier, most: 1.1},
	}},
	{"valkey", shape{}, []figure{
		{name: "PUT rate", phase: put64, of: rate, against: valkey, least: 1},
	}},
	{"etcd", shape{}, []figure{
		{name: "PUT rate", phase: put64, of: rate, against: etcd, least: 3},
	}},
}

// systems returns the names of the systems that the part compares.
func (p part) systems() []string {
	names := []string{current}
	for _, f := range p.figures {
		if !slices.Contains(names, f.against) {
			names = append(names, f.against)
		}
	}
	return names
}

// quantity is what a figure takes from a run.
type quantity struct {
	format string // of two values
	in     func(load.Result) float64
}

var (
	rate = quantity{"%.0f and %.0f a second", func(r load.Result) float64 { return r.Good }}
	cpu  = quantity{"%.0f and %.0f us", func(r load.Result) float64 { return r.ServerCPU }}
	p50  = quantity{"%.2f and %.2f ms", func(r load.Result) float64 { return r.P50 }}
	p99  = quantity{"%.1f and %.1f ms", func(r load.Result) float64 { return r.P99 }}
)

// figure is the ratio of this build to another system.
type figure struct {
	name        string
	phase       string
	of          quantity
	against     string
	least, most float64 // 0: no limit
}

// runs holds the results of one phase by system, one for each round.
type runs map[string][]load.Result

func (f figure) row(all runs) harness.Row {
	var ours, theirs, ratios, stolen []float64
	for round, our := range all[current] {
		their := all[f.against][round]
		ours = append(ours, f.of.in(our))
		theirs = append(theirs, f.of.in(their))
		ratios = append(ratios, f.of.in(our)/f.of.in(their))
		stolen = append(stolen, our.Stolen, their.Stolen)
	}
	medians := fmt.Sprintf(f.of.format, figures.Median(ours), figures.Median(theirs))
	return harness.Row{
		Name:  f.name + ", against " + f.against,
		Value: figures.Median(ratios),
		Unit:  "x",
		Least: f.least,
		Most:  f.most,
		Note: fmt.Sprintf("%s; %d rounds from %.2fx to %.2fx; %.2f cores stolen",
			medians, len(ratios), slices.Min(ratios), slices.Max(ratios), figures.Median(stolen)),
	}
}
