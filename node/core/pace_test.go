package core

import (
	"fmt"
	"testing"
	"time"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// A refill at the floor goes on while clients suffer, at the floor's pace, and their
// requests are what the pacer hears of.
func TestRefillAtTheFloor(t *testing.T) {
	w := newRepairWorld(t, "abc", ringState("abc", 1, 3), func(w *world) {
		w.repairFloor, w.repairTarget = 1<<20, time.Microsecond // nothing is fast enough
		for i := range 3000 {
			for _, n := range w.nodes[1:] {
				w.keep(n, "strict", fmt.Sprint("key-", i), valueOf(7, uint64(i+1), string(make([]byte, 500))))
			}
		}
	})
	stop := false
	var load func()
	load = func() {
		if !stop {
			for _, n := range w.nodes {
				w.ask(n, &step.Request{Request: protocol.Request{
					Op:     protocol.OpPut,
					Bucket: "sloppy",
					Key:    []byte("k"),
					Value:  []byte("v"),
				}})
			}
			w.at(w.now+50*time.Millisecond, load)
		}
	}
	load()
	w.run(2 * time.Second)
	if s := w.nodes[1].core.Stats().Repair; s.P99 == 0 || s.Rate != 1<<20 {
		t.Errorf("want the clients' latency measured and the rate at its floor; stats: %+v", s)
	}
	began := w.now
	w.until("it has them all", func() bool { return len(w.node("a").disk.records) > 3000 })
	took := w.now - began
	stop = true
	t.Logf("1.7 MB within %v", took)
	if took < 1500*time.Millisecond || took > time.Minute { // read and shipped
		t.Errorf("1.7 MB took %v at 1 MiB a second", took)
	}
	w.run(time.Second)
	w.converge(30 * time.Second)
}
