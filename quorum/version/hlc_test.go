package version

import (
	"testing"
	"time"
)

func TestStampsOrderWritesWithinAMillisecond(t *testing.T) {
	const second = 1_800_000_000 * time.Second
	busy, idle := NewClock(0), NewClock(0)
	var first HLC
	for range 100 {
		first, _ = busy.Next(HLCAt(second+100*time.Microsecond), 0)
	}
	last, _ := idle.Next(HLCAt(second+400*time.Microsecond), 0)
	if last <= first || last.MS() != second.Milliseconds() {
		t.Errorf("a write 0.3 ms after one with the stamp %d got %d", first, last)
	}
}

func TestResumeAfter(t *testing.T) {
	const stopped = 1_800_000_000 * time.Second
	before := NewClock(0)
	before.Next(HLCAt(stopped), 0)
	for _, c := range []struct {
		name        string
		start, want time.Duration
	}{
		{"a start at once", stopped, 251 * time.Millisecond},
		{"a start after 200 ms", stopped + 200*time.Millisecond, 51 * time.Millisecond},
		{"a start after a second", stopped + time.Second, 0},
		{"a clock that was set back by an hour", stopped - time.Hour, 0},
	} {
		if got := ResumeAfter(before.Bound(), c.start); got != c.want {
			t.Errorf("%s: waits %v, want %v", c.name, got, c.want)
		}
	}
}
