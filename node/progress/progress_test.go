package progress

import (
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
)

func TestWhatCountsAsStalled(t *testing.T) {
	fill := func(partition int, done uint64) Job { return Job{Task: Fill, Partition: partition, Done: done} }
	queued := Job{Task: Fill, Partition: 9, Queued: true}
	for name, c := range map[string]struct {
		jobsAt  func(minute uint64) []Job
		stalled bool
	}{
		"nothing to do":             {func(uint64) []Job { return nil }, false},
		"slow work":                 {func(m uint64) []Job { return []Job{fill(1, m/4)} }, false},
		"no progress":               {func(uint64) []Job { return []Job{fill(1, 7)} }, true},
		"starting over":             {func(m uint64) []Job { return []Job{fill(1, m%3)} }, true},
		"one stuck beside another":  {func(m uint64) []Job { return []Job{fill(1, m), fill(2, 0)} }, true},
		"queued behind progress":    {func(m uint64) []Job { return []Job{queued, fill(1, m)} }, false},
		"queued behind short jobs":  {func(m uint64) []Job { return []Job{queued, fill(100+int(m), 0)} }, false},
		"queued beside a snapshot":  {func(m uint64) []Job { return []Job{queued, {Task: Snapshot, Done: m}} }, true},
		"queued behind nothing":     {func(uint64) []Job { return []Job{queued} }, true},
		"queued beside other tasks": {func(m uint64) []Job { return []Job{queued, {Task: Scrub, Done: m}} }, true},
	} {
		var tracker Tracker
		var reports Reports
		for minute := range uint64(60) {
			reports = tracker.Observe(time.Duration(minute)*time.Minute, c.jobsAt(minute))
		}
		if got := reports[Fill].Stalled(); got != c.stalled {
			t.Errorf("%s: stalled is %v after an hour, want %v", name, got, c.stalled)
		}
	}
}

func TestReportsNameTheJobThatHasWaitedLongest(t *testing.T) {
	silent := hashring.SID{7}
	stuck := Job{Task: Purge, Partition: 3, Left: 100, WaitsFor: silent}
	var first, second Tracker
	first.Observe(0, []Job{{Task: Purge, Partition: 2, Done: 10}})
	second.Observe(0, []Job{stuck})

	sum := first.Observe(time.Hour, []Job{{Task: Purge, Partition: 2, Done: 50, Left: 5}})
	other := second.Observe(time.Hour, []Job{stuck})
	sum.Add(&other)

	want := Report{Jobs: 2, Done: 40, Left: 105, Still: time.Hour, Partition: 3, WaitsFor: silent}
	if sum[Purge] != want {
		t.Errorf("got %+v, want %+v", sum[Purge], want)
	}
}
