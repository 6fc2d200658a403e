package compare

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/quoratedb/quorate/bench/figures"
	"github.com/quoratedb/quorate/bench/layers"
	"github.com/quoratedb/quorate/bench/load"
)

const (
	figureBucket  = "bench"
	figureValue   = 80   // value size in bytes, the same for all figures
	overloadConns = 2048 // enough clients that waiting for replies does not throttle the overload
	fiveNodes     = 5
)

// profiledPhases are the phases shown in the table of CPU time by layer.
const profiledPhases = "put:64:80:zipf,get:64:80:zipf"

// measureFigures runs every scenario and computes the figures. After an error it still reports what was
// measured.
func measureFigures(ctx context.Context, o options, dir string, rep *report) error {
	figs, err := chosen(o.only)
	if err != nil {
		return err
	}
	rounds := make([]figures.Runs, o.rounds)
	for i := range rounds {
		rounds[i] = figures.Runs{}
	}
	var failed error
	for _, scenario := range []int{figures.ScenarioThree, figures.ScenarioFive, figures.ScenarioCassandra} {
		steps := figures.Plan(figs, scenario)
		if len(steps) == 0 || failed != nil {
			continue
		}
		sub := filepath.Join(dir, fmt.Sprintf("scenario%d", scenario))
		failed = os.Mkdir(sub, 0o755)
		if failed == nil {
			failed = runScenario(ctx, o, sub, scenario, steps, rounds, rep)
		}
	}
	for _, f := range figs {
		rep.Figures = append(rep.Figures, figures.Measure(f, rounds))
	}
	rep.summariseRuns()
	return failed
}

// chosen returns the figures whose IDs match pattern. An empty pattern matches all.
func chosen(pattern string) ([]figures.Figure, error) {
	re, err := regexp.Compile(pattern)
	if err != nil {
		return nil, fmt.Errorf("-only: %w", err)
	}
	var out []figures.Figure
	var names []string
	for _, f := range figures.All() {
		names = append(names, f.ID)
		if re.MatchString(f.ID) {
			out = append(out, f)
		}
	}
	if len(out) == 0 {
		return nil, fmt.Errorf("-only %q matches none of %s", pattern, strings.Join(names, " "))
	}
	return out, nil
}

// runScenario starts the systems that the steps need, loads the keys, runs all rounds and stops the
// systems.
func runScenario(ctx context.Context, o options, dir string, scenario int, steps []figures.Step, rounds []figures.Runs, rep *report) error {
	tb, err := assembleScenario(ctx, o, dir, scenario, figures.Systems(steps))
	defer tb.stop()
	for k, v := range tb.versions {
		rep.Versions[k] = v
	}
	for k, v := range tb.receipts {
		rep.Receipts[k] = v
	}
	if err != nil {
		return err
	}
	ks := load.NewKeyspace(o.keys)
	if err := loadKeys(ctx, tb, ks, []int{figureValue}); err != nil {
		return err
	}
	for i := range rounds {
		for _, step := range steps {
			for _, c := range tb.inOrder(step.Systems, i) {
				r, err := runStep(ctx, o, tb, c, ks, step.Phase, i+1, rounds[i])
				if err != nil {
					return err
				}
				rounds[i][figures.Need{System: c.name, Phase: step.Phase}] = r
				rep.Runs = append(rep.Runs, r)
			}
		}
	}
	if scenario != figures.ScenarioThree {
		return nil
	}
	phases, err := load.ParsePhases(profiledPhases)
	if err == nil {
		rep.Profiles, err = profilePass(ctx, o, tb, ks, phases)
	}
	return err
}

// inOrder returns the named targets. It reverses the order in every other round, so that no target always
// runs after the same one.
func (tb *testbed) inOrder(names []string, round int) []target {
	var out []target
	for _, name := range names {
		if i := slices.IndexFunc(tb.targets, func(c target) bool { return c.name == name }); i >= 0 {
			out = append(out, tb.targets[i])
		}
	}
	if round%2 == 1 {
		slices.Reverse(out)
	}
	return out
}

func runStep(
	ctx context.Context,
	o options,
	tb *testbed,
	c target,
	ks *load.Keyspace,
	phase string,
	round int,
	done figures.Runs,
) (load.Result, error) {
	spec, ledger := phase, (*load.Ledger)(nil)
	if times := overloadTimes(phase); times > 0 {
		rate := math.Round(times * done[figures.Saturating].Good)
		if rate < 1 {
			return load.Result{}, fmt.Errorf("%s: no base rate, because no request of the saturating run succeeded", phase)
		}
		spec, ledger = fmt.Sprintf("put:%d:%d:zipf@%.0f", overloadConns, figureValue, rate), new(load.Ledger)
	}
	p, err := load.ParsePhase(spec)
	if err != nil {
		return load.Result{}, err
	}
	r, err := runPhase(ctx, o, tb, c, ks, p, round, ledger)
	r.Phase = phase
	return r, err
}

// overloadTimes returns a phase's rate as a multiple of the saturating rate, or 0 if the phase is not an
// overload.
func overloadTimes(phase string) float64 {
	switch phase {
	case figures.Overload1:
		return 1
	case figures.Overload2:
		return 2
	}
	return 0
}

// assembleScenario starts the systems of a scenario. The caller must stop the testbed even if there is an
// error.
func assembleScenario(ctx context.Context, o options, dir string, scenario int, systems []string) (*testbed, error) {
	size := nodes
	if scenario == figures.ScenarioFive {
		size = fiveNodes
	}
	tb := newTestbed(size)
	tb.frames = slices.Contains(systems, figures.Frames)
	for _, name := range systems {
		fmt.Fprintf(os.Stderr, "starting %s\n", name)
		var err error
		switch name {
		case figures.Etcd:
			err = tb.addEtcd(ctx, o, dir)
		case figures.Cassandra:
			err = tb.addCassandra(ctx, o, dir)
		case figures.Redis:
			err = tb.addRedis(ctx, o, dir)
		default:
			err = tb.addAccessPath(ctx, o, dir, name)
		}
		if err != nil {
			return tb, fmt.Errorf("%s: %w", name, err)
		}
	}
	return tb, nil
}

// addAccessPath adds one combination of protocol and routing to the quorate cluster as a target. These
// targets share one eventual and one strong bucket.
func (tb *testbed) addAccessPath(ctx context.Context, o options, dir, name string) error {
	b := eventualBucket(figureBucket, "lww")
	what := "quorate"
	get := "?r=2"
	sget := "?r=1"
	if name == figures.Strong || name == figures.StrongPrimary {
		b = strongBucket
		what = "strong bucket"
		get = ""
		sget = "?consistency=stale"
	}
	if !slices.ContainsFunc(tb.targets, func(c target) bool { return c.bucket == b.Name }) {
		if err := tb.ensureBucket(ctx, o, dir, fmt.Sprintf("%s, %d nodes", what, tb.size), b); err != nil {
			return err
		}
	}
	driver := "http"
	opts := httpOpts(b, get, sget)
	addrs := tb.quorate.Addrs()
	switch name {
	case figures.StrongPrimary:
		opts["route"], opts["bucket"] = "primary", b.Name
	case figures.BareSpread, figures.BareOwner:
		opts["route"], opts["bucket"] = strings.TrimPrefix(name, "bare-"), figureBucket
	case figures.Spread, figures.Owner:
		driver, opts = "client", load.Opts{"bucket": figureBucket, "route": name}
	case figures.Frames:
		driver = "frames"
		opts = load.Opts{"bucket": figureBucket}
		addrs = tb.quorate.FrameAddrs()
	}
	loaded := slices.ContainsFunc(tb.targets, func(c target) bool { return c.bucket == b.Name })
	if err := tb.addAt(addrs, name, driver, opts, tb.quorate, layers.Quorate); err != nil {
		return err
	}
	last := &tb.targets[len(tb.targets)-1]
	last.bucket, last.shares = b.Name, loaded
	return nil
}

// markdownFigures writes the verdict counts and the table of figures.
func (rep *report) markdownFigures(b *strings.Builder) {
	fmt.Fprintf(b, "\n%s.\n\n%s", figures.Counts(rep.Figures), figures.Table(rep.Figures))
}

// plot draws the figures as SVG.
func (rep *report) plot() string {
	return figures.Plot(rep.Figures,
		fmt.Sprintf("Figures, %s: median of rounds (%s), runs of %s", rep.Machine.Date, rep.Options["rounds"], rep.Options["dur"]))
}

// -doc replaces the text between these markers.
const (
	docBegin = "<!-- figures: written by compare -figures -doc -->"
	docEnd   = "<!-- end of the figures -->"
	docPlot  = "figures.svg" // in the document's directory
)

var errNoMarks = errors.New("missing markers for the figures: " + docBegin + " and " + docEnd)

// replaceBetween replaces the text between the two markers in doc.
func replaceBetween(doc, text string) (string, error) {
	before, rest, ok := strings.Cut(doc, docBegin+"\n")
	_, after, ok2 := strings.Cut(rest, docEnd)
	if !ok || !ok2 {
		return "", errNoMarks
	}
	return before + docBegin + "\n" + strings.TrimRight(text, "\n") + "\n" + docEnd + after, nil
}

// writeDoc inserts the report into a document and writes the plot next to it.
func (rep *report) writeDoc(file string) error {
	doc, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	text, err := replaceBetween(string(doc), fmt.Sprintf("![Figures against their floors](%s)\n\n%s", docPlot, rep.markdown()))
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	plot := os.WriteFile(filepath.Join(filepath.Dir(file), docPlot), []byte(rep.plot()), 0o644)
	return errors.Join(plot, os.WriteFile(file, []byte(text), 0o644))
}

// checkDoc verifies that the document has the markers, before half an hour is spent measuring.
func checkDoc(file string) error {
	doc, err := os.ReadFile(file)
	if err == nil {
		_, err = replaceBetween(string(doc), "")
	}
	return err
}
