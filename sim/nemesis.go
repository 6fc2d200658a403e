package sim

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"time"
)

// Fault is one injected fault. All faults are generated before the run starts, so that a replay can leave
// some out.
type Fault struct {
	ID    int
	At    time.Duration // virtual
	For   time.Duration // 0: instantaneous
	Class string
	Nodes []string
	Params

	nodes  []int
	seed   uint64 // for random choices while the fault is active
	undo   []func()
	active bool
}

// Params says how hard a fault strikes. A class sets those that it needs, mostly one.
type Params struct {
	Probability  float64 `json:"probability,omitzero"` // with which each message is hit
	DelaySeconds float64 `json:"delay_seconds,omitzero"`
	Factor       float64 `json:"factor,omitzero"`    // of the load, or of a clock's rate
	OffsetMS     int64   `json:"offset_ms,omitzero"` // of a wall clock
	Moves        int     `json:"moves,omitzero"`     // how often something moves while the fault lasts
	Partition    int     `json:"partition,omitzero"`
	Replicas     int     `json:"replicas,omitzero"`
	Zone         int     `json:"zone,omitzero"` // from 1

	PowerLost bool `json:"power_lost,omitzero"` // the machine goes down, not only the process
	Suspends  bool `json:"suspends,omitzero"`   // a paused process's clocks stop too
	CutOff    bool `json:"cut_off,omitzero"`    // a silent machine keeps running
	Inbound   bool `json:"inbound,omitzero"`    // the cut links lead to the node, not from it
	Drains    bool `json:"drains,omitzero"`
	Updates   bool `json:"updates,omitzero"` // a bucket is changed instead of created
}

// String lists the parameters that are set, such as "probability=0.25" or "drains".
func (p Params) String() string {
	var set []string
	for field, value := range reflect.ValueOf(p).Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		switch {
		case value.IsZero():
		case value.Kind() == reflect.Bool:
			set = append(set, name)
		case value.CanFloat():
			set = append(set, fmt.Sprintf("%s=%.3g", name, value.Float()))
		default:
			set = append(set, fmt.Sprintf("%s=%d", name, value.Int()))
		}
	}
	return strings.Join(set, " ")
}

func (p Params) delay() time.Duration { return time.Duration(p.DelaySeconds * float64(time.Second)) }

// MarshalJSON encodes times in seconds.
func (f Fault) MarshalJSON() ([]byte, error) {
	return json.Marshal(struct {
		ID    int      `json:"id"`
		At    float64  `json:"at_seconds"`
		For   float64  `json:"for_seconds"`
		Class string   `json:"class"`
		Nodes []string `json:"nodes,omitempty"`
		Params
	}{f.ID, f.At.Seconds(), f.For.Seconds(), f.Class, f.Nodes, f.Params})
}

func (f *Fault) String() string {
	s := fmt.Sprintf("#%d at %v for %v: %s %v", f.ID, f.At.Round(time.Millisecond), f.For.Round(time.Millisecond), f.Class, f.Nodes)
	return strings.TrimSpace(s + " " + f.Params.String())
}

// class is a kind of fault.
type class struct {
	name  string
	about string
	off   bool // runs only when named
	least int  // minimum number of nodes
	draw  func(f *Fault, r *rand.Rand, d *Draw)
	begin func(w *World, f *Fault)
}

// nemesis injects the faults.
type nemesis struct {
	faults []*Fault
	byName map[string]*class
	begun  int
}

func (d *Draw) drawFaults(o *Options, r *rand.Rand) {
	always := moveFaults[r.IntN(len(moveFaults))].name // ownership changes in every run
	delays := stream(o.Seed, forDelays)                // not r, which would change the rest of every seed's configuration
	for i := range classes {
		c := &classes[i]
		coin := r
		if i >= len(classes)-len(delayFaults)-len(zoneFaults) {
			coin = delays
		}
		on := coin.IntN(2) == 0 && !c.off || c.name == always
		if o.Faults != nil {
			on = slices.Contains(o.Faults, c.name)
		}
		if on && d.Nodes >= c.least && (d.Zones > 0 || !isZoneFault(c.name)) {
			d.Faults = append(d.Faults, c.name)
		}
	}
	slices.Sort(d.Faults)
}

// plan generates and schedules the faults.
func (s *nemesis) plan(w *World) {
	s.byName = map[string]*class{}
	for i := range classes {
		s.byName[classes[i].name] = &classes[i]
	}
	d := &w.draw
	if len(d.Faults) == 0 {
		return
	}
	r := stream(w.opt.Seed, forFaults)
	for at := between(r, 2*time.Second,
		d.FaultEvery+2*time.Second); at < w.opt.Duration; at += between(r, d.FaultEvery/2, d.FaultEvery*3/2) {
		f := &Fault{ID: len(s.faults) + 1, At: at, Class: d.Faults[r.IntN(len(d.Faults))], seed: r.Uint64()}
		own := rand.New(rand.NewPCG(f.seed, 1)) // separate, so that changing one class does not affect the others
		s.byName[f.Class].draw(f, own, d)
		for _, i := range f.nodes {
			f.Nodes = append(f.Nodes, fmt.Sprintf("n%d", i+1))
		}
		s.faults = append(s.faults, f)
	}
	for _, f := range s.faults {
		if !w.opt.HasKeep || slices.Contains(w.opt.Keep, f.ID) {
			w.queue.put(event{at: f.At, kind: evFault, p: f})
		}
	}
}

// turn begins or ends a fault.
func (s *nemesis) turn(w *World, f *Fault, begins bool) {
	if !begins {
		s.end(w, f)
		return
	}
	s.begun++
	f.active = true
	w.note("FAULT %v", f)
	s.byName[f.Class].begin(w, f)
	if f.For > 0 && len(f.undo) > 0 {
		w.after(f.For, event{kind: evFault, p: f, x: 1})
	} else if f.For == 0 {
		f.active = false
	}
}

func (s *nemesis) end(w *World, f *Fault) {
	if !f.active {
		return
	}
	w.note("FAULT #%d ends", f.ID)
	f.active = false
	undo := f.undo
	f.undo = nil
	for i := len(undo) - 1; i >= 0; i-- {
		undo[i]()
	}
}

// later calls do after d if the fault is still active.
func (f *Fault) later(w *World, d time.Duration, do func()) {
	w.do(d, func() {
		if f.active {
			do()
		}
	})
}

func (f *Fault) undone(do func()) { f.undo = append(f.undo, do) }

// heal ends all faults and undoes their remaining effects.
func (w *World) heal() {
	w.note("HEAL")
	for _, f := range w.nemesis.faults {
		w.nemesis.end(w, f)
	}
	w.wire = wireFaults{}
	w.endDelays()
	w.load.boost = 1
	w.load.requestLost = 0
	w.load.replyLost = 0
	w.load.hasty = false
	for _, n := range w.nodes {
		for n.paused > 0 {
			n.resume()
		}
		if n.clock.halted {
			n.clock.setHalted(w.now, false)
		}
		n.clock.setRate(w.now, 1)
		n.slow = 1
		n.tiny = false
		n.disk.stalled = 0
		n.disk.eio = false
		n.disk.noticeDelay = 0
		n.view.lies = nil
		n.start()
	}
}

// some returns k distinct random nodes.
func some(r *rand.Rand, d *Draw, k int) []int {
	return r.Perm(d.Nodes)[:min(k, d.Nodes)]
}

// lasting returns a random duration: usually below short, sometimes up to most.
func lasting(r *rand.Rand, short, most time.Duration) time.Duration {
	if r.IntN(4) == 0 {
		return between(r, short, most)
	}
	return between(r, short/20, short)
}

func chance(r *rand.Rand, p float64) bool { return p > 0 && r.Float64() < p }
