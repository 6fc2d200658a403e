package sim

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/quoratedb/quorate/internal/bulk"
)

// Defaults and limits of a run.
const (
	DefaultNodes    = 5
	DefaultDuration = 10 * time.Minute
	MaxNodes        = 64 // sets of stores are 64-bit masks
	MaxDuration     = 24 * time.Hour
)

// Options configures one run. The seed decides everything else.
type Options struct {
	Seed     uint64
	Nodes    int           // 1..MaxNodes; 0: DefaultNodes
	Duration time.Duration // virtual length of the fault phase; 0: DefaultDuration
	// Workloads and Faults restrict the run to the given names (see the functions Workloads and
	// FaultClasses). If they are nil, the seed chooses.
	Workloads []string
	Faults    []string
	// If HasKeep is set, only the faults whose ids are in Keep happen. Shrunk runs use this.
	Keep    []int
	HasKeep bool
	// MaxOps limits the number of client operations; 0: no limit.
	MaxOps int
	// Story, if not nil, receives the event log, one line per event.
	Story io.Writer
	// KeepHistory puts the operations into the Result.
	KeepHistory bool
}

// UsageError reports an invalid option.
type UsageError struct{ text string }

func (e *UsageError) Error() string { return e.text }

func usage(format string, args ...any) error { return &UsageError{fmt.Sprintf(format, args...)} }

// fill applies the defaults and validates the options.
func (o *Options) fill() error {
	if o.Nodes == 0 {
		o.Nodes = DefaultNodes
	}
	if o.Duration == 0 {
		o.Duration = DefaultDuration
	}
	switch {
	case o.Nodes < 1 || o.Nodes > MaxNodes:
		return usage("the number of nodes, %d, is outside 1..%d", o.Nodes, MaxNodes)
	case o.Duration < time.Second || o.Duration > MaxDuration:
		return usage("a duration of %v is outside 1s..%v", o.Duration, MaxDuration)
	case o.MaxOps < 0:
		return usage("the operation limit, %d, is negative", o.MaxOps)
	}
	for _, f := range o.Faults {
		if f != none && !slices.ContainsFunc(classes, func(c class) bool { return c.name == f }) {
			return usage("no fault class %q; choose from %s", f, strings.Join(FaultClasses(), ", "))
		}
	}
	for _, w := range o.Workloads {
		if !slices.ContainsFunc(workloads, func(l workload) bool { return l.name == w }) {
			return usage("no workload %q; choose from %s", w, strings.Join(Workloads(), ", "))
		}
	}
	return nil
}

// none is the fault class that disables all faults.
const none = "none"

// Workloads returns the valid names for Options.Workloads.
func Workloads() (names []string) {
	for _, w := range workloads {
		names = append(names, w.name)
	}
	return names
}

// FaultClasses returns the valid names for Options.Faults. Those after "none" are off by default.
func FaultClasses() (names []string) {
	for _, c := range classes {
		if !c.off {
			names = append(names, c.name)
		}
	}
	names = append(names, none)
	for _, c := range classes {
		if c.off {
			names = append(names, c.name)
		}
	}
	return names
}

// AboutFault returns a one-line description of a fault class, or "" if it is unknown.
func AboutFault(name string) string {
	if i := slices.IndexFunc(classes, func(c class) bool { return c.name == name }); i >= 0 {
		return classes[i].about
	}
	return ""
}

// Draw is the random configuration of one run.
type Draw struct {
	Nodes      int            `json:"nodes"`
	Shards     int            `json:"shards"`
	Partitions int            `json:"partitions"`
	Replicas   int            `json:"replicas"`
	Rate       float64        `json:"rate"` // client operations per virtual second
	Clients    int            `json:"clients"`
	Keys       int            `json:"keys"` // active keys per workload
	Workloads  map[string]int `json:"workloads"`
	Faults     []string       `json:"faults"`
	FaultEvery time.Duration  `json:"fault_every_ns"` // on average
	NetDelay   time.Duration  `json:"net_delay_ns"`   // typical, one way
	NetTail    time.Duration  `json:"net_tail_ns"`    // extra delay for 1% of messages, at most
	RoundTrip  time.Duration  `json:"round_trip_ns"`  // steady, between any two nodes, besides NetDelay
	Zones      int            `json:"zones"`          // 0: the nodes name none
	ZoneTrip   time.Duration  `json:"zone_trip_ns"`   // between nodes of different zones, in place of RoundTrip
	SyncTime   time.Duration  `json:"sync_time_ns"`   // typical, per commit
	StepTime   time.Duration  `json:"step_time_ns"`   // CPU time per event
	DeadAfter  time.Duration  `json:"dead_after_ns"`  // gossip's failure timeout
	HintBytes  int64          `json:"hint_bytes"`     // 0: the default
	ValueSize  int            `json:"value_size"`     // padding of values
	Retry      float64        `json:"retry"`          // fraction of writes of unknown outcome that are retried
	PurgeEvery time.Duration  `json:"purge_every_ns"` // minimum interval between a partition's purge rounds
	ScrubEvery time.Duration  `json:"scrub_every_ns"` // period of a full scrub
	Idle       int            `json:"idle"`           // stores that start without a place
	KeyWrites  int            `json:"key_writes"`     // unanswered writes of one key above which it is throttled; 0: the default
	HotRate    float64        `json:"hot_rate"`       // requests per second that make a key hot
	Bursts     float64        `json:"bursts"`         // share of operations that a burst follows (bursts.go)
	Cache      time.Duration  `json:"cache_ns"`       // of the sloppy buckets
	BatchRows  int            `json:"batch_rows"`     // of a bulk transfer; 0: the default, with which a partition fits into one batch
	History    int            `json:"history"`        // changes that a store keeps for each partition and mode
	Strong     StrongDraw     `json:"strong"`
}

// bulkLimits makes the few keys of a run a large partition: it takes many batches and several windows.
func (d *Draw) bulkLimits() bulk.Limits {
	if d.BatchRows == 0 {
		return bulk.Limits{}
	}
	limits := bulk.DefaultLimits
	limits.BatchRows = d.BatchRows
	limits.BatchBytes = 1 << 10
	limits.Window = 3
	return limits
}

// draw derives the configuration from the seed.
func draw(o *Options) Draw {
	r := stream(o.Seed, forDraw)
	pick := func(d ...time.Duration) time.Duration { return d[r.IntN(len(d))] }
	d := Draw{
		Nodes:      o.Nodes,
		Shards:     1 + r.IntN(2),
		Partitions: 1 + r.IntN(12),
		Replicas:   min(3, o.Nodes),
		Rate:       12 + 6*r.Float64(),
		Clients:    3 + r.IntN(6),
		Keys:       []int{1, 2, 4, 8, 16}[r.IntN(5)],
		Workloads:  map[string]int{},
		FaultEvery: pick(4*time.Second, 6*time.Second, 8*time.Second, 8*time.Second),
		NetDelay:   pick(100*time.Microsecond, time.Millisecond, time.Millisecond, 20*time.Millisecond),
		NetTail:    pick(0, 5*time.Millisecond, 50*time.Millisecond, 300*time.Millisecond),
		SyncTime:   pick(150*time.Microsecond, 2*time.Millisecond, 10*time.Millisecond),
		StepTime:   pick(5*time.Microsecond, 30*time.Microsecond, 200*time.Microsecond),
		DeadAfter:  pick(2*time.Second, 5*time.Second, 8*time.Second),
		ValueSize:  []int{0, 0, 40, 400}[r.IntN(4)],
		Retry:      []float64{0, 0.3, 0.8}[r.IntN(3)],
		KeyWrites:  []int{0, 0, 0, 3, 8}[o.Seed%5],
		HotRate:    []float64{0.05, 0.05, 0.5, 200}[o.Seed%4], // not from r, which would change the runs of recorded seeds
		Bursts:     []float64{0.015, 0.015, 0.015, 0}[o.Seed%4],
		Cache:      []time.Duration{20 * time.Millisecond, 0, 3 * time.Second}[o.Seed%3],
		BatchRows:  []int{2, 1, 2, 5, 3, 8, 0}[o.Seed%7],
		History:    []int{4000, 4, 4000, 30, 200}[o.Seed/2%5],
	}
	if r.IntN(10) == 0 {
		d.Replicas = min(1+r.IntN(5), o.Nodes)
	}
	if r.IntN(8) == 0 {
		d.HintBytes = int64(200 + r.IntN(4000))
	}
	d.RoundTrip = drawRoundTrip(o)
	d.drawZones(o)
	d.drawWorkloads(o, r)
	d.drawFaults(o, r)
	d.PurgeEvery = pick(time.Second, 2*time.Second, 5*time.Second, 15*time.Second)
	d.ScrubEvery = pick(20*time.Second, time.Minute, 2*time.Minute)
	d.Strong.draw(r)
	d.Strong.On = d.hasStrong()
	if r.IntN(3) == 0 {
		d.Idle = r.IntN(1 + d.Nodes - d.Replicas)
	}
	return d
}
