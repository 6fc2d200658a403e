package hashring

import (
	"fmt"
	"slices"
	"strings"
)

func (st *stage) plan() Plan {
	return PlanBalance(st.s, Aims{Alive: st.alive, Gone: func(sid SID) bool { return st.gone[sid] }})
}

// settle carries out plans until there is nothing to do, and shows the stores.
func (st *stage) settle([]string) (out string) {
	moves := 0
	do := apply(func(_ *State, c Command) *State { out += st.apply(c); return st.s })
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
	part := &st.s.Partitions[p]
	return st.apply(placesCommand(PlaceChange{uint32(p), part.PlanEpoch(), PlaceJoint, part.Moving.From, part.Moving.To, part.Session}))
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
	return st.apply(Command{Kind: KindSilence, Silence: &Silence{SID: sid, Boot: 1, SinceMS: 1}})
}

// returned STORE: it answers again, and has handed over what it held.
func (st *stage) returned(words []string) (out string) {
	sid := sidOf(words[0])
	delete(st.down, sid)
	delete(st.gone, sid)
	for p := range st.s.Partitions {
		if part := &st.s.Partitions[p]; slices.Contains(part.Absent, sid) {
			out += st.apply(placesCommand(PlaceChange{Partition: uint32(p), Epoch: part.PlanEpoch(), Kind: PlaceReturned, From: sid}))
		}
	}
	return out
}

// capacity STORE HUNDREDTHS: it starts again with another capacity.
func (st *stage) capacity(words []string) string {
	i, ok := st.s.find(sidOf(words[0]))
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
	f := ForecastBalance(st.s, Aims{Alive: st.alive, Gone: func(sid SID) bool { return st.gone[sid] }}, Disks{
		Bytes: func(uint32) int64 { return int64(number(words[0])) },
		Free:  func(SID) (int64, bool) { return free, true },
	})
	var out strings.Builder
	fmt.Fprintf(&out, "%d moves, %d bytes\n", len(f.Moves), f.Bytes)
	for i := range f.Stores {
		part := &f.Stores[i]
		fmt.Fprintf(&out, "%s: %d places, then %d; %d bytes in, %d out, %d free at worst\n", st.s.nodeName(part.SID), part.Before, part.After, part.In, part.Out, *part.Free)
	}
	if len(f.Exposed) > 0 {
		fmt.Fprintf(&out, "one more store lost would stop %v\n", f.Exposed)
	}
	for _, r := range f.Refusals {
		fmt.Fprintln(&out, r)
	}
	return out.String()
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
