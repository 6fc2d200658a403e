// Package compare benchmarks quorate against other systems in one run on one machine. It uses three
// quorate nodes, three etcd members and optionally Redis and Cassandra, all on loopback with fresh data.
//
// It builds quorate from the parent directory, starts the systems, loads the keys and runs the same phases
// on each system for several rounds. It then prints medians and ratios. With -figures it measures all of
// the project's performance targets, as described in docs/BENCHMARKS.md. It stops all servers on exit,
// including after Ctrl-C.
package compare

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/quoratedb/quorate/bench/harness"
	"github.com/quoratedb/quorate/bench/load"
)

// options holds the command-line flags.
type options struct {
	harness.Setup
	systems       []string
	phases        []load.Phase
	rounds, keys  int
	redisReplicas int
	warm, dur     time.Duration
	jvmWarm       time.Duration
	quiet         float64
	old           string
	abreast       bool
	peerTLS       bool
	frames        bool
	profiles      string
	settle        time.Duration // longest wait for idle servers before a run
	figures       bool
	quick         bool
	only          string
	svg, doc      string
}

func parse(args []string) (options, error) {
	var o options
	fs := o.Flags("compare")
	systems := fs.String("systems", "quorate,etcd,siblings",
		"comma-separated systems to measure: quorate (conflict=lww), siblings (same cluster, conflict=siblings, "+
			"resolve=newest), strong (same cluster, strong bucket), lease (like strong, "+
			"with lease reads and 1s leases), old and oldstrong (like quorate and strong, with the -old binary), etcd, redis, cassandra")
	redis := fs.Bool("redis", false, "measure redis too")
	phases := fs.String("phases", "put:64:80:zipf,get:64:80:zipf,mix:64:80:zipf",
		"phases, MODE:WORKERS:VALUEBYTES:DIST[@RATE]; modes put, get, sget (quorate r=1, etcd serializable), mix, smix, "+
			"rN, cas (strong and etcd: compare-and-set on 1,000 keys)")
	wide := fs.Bool("wide", false, "add put, get and mix with 256 clients")
	rates := fs.String("rates", "", "add an open-loop mix at each of these comma-separated rates, in operations per second")
	fs.IntVar(&o.rounds, "rounds", 3, "rounds; the tables show medians")
	fs.IntVar(&o.keys, "keys", 100000, "distinct keys, all loaded first")
	fs.IntVar(&o.redisReplicas, "redis-replicas", 2, "number of redis replicas; every write waits for one of them (WAIT 1)")
	fs.DurationVar(&o.warm, "warm", 2*time.Second, "warm-up before each run")
	fs.DurationVar(&o.dur, "dur", 10*time.Second, "measured time of each run")
	fs.DurationVar(&o.jvmWarm, "jvm-warm", 2*time.Minute, "how long to warm up cassandra before loading the keys")
	fs.DurationVar(&o.settle, "settle", settleMax, "longest wait before each run for the servers to become idle")
	fs.Float64Var(&o.quiet, "quiet", 0, "repeat a run, up to twice, if other processes use more than this many cores (0: never)")
	fs.StringVar(&o.old, "old", "", "an earlier quorate binary, for the systems old and oldstrong")
	fs.BoolVar(&o.abreast, "abreast", false,
		"run the systems simultaneously, so that machine noise affects them equally; "+
			"ratios are then accurate to about 1%, but absolute rates are meaningless")
	fs.BoolVar(&o.peerTLS, "peer-tls", false, "use TLS between the nodes of quorate, but not of the -old binary and not for clients")
	fs.BoolVar(&o.frames, "frames", false, "use the binary protocol (frames) instead of HTTP for all quorate builds")
	fs.StringVar(&o.profiles, "profiles", "",
		"after the rounds, rerun each phase (with -figures: PUT and GET), "+
			"write CPU profiles of the quorate and etcd servers to this directory, and report CPU time by layer")
	fs.BoolVar(&o.figures, "figures", false,
		"measure all of the project's performance targets, on three and five nodes, against etcd, redis and cassandra; "+
			"ignores -systems, -phases, -wide, -rates and -redis")
	fs.StringVar(&o.only, "only", "", "with -figures: measure only figures whose ID matches this regular expression, such as put-etcd")
	fs.BoolVar(&o.quick, "quick", false,
		"smoke test of a few minutes: defaults to one round, short runs and few keys; the results are not meaningful")
	fs.StringVar(&o.svg, "svg", "", "with -figures: write the plot to this file")
	fs.StringVar(&o.doc, "doc", "", "with -figures: write the table between the markers in this document, and the plot next to it")
	if err := harness.Parse(fs, args); err != nil {
		return o, err
	}
	o.preset(fs)
	o.systems = strings.Split(*systems, ",")
	if *redis {
		o.systems = append(o.systems, "redis")
	}
	list := *phases
	if *wide {
		list += ",put:256:80:zipf,get:256:80:zipf,mix:256:80:zipf"
	}
	for rate := range strings.SplitSeq(*rates, ",") {
		if rate != "" {
			list += ",mix:64:80:zipf@" + rate
		}
	}
	var err error
	o.phases, err = load.ParsePhases(list)
	if err != nil {
		return o, err
	}
	return o, o.check()
}

// Defaults for -figures and -quick.
const (
	figureDur = 8 * time.Second
	quickKeys = 10000
	quickWarm = 200 * time.Millisecond
	quickDur  = 700 * time.Millisecond
)

// preset applies the defaults for -figures and -quick to flags that were not set.
func (o *options) preset(fs *flag.FlagSet) {
	given := map[string]bool{}
	fs.Visit(func(f *flag.Flag) { given[f.Name] = true })
	if o.figures && !given["dur"] {
		o.dur = figureDur
	}
	if !o.quick {
		return
	}
	if !given["settle"] {
		o.settle = settleQuick
	}
	if !given["jvm-warm"] {
		o.jvmWarm = quickDur
	}
	if !given["rounds"] {
		o.rounds = 1
	}
	if !given["keys"] {
		o.keys = quickKeys
	}
	if !given["warm"] {
		o.warm = quickWarm
	}
	if !given["dur"] {
		o.dur = quickDur
	}
}

func (o options) check() error {
	hasFigureFlags := o.only != "" || o.svg != "" || o.doc != ""
	if hasFigureFlags && !o.figures {
		return errors.New("-only, -svg and -doc require -figures")
	}
	if o.figures && o.keys < overloadConns {
		return fmt.Errorf("-figures needs -keys of at least %d, because each overload client writes its own keys", overloadConns)
	}
	if o.quick && o.doc != "" {
		return errors.New("-quick cannot be used with -doc: its results are not meaningful")
	}
	if o.only != "" && o.doc != "" {
		return errors.New("-only cannot be used with -doc: the document needs the whole table")
	}
	if o.figures && o.doc != "" {
		if err := checkDoc(o.doc); err != nil {
			return fmt.Errorf("-doc: %w", err)
		}
	}
	seen := map[string]bool{}
	for _, s := range o.systems {
		if !known[s] {
			return fmt.Errorf("-systems: unknown system %q", s)
		}
		if seen[s] {
			return fmt.Errorf("-systems: %s is named twice", s)
		}
		seen[s] = true
		if strings.HasPrefix(s, "old") && o.old == "" {
			return fmt.Errorf("-systems: %s needs -old", s)
		}
	}
	for _, p := range o.phases {
		if p.Sweeps() {
			return errors.New("-phases: load and del are not allowed, because all keys are loaded first and must remain")
		}
	}
	if err := o.checkAbreast(); err != nil {
		return err
	}
	if o.rounds < 1 || o.keys < 1 || o.dur <= 0 || o.redisReplicas < 1 {
		return errors.New("-rounds, -keys, -dur and -redis-replicas must be above 0")
	}
	return nil
}

// checkAbreast rejects systems that share a cluster, because their server CPU time could not be separated.
func (o options) checkAbreast() error {
	if !o.abreast {
		return nil
	}
	if o.figures || o.profiles != "" || o.quiet > 0 {
		return errors.New("-abreast cannot be used with -figures, -profiles or -quiet")
	}
	clusters := map[string]string{"siblings": "quorate", "strong": "quorate", "lease": "quorate", "oldstrong": "old"}
	seen := map[string]bool{}
	for _, s := range o.systems {
		at := cmp.Or(clusters[s], s)
		if seen[at] {
			return fmt.Errorf("-abreast: %s shares a cluster with another system", s)
		}
		seen[at] = true
	}
	return nil
}

// Run runs the scenario with the flags in args.
func Run(ctx context.Context, args []string) error {
	o, err := parse(args)
	if err != nil {
		return err
	}
	return o.Run(ctx, func(ctx context.Context) error { return measureAndPublish(ctx, o) })
}

func measureAndPublish(ctx context.Context, o options) error {
	err := o.RequireDisk()
	if err != nil {
		return err
	}
	rep := &report{Machine: o.Machine, Options: o.describe()}
	rep.Versions, rep.Receipts = map[string]string{}, map[string]string{}
	began := time.Now()
	if o.figures {
		err = measureFigures(ctx, o, o.Dir, rep)
	} else {
		err = measure(ctx, o, o.Dir, rep)
	}
	rep.Minutes = time.Since(began).Minutes()
	if err != nil && len(rep.Runs) == 0 {
		return err
	}
	if err != nil {
		rep.Cut = err.Error()
	}
	return errors.Join(err, rep.publish(o))
}

// measure runs the phases given by -phases on the systems given by -systems.
func measure(ctx context.Context, o options, dir string, rep *report) error {
	tb, err := assemble(ctx, o, dir)
	defer tb.stop()
	if err != nil {
		return err
	}
	rep.Versions, rep.Receipts = tb.versions, tb.receipts
	rep.Runs, rep.Profiles, err = rounds(ctx, o, tb)
	rep.summarise(o)
	return err
}

// describe returns the options to record in the report.
func (o options) describe() map[string]string {
	var phases []string
	for _, p := range o.phases {
		phases = append(phases, p.String())
	}
	if o.figures {
		return map[string]string{
			"figures": o.only,
			"rounds":  fmt.Sprint(o.rounds),
			"keys":    fmt.Sprint(o.keys),
			"warm":    o.warm.String(),
			"dur":     o.dur.String(),
		}
	}
	return map[string]string{
		"systems": strings.Join(o.systems, ","),
		"phases":  strings.Join(phases, ","),
		"rounds":  fmt.Sprint(o.rounds),
		"frames":  fmt.Sprint(o.frames),
		"keys":    fmt.Sprint(o.keys),
		"warm":    o.warm.String(),
		"dur":     o.dur.String(),
		"abreast": fmt.Sprint(o.abreast),
	}
}

// publish prints the report and writes the requested files. If any run saw a wrong, missing or lost value,
// publish fails and leaves the document unchanged.
func (rep *report) publish(o options) error {
	errs := []error{o.Publish(rep.markdown(), rep)}
	if o.svg != "" {
		errs = append(errs, os.WriteFile(o.svg, []byte(rep.plot()), 0o644))
	}
	dataError := rep.dataError()
	if o.doc != "" && rep.Cut == "" && dataError == nil {
		errs = append(errs, rep.writeDoc(o.doc))
	}
	return errors.Join(append(errs, dataError)...)
}
