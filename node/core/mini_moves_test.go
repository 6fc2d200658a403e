package core

import (
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/hashring/planner"
)

// TestMiniMoves plays short random runs in which places move between stores amid all the
// rest: they are begun, given up, and end, while stores lose their disks and others take
// their places. Strict reads miss nothing and never go backwards, and in the end nothing
// moves any more, nobody holds what is not its own, and nothing that was acked is lost.
//
//	CORE_SEED=17 go test ./node/core -run TestMiniMoves -v
//	CORE_RUNS=100000 go test ./node/core -run TestMiniMoves
func TestMiniMoves(t *testing.T) {
	if s := os.Getenv("CORE_SEED"); s != "" {
		seed, err := strconv.ParseUint(s, 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		m, _, err := playFills(seed, true, true)
		t.Log("\n" + strings.Join(m.w.log, "\n"))
		if err != nil {
			t.Fatal(err)
		}
		return
	}
	runs := uint64(300)
	if s := os.Getenv("CORE_RUNS"); s != "" {
		runs, _ = strconv.ParseUint(s, 10, 64)
	}
	var next, begun, gone, dropped, shorter, acked, reads atomic.Uint64
	var wg sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		wg.Go(func() {
			for seed := next.Add(1); seed <= runs && !t.Failed(); seed = next.Add(1) {
				m, w, err := playFills(seed, false, true)
				if err != nil {
					t.Errorf("seed %d: %v\nplay it again: CORE_SEED=%d go test ./node/core -run TestMiniMoves -v", seed, err, seed)
				}
				begun.Add(uint64(w.begun))
				for _, s := range w.steps {
					switch _, kind, _ := strings.Cut(s, " "); hashring.PlaceKind(kind) {
					case hashring.PlaceGone:
						gone.Add(1)
					case hashring.PlaceDropped:
						dropped.Add(1)
					case hashring.PlaceShorter:
						shorter.Add(1)
					}
				}
				acked.Add(uint64(m.reached.Acked))
				reads.Add(uint64(m.reached.Reads))
			}
		})
	}
	wg.Wait()
	t.Logf("%d runs: %d moves begun, %d ended, %d lists shorter, %d times data was dropped, %d writes acked, %d reads",
		runs, begun.Load(), gone.Load(), shorter.Load(), dropped.Load(), acked.Load(), reads.Load())
	if !t.Failed() && runs >= 100 && (gone.Load() < runs/3 || shorter.Load() < runs/50 || dropped.Load() < runs || acked.Load() < runs) {
		t.Error("too little has happened")
	}
}

// stir begins a move, or gives one up, or changes how many replicas there are.
func (w *miniFills) stir(m *mini) {
	r := m.w.rng
	if r.IntN(4) == 0 {
		w.resize(r.IntN(3))
		return
	}
	p := r.IntN(len(w.ring.Partitions))
	partition := &w.ring.Partitions[p]
	c := hashring.PlaceChange{Partition: uint32(p), Epoch: partition.PlanEpoch()}
	if at := partition.Moving; at != nil {
		if r.IntN(3) > 0 {
			return
		}
		c.Kind = hashring.PlaceAbort
		c.From = at.From
		c.To = at.To
	} else {
		c.Kind, c.From, c.To = hashring.PlaceCopy, partition.Replicas[r.IntN(len(partition.Replicas))], m.anyNode().sid
	}
	if w.command(hashring.Command{Kind: hashring.KindPlaces, Places: &hashring.Places{Changes: []hashring.PlaceChange{c}}}) == nil {
		w.note("partition %d: %s from %s to %s", p, c.Kind, c.From.Short(), c.To.Short())
		if c.Kind == hashring.PlaceCopy {
			w.begun++
		}
	}
}

// resize asks for more or fewer replicas, and begins with what that needs.
func (w *miniFills) resize(replicas int) {
	c := hashring.SetReplicas{Replicas: 3 + replicas}
	if w.command(hashring.Command{Kind: hashring.KindSetReplicas, SetReplicas: &c}) == nil {
		w.note("%d replicas", c.Replicas)
	}
	plan := planner.Balance(w.ring.State, planner.Aims{})
	for _, c := range plan.Changes {
		if c.Kind == hashring.PlaceLeave && w.command(hashring.Command{
			Kind:   hashring.KindPlaces,
			Places: &hashring.Places{Changes: []hashring.PlaceChange{c}},
		}) == nil {
			w.note("partition %d gives up %s", c.Partition, c.From.Short())
		}
	}
	for _, pl := range plan.Grow {
		if w.command(hashring.Command{Kind: hashring.KindGrow, Grow: &hashring.Grow{Places: []hashring.Place{pl}}}) == nil {
			w.note("partition %d grows by %s", pl.Partition, pl.SID.Short())
		}
	}
}
