package core

import (
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/strong"
)

// Two idle stores exchange one message per interval, however many partitions they share, and no primary is
// reported silent. Below the feature level each partition sends its own heartbeats.
func TestStrongBeatsGoByPair(t *testing.T) {
	const partitions, seconds = 60, 20
	for _, level := range []uint16{hashring.FeatureMoves, hashring.FeatureMoves - 1} {
		w := newStrongWorldAt(t, "abcd", partitions, level, 0)
		w.active()
		w.run(3e9)
		epochs := w.ring.Version
		sent, together := map[[2]*wnode]int{}, 0
		w.fate = func(from, to *wnode, m *step.Message) fate {
			if m.Kind == step.MsgBeats {
				together++
			}
			if m.Kind == step.MsgBeats || m.Kind == step.MsgStrong {
				sent[[2]*wnode{from, to}]++
			}
			return deliver
		}
		w.run(seconds * time.Second)
		if w.ring.Version != epochs {
			t.Errorf("level %d: the ring changed at rest", level)
		}
		most := int(seconds * time.Second / (&strong.Options{}).CalmBeat())
		for pair, n := range sent {
			if level >= hashring.FeatureMoves && n > most+1 {
				t.Errorf("%s said %d messages to %s in %d s", pair[0].name, n, pair[1].name, seconds)
			}
		}
		if level < hashring.FeatureMoves && together > 0 {
			t.Errorf("level %d: %d messages of several partitions", level, together)
		}
	}
}

// A dead store's partitions get their next primaries as soon as before.
func TestStrongBeatsStop(t *testing.T) {
	w := newStrongWorldAt(t, "abc", 30, hashring.FeatureMoves, 0)
	w.active()
	w.run(5e9)
	w.crash(w.node("a"), false)
	began := w.now
	w.until("other primaries", func() bool {
		for p := range w.ring.Partitions {
			if part := &w.ring.Partitions[p]; part.Primary == sidOf("a") || !part.Strong.Activated {
				return false
			}
		}
		return true
	})
	if took := w.now - began; took > 2500*time.Millisecond {
		t.Errorf("it took %v", took)
	}
}

// Heartbeats from a store with another number of shards reach each shard that has one of
// their partitions, and that takes no others.
func TestStrongBeatsOfOtherShards(t *testing.T) {
	m := &step.Message{Kind: step.MsgBeats, Strong: []*strong.Message{{Partition: 4}, {Partition: 7}, {Partition: 13}}}
	for shard, want := range []bool{false, true, false} {
		if m.IsFor(shard, 3) != want {
			t.Errorf("shard %d of 3: %t", shard, !want)
		}
	}
	if !m.IsFor(0, 2) || !m.IsFor(1, 2) || !m.IsFor(0, 1) {
		t.Error("a shard hears nothing")
	}
}
