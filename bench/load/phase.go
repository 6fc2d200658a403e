package load

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// A Phase describes a workload, written MODE:WORKERS:VALUEBYTES:DIST[@RATE]. The modes are:
//
//	load  write every key once
//	del   delete every key once, in scattered order
//	put   writes
//	get   consistent reads
//	sget  the weakest reads that the system offers
//	mix   half put, half get
//	smix  half put, half sget
//	rN    N percent get, the rest put (YCSB A is r50, B is r95, C is get)
//	cas   compare-and-set on the first casKeys keys
//	incr  add one to a counter
//
// DIST is uniform, zipf (theta 0.99, scrambled), hot (80 % on key 0, the rest uniform) or one (only key 0).
// RATE, in operations per second, selects an open loop, which measures latency from each operation's scheduled time.
type Phase struct {
	Mode    string
	Workers int
	Value   int // bytes
	Dist    string
	Rate    float64 // total operations per second; 0 selects a closed loop
	reads   int     // percent
}

// casKeys is the number of keys for cas, small enough that clients sometimes conflict.
const casKeys = 1000

// hotShare is the share of key 0 in the distribution hot.
const hotShare = 0.8

// Limits on a phase. Beyond them the load generator becomes the bottleneck.
const (
	workersMax = 4096
	valueMax   = 1 << 20 // size of the random data that values are taken from
)

// ParsePhase parses one phase.
func ParsePhase(s string) (Phase, error) {
	bad := func(why string) (Phase, error) {
		return Phase{}, fmt.Errorf("phase %q: %s (want MODE:WORKERS:VALUEBYTES:DIST[@RATE])", s, why)
	}
	shape, rate, open := strings.Cut(s, "@")
	f := strings.Split(shape, ":")
	if len(f) != 4 {
		return bad("not four fields")
	}
	p := Phase{Mode: f[0], Dist: f[3]}
	var err error
	p.reads, err = readPercent(p.Mode)
	if err != nil {
		return bad(err.Error())
	}
	p.Workers, err = strconv.Atoi(f[1])
	if err != nil || p.Workers < 1 || p.Workers > workersMax {
		return bad(fmt.Sprintf("workers must be 1 to %d", workersMax))
	}
	p.Value, err = strconv.Atoi(f[2])
	if err != nil || p.Value < keyLen || p.Value > valueMax {
		return bad(fmt.Sprintf("value must be %d to %d bytes", keyLen, valueMax))
	}
	if !slices.Contains([]string{"uniform", "zipf", "hot", "one"}, p.Dist) {
		return bad("distribution must be uniform, zipf, hot or one")
	}
	if open {
		p.Rate, err = strconv.ParseFloat(rate, 64)
		if err != nil || p.Rate <= 0 || p.Rate > 1e7 {
			return bad("rate must be above 0")
		}
		if p.Sweeps() {
			return bad("a " + p.Mode + " has no rate")
		}
	}
	return p, nil
}

// ParsePhases parses a comma-separated list of phases.
func ParsePhases(s string) ([]Phase, error) {
	var out []Phase
	for f := range strings.SplitSeq(s, ",") {
		p, err := ParsePhase(strings.TrimSpace(f))
		if err != nil {
			return nil, err
		}
		out = append(out, p)
	}
	return out, nil
}

func readPercent(mode string) (int, error) {
	switch mode {
	case "load", "del", "put", "cas", "incr":
		return 0, nil
	case "get", "sget":
		return 100, nil
	case "mix", "smix":
		return 50, nil
	}
	if n, ok := strings.CutPrefix(mode, "r"); ok {
		if v, err := strconv.Atoi(n); err == nil && v >= 0 && v <= 100 {
			return v, nil
		}
	}
	return 0, fmt.Errorf("unknown mode %q", mode)
}

func (p Phase) stale() bool { return p.Mode == "sget" || p.Mode == "smix" }

// Sweeps reports whether the phase visits every key once, however long that takes.
func (p Phase) Sweeps() bool { return p.Mode == "load" || p.deletes() }

func (p Phase) deletes() bool { return p.Mode == "del" }

func (p Phase) swaps() bool { return p.Mode == "cas" }

func (p Phase) increments() bool { return p.Mode == "incr" }

func (p Phase) String() string {
	s := fmt.Sprintf("%s:%d:%d:%s", p.Mode, p.Workers, p.Value, p.Dist)
	if p.Rate > 0 {
		s += "@" + strconv.FormatFloat(p.Rate, 'f', -1, 64)
	}
	return s
}
