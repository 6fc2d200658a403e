package watch

import (
	"testing"
	"time"

	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/core/internal/kerneltest"
	"github.com/quoratedb/quorate/node/step"
)

// While one partition has no position, the others are not polled. They may be cut off meanwhile.
func TestALongWaitForOnePartitionSaysNothingOfTheOthers(t *testing.T) {
	for _, c := range []struct {
		wait        time.Duration
		unavailable int
	}{{heldAfter / 2, 0}, {time.Minute, 1}} {
		rig := kerneltest.New("a", kerneltest.State("abc"))
		o := &watch{c: New(rig.Kernel), partitions: make([]partition, 2)}
		early, late := &o.partitions[0], &o.partitions[1]
		answer := func(p *partition) { p.answered(&step.PollReply{Position: &step.Position{Open: true}}, o.c.Mono()) }

		answer(early)
		o.survey()
		rig.Control.Begin(step.Now{Mono: o.c.Mono() + c.wait})
		o.survey()
		answer(late)
		if got := o.survey().unavailable; got != c.unavailable {
			t.Errorf("after a wait of %v: got %d unavailable partitions, want %d", c.wait, got, c.unavailable)
		}
		if c.unavailable > 0 && early.nextKind() != step.PollNow {
			t.Errorf("after a wait of %v the next poll waits for a change, so the partition would stay unavailable", c.wait)
		}
		answer(early)
		if got := o.survey().unavailable; got != 0 {
			t.Errorf("after a wait of %v and an answer of each: got %d unavailable partitions, want 0", c.wait, got)
		}
	}
}

func TestRefusedScansLeaveTheirTurnsToOthers(t *testing.T) {
	const refused = watchWindow / kernel.BriefBytes
	o := &watch{partitions: make([]partition, refused+1)}
	for i := range o.partitions {
		o.partitions[i] = partition{at: step.Position{Scan: step.ScanLive}, scanning: pollTrack{limit: kernel.BriefBytes, failing: 1}}
	}
	healthy := &o.partitions[refused]
	healthy.scanning.failing = 0
	o.assignTurns()
	if !healthy.hasTurn {
		t.Errorf("a partition is not scanned behind %d whose scans fail", refused)
	}
}
