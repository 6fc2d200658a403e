package sim

import (
	"math"
	"time"

	"github.com/quoratedb/quorate/internal/clustertime"
)

// epochMS is the wall clock at virtual time 0, in unix milliseconds.
const epochMS = 1_700_000_000_000

// clock models a machine's clocks. The monotonic clock runs at rate and stops while the machine is
// suspended. The wall clock follows it at an offset that faults change.
type clock struct {
	rate      float64
	true0     time.Duration // virtual time of the last change
	mono0     time.Duration // monotonic time at true0
	boot      time.Duration // monotonic time at virtual time 0
	offMS     int64         // wall clock offset
	aheadMS   int64         // furthest that a wall clock reading has been ahead
	halted    bool
	resumedAt time.Duration // virtual time at which the last suspension ended
	slept     time.Duration // total time suspended, which bootTime includes
}

// newClock returns an accurate clock for a machine that booted ago before the run.
func newClock(ago time.Duration) clock { return clock{rate: 1, mono0: ago, boot: ago} }

func (c *clock) mono(now time.Duration) time.Duration {
	switch {
	case c.halted:
		return c.mono0
	case c.rate == 1:
		return c.mono0 + now - c.true0
	}
	return c.mono0 + time.Duration(float64(now-c.true0)*c.rate)
}

// bootTime returns the time since boot, including suspensions.
func (c *clock) bootTime(now time.Duration) time.Duration {
	at := c.mono(now) + c.slept
	if c.halted {
		at += time.Duration(float64(now-c.true0) * c.rate)
	}
	return at
}

func (c *clock) wallMS(now time.Duration) int64 { return c.read(now).Wall.Milliseconds() }

// read returns the monotonic and the wall clock.
func (c *clock) read(now time.Duration) clustertime.Reading {
	mono := c.mono(now)
	wall := time.Duration(epochMS+c.offMS)*time.Millisecond + mono - c.boot
	c.aheadMS = max(c.aheadMS, wall.Milliseconds()-epochMS-now.Milliseconds())
	return clustertime.Reading{Mono: mono, Wall: wall}
}

// readBack returns what the clocks showed at the earlier time then, if they ran as they do now.
func (c *clock) readBack(now, then time.Duration) clustertime.Reading {
	r := c.read(now)
	since := r.Mono - c.mono(then)
	return clustertime.Reading{Mono: r.Mono - since, Wall: r.Wall - since}
}

// when returns the virtual time at which the monotonic clock reaches mono.
func (c *clock) when(mono time.Duration) time.Duration {
	if c.rate == 1 {
		return c.true0 + mono - c.mono0
	}
	return c.true0 + time.Duration(math.Ceil(float64(mono-c.mono0)/c.rate)) + 1
}

func (c *clock) setRate(now time.Duration, rate float64) {
	c.slept = c.bootTime(now) - c.mono(now)
	c.mono0 = c.mono(now)
	c.true0 = now
	c.rate = rate
}

// setHalted stops or resumes the clocks, as suspending a machine does.
func (c *clock) setHalted(now time.Duration, halted bool) {
	if c.halted {
		c.resumedAt = now
	}
	c.slept = c.bootTime(now) - c.mono(now)
	c.mono0 = c.mono(now)
	c.true0 = now
	c.halted = halted
}

// legalRate halves the drift when leases are on: they assume that rates differ by less than 10%.
func (w *World) legalRate(rate float64) float64 {
	if w.draw.Strong.Lease > 0 {
		return 1 + (rate-1)/2
	}
	return rate
}
