package scrub

import (
	"errors"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
)

// A slice of rows takes a few milliseconds to read, and a tenth of that to add up in the shard.
const (
	sliceRows  = 2048
	sliceBytes = 256 << 10
)

// turn is the scrub of one partition.
type turn struct {
	c         *Scrubber
	partition *kernel.Partition
	regular   bool // it is not one that other work has asked for
	began     time.Duration
	stampMS   int64
	waiting   func() // the next slice, while the quarantine is crowded
	failed    bool   // a read has failed, and not because of damage, which has its own repair
}

func (c *Scrubber) begin(p *kernel.Partition, regular bool) {
	t := &turn{c: c, partition: p, regular: regular, began: c.Mono(), stampMS: c.stampMS()}
	c.turn = t
	if regular {
		t.checkLog(0)
	} else {
		t.checkEventual()
	}
}

// pay runs the next slice when the pacer grants it. The slice must call charge.
func (t *turn) pay(slice func()) {
	if t.c.Quarantine.Crowded() {
		t.waiting = slice
		return
	}
	t.c.Pacer.Pay(antientropy.ClassScrub, sliceBytes, slice)
}

func (t *turn) resume() {
	if slice := t.waiting; slice != nil {
		t.waiting = nil
		t.pay(slice)
	}
}

// charge replaces the estimate that pay has paid by the bytes that the slice has read.
func (t *turn) charge(bytes uint64) {
	t.c.Pacer.Charge(antientropy.ClassScrub, int64(bytes)-sliceBytes)
	t.c.read += bytes
}

// load reads a slice that has been paid for.
func (t *turn) load(q step.Query, then func(*step.Loaded)) {
	t.c.Load(step.Load{Partition: t.partition.ID(), MaxRows: sliceRows, MaxBytes: sliceBytes, Query: q}, func(l *step.Loaded) {
		if l.Err != nil {
			t.c.Stats().Repair.ReadErrors++
		}
		t.noteError(l.Err)
		then(l)
	})
}

func (t *turn) noteError(err error) {
	if err != nil && !errors.Is(err, step.ErrCorrupt) {
		t.failed = true
	}
}

// checkLog checks as much of the value log as falls to one partition, of which it has checked some bytes already. So the
// store's partitions get through the log together in one pass.
func (t *turn) checkLog(checked uint64) {
	t.pay(func() {
		t.load(step.ScrubLogQuery{}, func(l *step.Loaded) {
			t.charge(l.Scrub.Bytes)
			t.c.onFindings(l.Scrub.Findings)
			checked += l.Scrub.Bytes
			if l.More && l.Err == nil && checked <= l.Scrub.LogBytes/t.c.placesOfStore() {
				t.checkLog(checked)
			} else {
				t.checkEventual()
			}
		})
	})
}

// onFindings hurries all partitions if the log has shown new damage, since any of them may have values there.
func (c *Scrubber) onFindings(findings uint64) {
	if findings <= c.findings {
		return
	}
	c.findings = findings
	for _, p := range c.held() {
		p.Scrub.Soon = true
	}
}

// placesOfStore returns the number of partitions in which this store has a place, and at least 1.
func (c *Scrubber) placesOfStore() (places uint64) {
	for p := range c.Ring().Partitions {
		if kernel.Contains(c.Ring().Partitions[p].Replicas, c.Self()) {
			places++
		}
	}
	return max(places, 1)
}

// checkStrong is the last step of a turn.
func (t *turn) checkStrong() {
	if !t.c.strong.Holds(t.partition.ID()) {
		t.c.onTurnEnded()
		return
	}
	t.pay(func() {
		t.c.strong.ScrubSlice(t.partition.ID(), func(l *step.Loaded) {
			t.charge(l.Scrub.Bytes)
			t.noteError(l.Err)
			if l.More && l.Err == nil {
				t.checkStrong()
			} else {
				t.c.onTurnEnded()
			}
		})
	})
}
