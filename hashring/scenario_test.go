package hashring

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/quoratedb/quorate/internal/testing/golden"
)

var scenarios = golden.Scenarios{Glob: "testdata/scenarios/*.txt", Min: 6, Start: startScenario}

// Package golden describes the file format, and the commands map lists the commands.
// Before you accept new output, remember that a change to Claim needs a new feature level.
func TestScenarios(t *testing.T) { scenarios.Run(t) }

func startScenario(_ *testing.T, out *strings.Builder) golden.Interpreter {
	st := &stage{replicas: 3, s: &State{}, down: map[SID]bool{}}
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
	s        *State
	down     map[SID]bool
}

// commands holds each command with its minimum number of arguments.
var commands = map[string]struct {
	words int
	do    func(st *stage, words []string) string
}{
	"replicas":      {1, func(st *stage, w []string) string { st.replicas = number(w[0]); return "" }},
	"stores":        {1, (*stage).stores},
	"first-ring":    {1, func(st *stage, w []string) string { return st.firstRing(number(w[0])) }},
	"join":          {1, (*stage).stores}, // a store that comes after the first ring
	"ring":          {0, func(st *stage, _ []string) string { return st.s.Picture() }},
	"down":          {1, func(st *stage, w []string) string { st.down[sidOf(w[0])] = true; return "" }},
	"up":            {1, func(st *stage, w []string) string { delete(st.down, sidOf(w[0])); return "" }},
	"set":           {2, (*stage).set},
	"bucket":        {2, (*stage).bucket},
	"preference":    {2, (*stage).preference},
	"stop-check":    {1, (*stage).stopCheck},
	"voters":        {0, (*stage).voters},
	"replace":       {2, (*stage).replace},
	"filled":        {3, (*stage).filled},
	"purge":         {4, (*stage).purge},
	"quorum":        {2, (*stage).quorum},
	"successor":     {1, (*stage).successor},
	"strong-bucket": {1, (*stage).strongBucket},
	"drop-bucket":   {1, (*stage).dropBucket},
	"strong":        {3, (*stage).strong},
	"strong-at":     {4, (*stage).strongAt},
	"plan-force":    {0, (*stage).planForce},
	"force":         {1, (*stage).force},
}

func number(word string) int {
	n, err := strconv.Atoi(word)
	if err != nil {
		return -1 // the command refuses it
	}
	return n
}

func (st *stage) apply(c Command) string {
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

// replace OLD NEW: the node of OLD runs on NEW now.
func (st *stage) replace(words []string) string {
	old := Store{Node: words[0], Boot: 1}
	if i, ok := st.s.StoreIndex(sidOf(words[0])); ok {
		old = st.s.Stores[i]
	}
	fresh := storeOf(words[1], old.Zone)
	if i, ok := st.s.StoreIndex(fresh.SID); ok {
		fresh.Boot = st.s.Stores[i].Boot
	}
	fresh.Node = old.Node
	return st.apply(Command{Kind: KindReplaceStore, ReplaceStore: &ReplaceStore{Old: sidOf(words[0]), Boot: old.Boot, Store: fresh}})
}

// filled STORE SESSION PARTITION...
func (st *stage) filled(words []string) string {
	c := &FilledPlaces{}
	for _, word := range words[2:] {
		p := number(word)
		pl := Place{Partition: uint32(p), SID: sidOf(words[0]), Session: uint64(number(words[1]))}
		if p < len(st.s.Partitions) {
			pl.Epoch = st.s.Partitions[p].PlanEpoch()
		}
		c.Places = append(c.Places, pl)
	}
	return st.apply(Command{Kind: KindFilled, Filled: c})
}

// purge PARTITION GENERATION MS ACTOR:COUNTER...
func (st *stage) purge(words []string) string {
	c := &PurgeRound{Partition: uint32(number(words[0])), Generation: uint64(number(words[1])), TimeMS: int64(number(words[2]))}
	for _, word := range words[3:] {
		actor, counter, _ := strings.Cut(word, ":")
		c.Clock = append(c.Clock, Dot{uint64(number(actor)), uint64(number(counter))})
	}
	if int(c.Partition) < len(st.s.Partitions) {
		c.Epoch = st.s.Partitions[c.Partition].PlanEpoch()
	}
	return st.apply(Command{Kind: KindPurge, Purge: &PurgeRounds{[]PurgeRound{*c}}})
}

// quorum PARTITION N
func (st *stage) quorum(words []string) string {
	p, n := uint32(number(words[0])), number(words[1])
	r := NewRing(st.s)
	read, write := r.Quorum(p, n)
	return fmt.Sprintf("full: %s; r=%d w=%d\n", st.s.names(r.Filled(p, n)), read, write)
}

func (st *stage) successor(words []string) string {
	sid, ok := NewRing(st.s).Successor(sidOf(words[0]))
	return fmt.Sprintf("%s %t\n", strings.TrimRight(string(sid[:]), "\x00"), ok)
}

func (st *stage) firstRing(partitions int) string {
	out := st.apply(Command{Kind: KindFirstRing, FirstRing: &FirstRing{partitions, sids(st.s.Stores)}})
	if out != "" {
		return out
	}
	return st.s.Picture()
}

func (st *stage) set(words []string) string {
	return st.apply(Command{Kind: KindSetStoreState, SetStoreState: &SetStoreState{SID: sidOf(words[0]), State: StoreState(words[1])}})
}

// bucket NAME N makes a bucket.
func (st *stage) bucket(words []string) string {
	return st.apply(Command{Kind: KindCreateBucket, CreateBucket: &Bucket{Name: words[0], N: number(words[1])}})
}

func (st *stage) alive(sid SID) bool { return !st.down[sid] }

// preference PARTITION N
func (st *stage) preference(words []string) string {
	return NewRing(st.s).PreferenceString(uint32(number(words[0])), number(words[1]), st.alive) + "\n"
}

func (st *stage) voters([]string) string {
	return fmt.Sprintln(st.s.names(Voters(st.s, st.alive, nil)))
}

// Wrong output and unknown commands must fail a scenario.
func TestScenariosCanFail(t *testing.T) {
	for _, script := range []string{"> stores a b c\n> first-ring 4\nnonsense\n", "> stores a\n> voters\nb\n"} {
		if scenarios.Play(t, script) == script {
			t.Errorf("the wrong scenario %q passed, want it to fail", script)
		}
	}
	if startScenario(t, new(strings.Builder))("dance", nil) {
		t.Error("an unknown command was accepted")
	}
}

// stop-check STORE...
func (st *stage) stopCheck(words []string) string {
	var stop []SID
	for _, word := range words {
		stop = append(stop, sidOf(word))
	}
	r := NewRing(st.s)
	each := r.StopEach(st.alive)
	for _, store := range st.s.Stores {
		one := r.StopCheck(st.alive, []SID{store.SID})
		if want := len(slices.Compact(slices.Sorted(slices.Values(slices.Concat(one.Eventual, one.Strong))))); each[store.SID] != want {
			return fmt.Sprintf("StopEach counts %d partitions for %s, and StopCheck %d\n", each[store.SID], store.Node, want)
		}
	}
	c := r.StopCheck(st.alive, stop)
	return fmt.Sprintf("safe %t; eventual %v, strong %v, already %v\n", c.Safe(), c.Eventual, c.Strong, c.Already)
}
