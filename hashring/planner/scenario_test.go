package planner

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/testing/golden"
)

var scenarios = golden.Scenarios{Glob: "testdata/scenarios/*.txt", Min: 20, Start: startScenario}

// Package golden describes the file format, and the commands map lists the commands.
func TestScenarios(t *testing.T) { scenarios.Run(t) }

func startScenario(_ *testing.T, out *strings.Builder) golden.Interpreter {
	st := &stage{replicas: 3, s: &hashring.State{}, down: map[hashring.SID]bool{}, gone: map[hashring.SID]bool{}}
	return func(name string, args []string) bool {
		c, ok := commands[name]
		if !ok || len(args) < c.words {
			return false
		}
		out.WriteString(c.do(st, args))
		return true
	}
}

// stage is the ring of one scenario and who is down in it.
type stage struct {
	replicas int
	s        *hashring.State
	down     map[hashring.SID]bool
	gone     map[hashring.SID]bool // permanently silent
}

// commands holds each command with its minimum number of arguments.
var commands = map[string]struct {
	words int
	do    func(st *stage, words []string) string
}{
	"replicas":     {1, func(st *stage, w []string) string { st.replicas = number(w[0]); return "" }},
	"stores":       {1, (*stage).stores},
	"first-ring":   {1, func(st *stage, w []string) string { return st.firstRing(number(w[0])) }},
	"join":         {1, (*stage).stores}, // a store that comes after the first ring
	"ring":         {0, func(st *stage, _ []string) string { return st.s.Picture() }},
	"down":         {1, func(st *stage, w []string) string { st.down[sidOf(w[0])] = true; return "" }},
	"up":           {1, func(st *stage, w []string) string { delete(st.down, sidOf(w[0])); return "" }},
	"set":          {2, func(st *stage, w []string) string { return st.apply(stateCommand(w[0], hashring.StoreState(w[1]))) }},
	"bucket":       {2, (*stage).bucket},
	"gone":         {1, (*stage).silent},
	"returned":     {1, (*stage).returned},
	"noted":        {1, (*stage).noted},
	"capacity":     {2, (*stage).capacity},
	"set-replicas": {1, (*stage).setReplicas},
	"plan":         {0, func(st *stage, _ []string) string { return st.plan().Picture(st.s) }},
	"begin":        {1, func(st *stage, w []string) string { return st.begin(number(w[0])) }},
	"joint":        {1, func(st *stage, w []string) string { return st.joint(number(w[0])) }},
	"grow":         {0, func(st *stage, _ []string) string { return st.apply(growCommand(st.plan().Grow...)) }},
	"filled":       {1, (*stage).filled},
	"settle":       {0, (*stage).settle},
	"forecast":     {2, (*stage).forecast},
	"stop-check":   {1, (*stage).stopCheck},
}

func number(word string) int {
	n, err := strconv.Atoi(word)
	if err != nil {
		return -1 // the command refuses it
	}
	return n
}

func (st *stage) apply(c hashring.Command) string {
	next, err := st.s.Apply(st.s.Version+1, c)
	if err != nil {
		return err.Error() + "\n"
	}
	st.s = next
	return ""
}

// stores registers name/zone words.
func (st *stage) stores(words []string) (out string) {
	if st.s.Version == 0 {
		out = st.apply(initCommand(st.replicas))
	}
	for _, word := range words {
		name, zone, _ := strings.Cut(word, "/")
		out += st.apply(registerCommand(storeOf(name, zone)))
	}
	return out
}

func (st *stage) firstRing(partitions int) string {
	out := st.apply(hashring.Command{
		Kind:      hashring.KindFirstRing,
		FirstRing: &hashring.FirstRing{Partitions: partitions, Stores: sids(st.s.Stores)},
	})
	if out != "" {
		return out
	}
	return st.s.Picture()
}

// bucket NAME N makes a bucket.
func (st *stage) bucket(words []string) string {
	return st.apply(hashring.Command{Kind: hashring.KindCreateBucket, CreateBucket: &hashring.Bucket{Name: words[0], N: number(words[1])}})
}

func (st *stage) alive(sid hashring.SID) bool { return !st.down[sid] }

// stop-check STORE...
func (st *stage) stopCheck(words []string) string {
	var stop []hashring.SID
	for _, word := range words {
		stop = append(stop, sidOf(word))
	}
	r := hashring.NewRing(st.s)
	each := r.StopEach(st.alive)
	for _, store := range st.s.Stores {
		one := r.StopCheck(st.alive, []hashring.SID{store.SID})
		if want := len(slices.Compact(slices.Sorted(slices.Values(slices.Concat(one.Eventual, one.Strong))))); each[store.SID] != want {
			return fmt.Sprintf("StopEach counts %d partitions for %s, and StopCheck %d\n", each[store.SID], store.Node, want)
		}
	}
	c := r.StopCheck(st.alive, stop)
	return fmt.Sprintf("safe %t; eventual %v, strong %v, already %v\n", c.Safe(), c.Eventual, c.Strong, c.Already)
}

func (st *stage) setReplicas(words []string) string {
	return st.apply(hashring.Command{Kind: hashring.KindSetReplicas, SetReplicas: &hashring.SetReplicas{Replicas: number(words[0])}})
}

// filled PARTITION...: the replicas that are building there become full.
func (st *stage) filled(words []string) string {
	var places []hashring.Place
	for _, word := range words {
		part := &st.s.Partitions[number(word)]
		places = append(places, hashring.Place{
			Partition: uint32(number(word)),
			Epoch:     part.PlanEpoch(),
			SID:       part.Building[0],
			Session:   part.Session,
		})
	}
	return st.apply(filledCommand(places...))
}

func (st *stage) aims() Aims {
	return Aims{Alive: st.alive, Gone: func(sid hashring.SID) bool { return st.gone[sid] }}
}

func (st *stage) plan() Plan {
	return Balance(st.s, st.aims())
}

// settle carries out plans until there is nothing to do, and shows the stores.
func (st *stage) settle([]string) (out string) {
	moves := 0
	do := apply(func(_ *hashring.State, c hashring.Command) *hashring.State { out += st.apply(c); return st.s })
	for out == "" {
		do.drop(st.s, st.alive)
		plan := st.plan()
		if plan.Empty() {
			break
		}
		moves += len(plan.Changes) + len(plan.Grow)
		do.carryOut(st.s, plan)
	}
	stores := strings.Split(st.s.Picture(), "\n")[1 : 1+len(st.s.Stores)]
	return out + fmt.Sprintf("%d changes, then:\n%s\n", moves, strings.Join(stores, "\n"))
}

// begin N: the first N changes of the plan begin.
func (st *stage) begin(n int) (out string) {
	changes := st.plan().Changes
	for _, c := range changes[:min(n, len(changes))] {
		out += st.apply(placesCommand(c))
	}
	return out
}

// joint PARTITION: the first pass of its move is complete.
func (st *stage) joint(p int) string {
	return st.apply(placesCommand(nextStage(st.s, uint32(p), hashring.PlaceJoint)))
}

// silent: gone STORE, for so long that others take its places.
func (st *stage) silent(words []string) string {
	sid := sidOf(words[0])
	st.down[sid], st.gone[sid] = true, true
	return ""
}

// noted STORE: it is down, and the ring says that it is silent.
func (st *stage) noted(words []string) string {
	sid := sidOf(words[0])
	st.down[sid] = true
	return st.apply(hashring.Command{Kind: hashring.KindSilence, Silence: &hashring.Silence{SID: sid, Boot: 1, SinceMS: 1}})
}

// returned STORE: it answers again, and has handed over what it held.
func (st *stage) returned(words []string) (out string) {
	sid := sidOf(words[0])
	delete(st.down, sid)
	delete(st.gone, sid)
	for p := range st.s.Partitions {
		if part := &st.s.Partitions[p]; slices.Contains(part.Absent, sid) {
			out += st.apply(placesCommand(hashring.PlaceChange{
				Partition: uint32(p),
				Epoch:     part.PlanEpoch(),
				Kind:      hashring.PlaceReturned,
				From:      sid,
			}))
		}
	}
	return out
}

// capacity STORE HUNDREDTHS: it starts again with another capacity.
func (st *stage) capacity(words []string) string {
	i, ok := st.s.StoreIndex(sidOf(words[0]))
	if !ok {
		return "no such store\n"
	}
	store := st.s.Stores[i]
	store.Capacity, store.Boot = uint32(number(words[1])), store.Boot+1
	return st.apply(registerCommand(store))
}

// forecast BYTES FREE: each replica of a partition has BYTES, each disk has FREE left.
func (st *stage) forecast(words []string) string {
	free := int64(number(words[1]))
	f := Predict(st.s, st.aims(), Disks{
		Bytes: func(uint32) int64 { return int64(number(words[0])) },
		Free:  func(hashring.SID) (int64, bool) { return free, true },
	})
	var out strings.Builder
	fmt.Fprintf(&out, "%d moves, %d bytes\n", len(f.Moves), f.Bytes)
	for i := range f.Stores {
		part := &f.Stores[i]
		fmt.Fprintf(&out, "%s: %d places, then %d; %d bytes in, %d out, %d free at worst\n",
			st.s.NodeName(part.SID), part.Before, part.After, part.In, part.Out, *part.Free)
	}
	if len(f.Exposed) > 0 {
		fmt.Fprintf(&out, "one more store lost would stop %v\n", f.Exposed)
	}
	for _, r := range f.Refusals {
		fmt.Fprintln(&out, r)
	}
	return out.String()
}
