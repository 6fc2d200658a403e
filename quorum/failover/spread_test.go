package failover

import (
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/quorum/strong"
)

// spares has every primary say what shards say: that a member leads at least two fewer.
func (b *fixture) spares(led map[hashring.SID]int) {
	for p := range b.st.Partitions {
		part := &b.st.Partitions[p]
		for _, s := range part.Strong.Members() {
			if part.Strong.Activated && led[part.Primary] >= led[s]+spreadGap {
				b.say(uint32(p), strong.Spare, nameOf(part.Primary), nameOf(s))
				break
			}
		}
	}
}

func (b *fixture) led() map[hashring.SID]int {
	led := map[hashring.SID]int{}
	for p := range b.st.Partitions {
		led[b.st.Partitions[p].Primary]++
	}
	return led
}

// Any distribution of primaries is spread, after a quiet period, at a bounded rate and without useless
// moves. In the end no store leads two partitions more than another member of its sets.
func TestControllerSpreads(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		stores := "abcde"[:rapid.IntRange(2, 5).Draw(t, "stores")]
		partitions := rapid.IntRange(1, 40).Draw(t, "partitions")
		b := newFixture(t, partitions, 3, stores)
		var lead strings.Builder
		for p := range partitions {
			lead.WriteString(nameOf(rapid.SampledFrom(b.st.Partitions[p].Strong.Members()).Draw(t, "primary")))
		}
		b.lead(lead.String())
		b.ctl = New(Options{})
		began, moves := b.now, 0
		for b.now < began+90*time.Second {
			led := b.led()
			b.spares(led)
			changes := b.commit()
			for _, c := range changes {
				from := nameOf(b.st.Partitions[c.Partition].Primary)
				if c.Kind != hashring.StrongPrimary || b.now < began+30*time.Second || from != nameOf(c.Primary) {
					t.Fatalf("got %+v after %v; want only changes of primary that took effect, and none in the first 30 s", c, b.now-began)
				}
			}
			moves += len(changes)
			if moves > 4+4*max(0, int((b.now-began-30*time.Second)/time.Second)+1) {
				t.Fatalf("%d moves in %v", moves, b.now-began)
			}
			b.activate()
			b.wait(250 * time.Millisecond)
		}
		if moves > partitions {
			t.Fatalf("%d moves of %d partitions", moves, partitions)
		}
		led := b.led()
		for p := range b.st.Partitions {
			part := &b.st.Partitions[p]
			for _, s := range part.Strong.Members() {
				if led[part.Primary] >= led[s]+spreadGap {
					t.Fatalf("%s leads %d partitions and %s leads %d, want a gap below %d", nameOf(part.Primary), led[part.Primary], nameOf(s), led[s], spreadGap)
				}
			}
		}
	})
}

// What keeps primaries where they are.
func TestControllerSpreadsInQuietOnly(t *testing.T) {
	for name, c := range map[string]struct {
		then func(b *fixture)
		want string
	}{
		"all is quiet": {func(*fixture) {}, "0:primary b"},
		"said of another epoch": {func(b *fixture) {
			b.report(strong.Report{Kind: strong.Spare, From: sidOf("a"), Prefer: sidOf("b"), Epoch: 99})
		}, ""},
		"said by another":        {func(b *fixture) { b.say(0, strong.Spare, "c", "b") }, ""},
		"the store leads as few": {func(b *fixture) { b.say(0, strong.Spare, "a", "d") }, ""},
		"it drains":              {func(b *fixture) { b.state("b", hashring.StoreDraining) }, ""},
		"its disk hung":          {func(b *fixture) { b.say(3, strong.Stalled, "b", "") }, ""},
		"it is dead":             {func(b *fixture) { b.dead["b"] = true }, ""},
		"it is suspect":          {func(b *fixture) { b.state("b", hashring.StoreSuspect) }, ""},
		"something failed":       {func(b *fixture) { b.say(3, strong.AskOut, "c", "a"); b.commit(); b.activate(); b.changes() }, ""},
		"the reports are old":    {func(b *fixture) { b.wait(3 * time.Second) }, ""},
	} {
		b := newFixture(t, 4, 3, "abc")
		b.register("d")
		b.lead("aaac")
		b.say(0, strong.Spare, "a", "b")
		c.then(b)
		if got := b.changes(); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

// A restarted store gets its third of 256 primaries back in a few ring changes, a second apart.
func TestControllerSpreadsInBatches(t *testing.T) {
	b := newFixture(t, 256, 3, "abc")
	b.lead(strings.Repeat("ab", 128))
	commands, last := 0, time.Duration(0)
	for end := b.now + 40*time.Second; b.now < end; b.wait(250 * time.Millisecond) {
		for p := range b.st.Partitions {
			b.say(uint32(p), strong.Spare, nameOf(b.st.Partitions[p].Primary), "c")
		}
		if n := len(b.commit()); n > 0 {
			if n > 16 || b.now < last+time.Second {
				t.Fatalf("%d primaries moved %v after the last batch", n, b.now-last)
			}
			commands, last = commands+1, b.now
			b.activate()
		}
	}
	if led := b.led()[sidOf("c")]; led != 85 || commands != 6 {
		t.Errorf("c leads %d partitions after %d ring changes, want 85 after 6", led, commands)
	}
}

// placeInZones gives each store, in the order of their names, a zone of one letter.
func (b *fixture) placeInZones(zones string) {
	for i := range b.st.Stores {
		b.st.Stores[i].Zone = zones[i : i+1]
	}
	b.st.HomeZone = "h"
}

func TestPrimariesComeHomeAndStay(t *testing.T) {
	b := newFixture(t, 2, 3, "abc")
	b.lead("ab")
	b.placeInZones("hxy")
	b.ctl = New(Options{})
	for range 60 {
		for p, part := range b.st.Partitions { // offers that would even out the numbers, or undo that
			to := map[string]string{"a": "c", "b": "a", "c": "a"}[nameOf(part.Primary)]
			b.say(uint32(p), strong.Spare, nameOf(part.Primary), to)
		}
		for _, change := range b.commit() {
			if nameOf(change.Primary) != "a" {
				t.Fatalf("partition %d was moved to %s, away from home", change.Partition, nameOf(change.Primary))
			}
		}
		b.activate()
		b.wait(time.Second)
	}
	if got := b.led()[sidOf("a")]; got != 2 {
		t.Errorf("the home zone leads %d partitions, want 2", got)
	}
}
