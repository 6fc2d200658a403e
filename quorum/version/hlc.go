package version

import "time"

// HLC is a hybrid logical clock stamp (Kulkarni et al. 2014): 48 bits of unix milliseconds, then 16 bits
// for the fraction of a millisecond, which also serve as the counter. It orders siblings for people and for
// last-write-wins buckets; safety never rests on it (E9).
type HLC uint64

// HLCFromMS returns the lowest stamp in a wall-clock millisecond.
func HLCFromMS(ms int64) HLC { return HLC(ms) << 16 }

// HLCAt returns the stamp of a time since 1970. It keeps the fraction of the millisecond, because a write can be
// acknowledged and the next begun at another node within one.
func HLCAt(wall time.Duration) HLC {
	fraction := (wall % time.Millisecond) << 16 / time.Millisecond
	return HLCFromMS(wall.Milliseconds()) + HLC(fraction)
}

// MS returns the stamp's wall-clock part in Unix milliseconds.
func (h HLC) MS() int64 { return int64(h >> 16) }

// Clock issues increasing stamps, even across a restart with an earlier wall clock. Every stamp is below
// Bound. The caller must make a new bound durable before it reveals a stamp above the old one.
type Clock struct {
	last  HLC
	bound HLC
}

// ReserveMS is how far ahead of the stamps the durable bound is moved: large
// enough that a busy store writes it a few times a second, small enough that a
// restart stays well within the skew that last-write-wins buckets allow (500 ms).
const ReserveMS = 250

// NewClock returns a clock that continues after the previous run's durable bound.
func NewClock(bound HLC) Clock { return Clock{last: bound, bound: bound} }

// ResumeAfter returns how long a process that starts at the time wall, since 1970, must wait before it stamps
// writes. Until its clock has passed the previous run's bound its stamps would be ahead, and would win over later
// writes at other nodes. If the bound is further ahead than was reserved, a clock is wrong, and nothing is gained
// by waiting.
func ResumeAfter(bound HLC, wall time.Duration) time.Duration {
	leadMS := bound.MS() - wall.Milliseconds()
	if leadMS < 0 || leadMS > ReserveMS {
		return 0
	}
	return time.Duration(leadMS+1) * time.Millisecond
}

// Next returns a stamp of at least now, above all earlier ones and above seen, the newest stamp that the write
// replaces. If reserve is true, Bound has grown and must be written in the same batch as the stamp.
func (c *Clock) Next(now, seen HLC) (h HLC, reserve bool) {
	c.last = max(c.last+1, seen+1, now)
	if c.last >= c.bound {
		c.bound = c.last + HLCFromMS(ReserveMS)
		reserve = true
	}
	return c.last, reserve
}

// Bound returns the upper bound that the caller must keep durable.
func (c *Clock) Bound() HLC { return c.bound }
