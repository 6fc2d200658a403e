package core

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/progress"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/version"
)

// purgeWorldWith returns three owners of one partition that all start with the given records.
func purgeWorldWith(t *testing.T, records int, object func(i int) *version.Object, prepare func(w *purgeWorld)) *purgeWorld {
	w := emptyPurgeWorld(t, "abc", 1, 1)
	prepare(w)
	for _, n := range w.nodes {
		for i := range records {
			w.keep(n, "sloppy", fmt.Sprint("kept-", i), object(i))
		}
		n.disk.counters = n.disk.count()
		w.start(n, true)
	}
	return w
}

func nthTombstone(i int) *version.Object {
	return version.Write(nil, nil, version.Sibling{Dot: version.Dot{Actor: 7, Counter: uint64(i + 1)}, Tombstone: true})
}

// Values that expire later and tombstones that are kept for retries cause no round, and are not read by one.
func TestPurgeReadsOnlyWhatIsDue(t *testing.T) {
	const muchLaterMS = 1 << 50
	w := purgeWorldWith(t, 200, func(i int) *version.Object {
		if i%2 == 0 {
			o := nthTombstone(i)
			o.Siblings[0].Request = [16]byte{1}
			o.Siblings[0].RetryUntilMS = muchLaterMS
			return o
		}
		o := valueOf(7, uint64(i+1), "v")
		o.Siblings[0].ExpiryMS = muchLaterMS
		return o
	}, func(*purgeWorld) {})
	a := w.node("a")
	w.run(20 * time.Second)
	if s := a.core.Stats(); s.Purge.Begun != 0 || s.Tasks[progress.Purge].Jobs != 0 {
		t.Errorf("nothing is due, but there are %d rounds and the task %+v", s.Purge.Begun, s.Tasks[progress.Purge])
	}

	w.put("a", "sloppy", "expires", "v", ttl(time.Second))
	w.del("a", "sloppy", "deleted", having(w.put("a", "sloppy", "deleted", "v")))
	w.until("both are dropped", func() bool { return a.core.Stats().Purge.Dropped == 2 })
	w.run(20 * time.Second)
	if a.disk.entriesRead > 10 {
		t.Errorf("%d entries were read to drop 2", a.disk.entriesRead)
	}
}

// A walk starts where the last one ended. The engine would otherwise pass its markers for all that was dropped before.
func TestPurgeDoesNotReadWhereItHasDropped(t *testing.T) {
	w := purgeWorldWith(t, 20, nthTombstone, func(*purgeWorld) {})
	w.purged("the first round")
	w.failsLoad = func(_ *wnode, l *step.Load) bool {
		if q, ok := l.Query.(step.PurgeIndexQuery); ok && q.From.Rank <= 20 {
			t.Errorf("a read starts at %+v", q.From)
		}
		return false
	}
	for _, at := range []string{"a", "b", "c"} {
		w.late(at, "sloppy", "later", nthTombstone(20))
	}
	w.purged("the second round")
}

// The index has the order of the deletes. Lookups in that order would each read a block of their own.
func TestPurgeLooksRecordsUpInKeyOrder(t *testing.T) {
	const tombstones = 35 // two reads of the index, and twelve slices of lookups
	w := purgeWorldWith(t, tombstones, nthTombstone, func(*purgeWorld) {})
	var keys []string
	w.failsLoad = func(n *wnode, l *step.Load) bool {
		if q, ok := l.Query.(step.ObjectsQuery); ok && q.Summaries && n.name == "a" {
			for _, row := range q.Keys {
				keys = append(keys, string(row.Key))
			}
		}
		return false
	}
	w.purged("the round")
	if len(keys) != tombstones || !slices.IsSorted(keys) {
		t.Errorf("looked up %v", keys)
	}
}

// The pace is so slow that a whole survey would take longer than a lead waits. The rounds succeed all the same, and
// routine exchanges go on beside the walks.
func TestPurgeAtAnyPace(t *testing.T) {
	const tombstones = 600
	w := purgeWorldWith(t, tombstones, nthTombstone, func(w *purgeWorld) {
		w.repairFloor = 600
		w.repairCeiling = 600
	})
	a := w.node("a")
	for a.core.Stats().Purge.Dropped < 20 && w.now < 10*time.Minute {
		w.run(time.Second)
	}
	s := a.core.Stats()
	if s.Purge.Dropped < 20 || s.Purge.Aborted != [antientropy.WhyCount]uint64{} {
		t.Errorf("after %v: %+v; want dropped keys and no aborted round", w.now, s.Purge)
	}
	if seen := w.ring.PurgeClock(0)[0].Counter; seen == tombstones {
		t.Error("the survey was not cut short")
	}
	led := s.Repair.Led + s.Repair.Served
	w.run(30 * time.Second)
	if s := a.core.Stats().Repair; s.Led+s.Served == led || a.core.PurgeStatus().Walks == 0 {
		t.Errorf("no exchange ran beside the walk: %+v", s)
	}
}

// While the owners drop tombstones, each at its own pace, a routine exchange would compare every leaf that has one.
func TestRoutineExchangesWaitForAWalk(t *testing.T) {
	w := purgeWorldWith(t, 50, nthTombstone, func(w *purgeWorld) { w.purgeEvery = time.Minute })
	c := w.node("c")
	w.failsLoad = func(n *wnode, l *step.Load) bool {
		_, ok := l.Query.(step.PurgeIndexQuery)
		return ok && n == c && w.rounds > 0
	}
	w.until("the commit", func() bool { return w.rounds == 1 })
	w.run(25 * time.Second)
	for _, n := range w.nodes {
		if differed := n.core.Stats().Repair.Differed; differed > 0 {
			t.Errorf("%s has compared %d tombstones that are being dropped", n.name, differed)
		}
	}
}

// The records of a deleted bucket are dropped without being read. Their entries go too, without a round.
func TestEntriesOfADeletedBucketAreRemoved(t *testing.T) {
	w := newPurgeWorld(t, "abc", 1)
	for i := range 10 {
		w.put("a", "lww", fmt.Sprint(i), "v", ttl(time.Hour))
	}
	w.put("a", "sloppy", "stays", "v", ttl(time.Hour))
	w.run(time.Second)
	deletion := hashring.Command{Kind: hashring.KindDeleteBucket, DeleteBucket: &hashring.DeleteBucket{Name: "lww"}}
	s, err := w.ring.Apply(w.ring.Version+1, deletion)
	if err != nil {
		t.Fatal(err)
	}
	w.publish(s)
	w.run(5 * time.Second)
	for _, n := range w.nodes {
		if len(n.disk.index) != 1 || w.rounds != 0 {
			t.Errorf("%s has the entries %v after %d rounds, want one and no round", n.name, n.disk.index, w.rounds)
		}
	}
}

// A purge that waits for a silent store is stalled and names it, also if that store is the lead.
func TestAStalledPurgeNamesTheStore(t *testing.T) {
	for silent, others := range map[string]string{"d": "abc", "a": "bcd"} {
		reporter := others[:1]
		w := newPurgeWorld(t, "abcd", 1)
		w.del("a", "sloppy", "k", having(w.put("a", "sloppy", "k", "v")))
		w.run(10 * time.Millisecond)
		w.crash(w.node(silent), false)
		w.view("", others)
		w.run(5 * time.Second)
		w.node(reporter).core.Stats()
		w.run(progress.StalledAfter)
		if task := w.node(reporter).core.Stats().Tasks[progress.Purge]; !task.Stalled() || task.WaitsFor != sidOf(silent) {
			t.Errorf("%s reports %+v, want a stalled task that waits for %s", reporter, task, silent)
		}
	}
}

// A purge that cannot read its index does not know what is due. That must not pass for having nothing to do.
func TestAPurgeThatCannotReadIsStalled(t *testing.T) {
	w := purgeWorldWith(t, 1, nthTombstone, func(w *purgeWorld) {
		w.failsLoad = func(_ *wnode, l *step.Load) bool {
			_, ok := l.Query.(step.PurgeIndexQuery)
			return ok
		}
	})
	lead := w.node("a").core
	w.run(5 * time.Second)
	lead.Stats()
	w.run(progress.StalledAfter)
	if task := lead.Stats().Tasks[progress.Purge]; !task.Stalled() {
		t.Errorf("got %+v, want a stalled task", task)
	}
}

// A round drops nothing if its key is deleted anew meanwhile, as a lock is. The last tombstone must not wait for that.
func TestOvertakenRoundsDoNotDelayTheNext(t *testing.T) {
	w := purgeWorldWith(t, 1, nthTombstone, func(w *purgeWorld) {
		w.ringDelay = func() time.Duration { return 200 * time.Millisecond }
	})
	for round := 1; round <= 4; round++ {
		w.until("the proposal", func() bool { return strings.HasPrefix(w.status("a"), "commit") })
		for _, at := range []string{"a", "b", "c"} {
			w.late(at, "sloppy", "kept-0", nthTombstone(round))
		}
		w.run(time.Second)
	}
	if dropped := w.node("a").core.Stats().Purge.Dropped; dropped > 0 {
		t.Fatalf("%d rounds were not overtaken", dropped)
	}
	began := w.now
	w.purged("the last tombstone is dropped")
	if took := w.now - began; took > 4*w.purgeEvery {
		t.Errorf("it took %v, with a round every %v", took, w.purgeEvery)
	}
}

// One owner has purged a tombstone and keeps a value, which at another has lost to that tombstone by last-write-wins.
func TestARecordWithoutSiblingsIsPurged(t *testing.T) {
	onlyContext := func(i int) *version.Object { return &version.Object{Context: nthTombstone(i).Context} }
	w := purgeWorldWith(t, 1, onlyContext, func(*purgeWorld) {})
	w.run(5 * time.Minute)
	for _, n := range w.nodes {
		if left := len(n.disk.records); left != 0 {
			t.Errorf("%s has %d records, want 0", n.name, left)
		}
	}
}

// keepBusyUntilRound sends requests to all nodes. No round begins before they have noticed.
func (w *purgeWorld) keepBusyUntilRound(round int) {
	w.failsLoad = func(_ *wnode, l *step.Load) bool {
		q, _ := l.Query.(step.PurgeIndexQuery)
		return q.UptoRank != 0 && w.now < 5*time.Second
	}
	for w.rounds < round && w.now < 2*time.Minute {
		for _, n := range w.nodes {
			w.get(n.name, "sloppy", "other")
		}
		w.run(2 * time.Millisecond)
	}
}

func TestSmallRoundsServeEveryActor(t *testing.T) {
	w := purgeWorldWith(t, 400, func(i int) *version.Object {
		dot := version.Dot{Actor: version.Actor(7 + i%2), Counter: uint64(i/2 + 1)}
		return version.Write(nil, nil, version.Sibling{Dot: dot, Tombstone: true})
	}, func(*purgeWorld) {})
	w.keepBusyUntilRound(2)
	want := hashring.Clock{{Actor: 7, Counter: 48}, {Actor: 8, Counter: 48}}
	if got := w.ring.PurgeClock(0); !slices.Equal(got, want) {
		t.Errorf("two rounds cover %v, want %v", got, want)
	}
}

// A mass delete was purged all at once, which overloaded nodes that had clients to serve.
func TestPurgeYieldsToBusyClients(t *testing.T) {
	for _, c := range []struct {
		name              string
		tombstones, round int
		lowSpace          bool
	}{
		{"few tombstones", 200, 48, false},
		{"a large backlog", 6400, 100, false},
		{"little room", 200, 200, true},
	} {
		w := purgeWorldWith(t, c.tombstones, nthTombstone, func(w *purgeWorld) { w.purgeEvery = time.Minute })
		for _, n := range w.nodes {
			if c.lowSpace {
				w.step(n, step.DiskLow)
			}
		}
		w.keepBusyUntilRound(1)
		if got := w.ring.PurgeClock(0); len(got) != 1 || got[0].Counter != uint64(c.round) {
			t.Errorf("%s: the first round covers %v, want %d tombstones", c.name, got, c.round)
		}
		w.run(2 * time.Second)
		paid := w.node("a").core.Stats().Repair.Granted[antientropy.ClassPurge] / int64(c.round)
		if spread := paid >= 8*step.RowCost; spread == c.lowSpace || paid < step.RowCost {
			t.Errorf("%s: the walk paid %d for each key", c.name, paid)
		}
		w.run(2 * time.Minute)
		if got := w.node("a").core.Stats().Purge.Dropped; got != uint64(c.tombstones) {
			t.Errorf("%s: %d of %d are dropped once the clients have gone", c.name, got, c.tombstones)
		}
	}
}
