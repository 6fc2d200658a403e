package live

import (
	"crypto/tls"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/quoratedb/quorate/internal/process"
)

// Limits of a run.
const (
	NodesMax    = LinksMax
	DurationMin = 2 * time.Second
	DurationMax = 24 * time.Hour
	ClientsMax  = 256
	RateMax     = 5000
)

// Options configures a check.
type Options struct {
	Seed      uint64
	Nodes     int // number of nodes to start; unused with Addrs
	Duration  time.Duration
	Faults    []string // names from Faults(); nil: all; none: []string{NoFaults}
	Workloads []string // names from Workloads(); nil: all
	Clients   int
	Rate      float64 // operations per second, across all clients
	// TLS, if not nil, is for https addresses in Addrs.
	TLS *tls.Config
	// Token, if not nil, returns the secret to send to https addresses, or "".
	Token func() string
	// Addrs lists the API addresses (http://host:port) of an existing cluster to check without faults. The
	// run creates its own buckets and deletes them if it passes.
	Addrs []string
	// Dir is where data, logs and histories go; "": a temporary directory, removed
	// after a clean run.
	Dir string
	// Command is the node's program and the arguments that precede "serve". Env is its environment.
	Command, Env []string
	Talk         io.Writer // progress and faults as they happen

}

// Default returns options that suit a laptop.
func Default() Options {
	return Options{Nodes: 5, Duration: 2 * time.Minute, Clients: 8, Rate: 250}
}

// NoFaults, as the only fault class, means none.
const NoFaults = "none"

// Faults lists the classes.
func Faults() (names []string) {
	for _, c := range classes {
		names = append(names, c.name)
	}
	return names
}

// Workloads lists the workloads.
func Workloads() (names []string) {
	for _, w := range workloads {
		names = append(names, w.name)
	}
	return names
}

// Check applies the defaults and validates the options.
func (o *Options) Check() error {
	for _, c := range []struct {
		name     string
		v        float64
		min, max float64
	}{
		{"nodes", float64(o.Nodes), 1, float64(NodesMax - o.spares())},
		{"duration", o.Duration.Seconds(), DurationMin.Seconds(), DurationMax.Seconds()},
		{"clients", float64(o.Clients), 1, ClientsMax},
		{"rate", o.Rate, 1, RateMax},
	} {
		if !(c.v >= c.min && c.v <= c.max) {
			return fmt.Errorf("--%s: %v is outside %v to %v", c.name, c.v, c.min, c.max)
		}
	}
	if o.Workloads == nil {
		o.Workloads = Workloads()
	}
	if err := known("--workload", o.Workloads, Workloads()); err != nil {
		return err
	}
	return o.checkFaults()
}

func (o *Options) checkFaults() error {
	switch {
	case len(o.Addrs) > 0 && o.Faults != nil && !slices.Equal(o.Faults, []string{NoFaults}):
		return fmt.Errorf("--faults: cannot inject faults into a cluster given with --addrs")
	case len(o.Addrs) > 0:
		o.Faults = []string{NoFaults}
	case o.Faults == nil:
		o.Faults = possible(o.Nodes)
	}
	if slices.Equal(o.Faults, []string{NoFaults}) {
		return nil
	}
	if err := known("--faults", o.Faults, Faults()); err != nil {
		return fmt.Errorf("%w; or %s alone", err, NoFaults)
	}
	for _, f := range o.Faults {
		if !slices.Contains(possible(o.Nodes), f) {
			return fmt.Errorf("--faults: %s is not available on this system with %d nodes", f, o.Nodes)
		}
	}
	return nil
}

// spares returns the number of nodes that join during the run.
func (o *Options) spares() int {
	if slices.Contains(o.Faults, "membership") {
		return Spares
	}
	return 0
}

// possible returns the fault classes available on this system with this many nodes.
func possible(nodes int) (names []string) {
	for _, c := range classes {
		roomForRingChanges := nodes > 2 && nodes+Spares <= NodesMax
		switch {
		case c.name == "pause" && !process.CanPause:
		case c.track == onLinks && nodes <= 1:
		case c.track == onRing && !roomForRingChanges:
		default:
			names = append(names, c.name)
		}
	}
	return names
}

func known(flag string, given, all []string) error {
	if len(given) == 0 {
		return fmt.Errorf("%s: empty; choose from %s", flag, strings.Join(all, ", "))
	}
	for _, g := range given {
		if !slices.Contains(all, g) {
			return fmt.Errorf("%s: %q is not one of %s", flag, g, strings.Join(all, ", "))
		}
	}
	return nil
}
