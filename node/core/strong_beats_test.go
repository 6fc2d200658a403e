package core

import (
	"testing"
	"time"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/strong"
)

// Two idle stores exchange one message per interval, however many partitions they share, and no primary is
// reported silent.
func TestStrongBeatsGoByPair(t *testing.T) {
	const partitions, seconds = 60, 20
	w := newStrongWorld(t, "abcd", partitions)
	w.active()
	w.run(3e9)
	epochs := w.ring.Version
	sent := map[[2]*wnode]int{}
	w.fate = func(from, to *wnode, m step.Message) fate {

		if m.Kind() == step.MsgBeats || m.Kind() == step.MsgStrong {
			sent[[2]*wnode{from, to}]++
		}
		return deliver
	}
	w.run(seconds * time.Second)
	if w.ring.Version != epochs {
		t.Error("the ring changed at rest")
	}
	most := int(seconds * time.Second / (&strong.Options{}).IdleBeat())
	for pair, n := range sent {
		if n > most+1 {
			t.Errorf("%s said %d messages to %s in %d s", pair[0].name, n, pair[1].name, seconds)
		}
	}

}

// A dead store's partitions get their next primaries as soon as before.
func TestStrongBeatsStop(t *testing.T) {
	w := newStrongWorld(t, "abc", 30)
	w.active()
	w.run(5e9)
	w.crash(w.node("a"), false)
	began := w.now
	w.until("other primaries", func() bool {
		for p := range w.ring.Partitions {
			if partition := &w.ring.Partitions[p]; partition.Primary == sidOf("a") || !partition.Strong.Activated {
				return false
			}
		}
		return true
	})
	if took := w.now - began; took > 2500*time.Millisecond {
		t.Errorf("the failover took %v, want at most 2.5 s", took)
	}
}
