package failover

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/quorum/strong"
)

// follow plays the stores: primaries activate, live learners are ready, until the Controller
// wants nothing more of partition 0. It gives the configurations that came about.
func (b *fixture) follow(ready string) string {
	b.tb.Helper()
	var out []string
	for range 200 {
		for p := range b.st.Partitions {
			part := &b.st.Partitions[p]
			if lead := nameOf(part.Primary); !b.dead[lead] {
				if !part.Strong.Activated {
					b.say(uint32(p), strong.Activate, lead, "")
				}
				for _, s := range part.Strong.Learners {
					if strings.Contains(ready, nameOf(s)) {
						b.say(uint32(p), strong.LearnerReady, lead, nameOf(s))
					}
				}
			}
		}
		b.commit()
		if now := b.config(0); len(out) == 0 || out[len(out)-1] != now {
			out = append(out, now)
		}
		b.wait(100 * time.Millisecond)
	}
	return strings.Join(out, ", ")
}

func TestControllerReplacesMembers(t *testing.T) {
	for _, c := range []struct {
		name  string
		setup func(b *fixture)
		ready string
		want  string
	}{
		{"nothing to do", func(*fixture) {}, "", "a of abc"},
		{"a wiped member", func(b *fixture) { b.dead["c"] = true; b.replace("c", "C") }, "C",
			"a of abc+C, a of abc-abC, a of abC"},
		{"a wiped member that is not caught up", func(b *fixture) { b.dead["c"] = true; b.replace("c", "C") }, "", "a of abc+C"},
		{"the wiped primary", func(b *fixture) { b.dead["a"] = true; b.replace("a", "A") }, "A",
			"b of abc, b of abc+A, b of abc-Abc, b of Abc"},
		{"a new store that dies while it learns stays a learner", func(b *fixture) {
			b.replace("c", "C")
			b.dead["C"] = true
		}, "", "a of abc+C"},
	} {
		b := newFixture(t, 1, 3, "abc")
		b.lead("a")
		list := b.st.Partitions[0].Replicas
		c.setup(b)
		got := b.follow(c.ready)
		want := c.want
		// The sets keep the order of the list, which the claim has chosen.
		order := func(set string) string {
			var out []string
			for _, s := range list {
				for _, r := range []string{nameOf(s), strings.ToUpper(nameOf(s))} {
					if strings.Contains(set, r) {
						out = append(out, r)
					}
				}
			}
			return strings.Join(out, "")
		}
		for _, set := range []string{"abc", "abC", "Abc"} {
			want = strings.ReplaceAll(want, set, order(set))
		}
		if got != want {
			t.Errorf("%s: %s\nwant %s", c.name, got, want)
		}
	}
}

// A joint configuration is rolled back if no primary activates it or its new store fails. The store then
// becomes a learner again.
func TestControllerAborts(t *testing.T) {
	b := newFixture(t, 1, 3, "abc")
	b.lead("a")
	b.replace("c", "C")
	b.commit()
	b.wait(time.Second)
	b.say(0, strong.LearnerReady, "a", "C")
	b.want("ready", "0:joint  "+namesOf(b.st.Partitions[0].Replicas))
	b.wait(repeatAfter)
	b.commit()
	began, kinds := b.now, ""
	for len(b.st.Partitions[0].Strong.Sets) == 2 && b.now < began+time.Minute {
		for _, c := range b.commit() {
			kinds += string(c.Kind) + " "
		}
		b.wait(100 * time.Millisecond)
	}
	if took := b.now - began; took < 20*time.Second || took > 22*time.Second || !strings.HasSuffix(kinds, "primary abort ") {
		t.Errorf("got changes %q in %v, want them to end with primary and abort after 20 to 22 s", kinds, took)
	}
	b.activate()
	b.wait(time.Minute)
	b.commit()
	if b.config(0)[5:] != "abc+C" {
		t.Errorf("got configuration %q, want it to end in abc+C", b.config(0))
	}
	b.say(0, strong.LearnerReady, b.config(0)[:1], "C")
	b.commit()
	b.wait(time.Second)
	b.say(0, strong.LearnerReady, b.config(0)[:1], "C")
	b.commit()
	b.state("C", hashring.StoreSuspect)
	b.wait(time.Second)
	b.want("gone for good", "0:abort")
}

// A cluster of one that grows to three goes there in one step; one that stays two takes
// the second in.
func TestControllerFollowsAListThatGrows(t *testing.T) {
	b := newFixture(t, 1, 3, "a")
	b.register("b")
	b.grow("b")
	b.filled("b")
	if got := b.follow("b"); got != "a of a, a of a+b, a of a-ab, a of ab" {
		t.Errorf("two stores: %s", got)
	}
	b.register("c")
	b.grow("c")
	b.filled("c")
	if got := b.follow("c"); got != "a of ab+c, a of ab-abc, a of abc" {
		t.Errorf("then three: %s", got)
	}
	b = newFixture(t, 1, 3, "a")
	b.register("b")
	b.register("c")
	b.grow("b")
	b.want("the third is there and waited for", "")
	b.filled("b")
	b.grow("c")
	if got := b.follow("bc"); got != "a of a, a of a+bc, a of a-abc, a of abc" {
		t.Errorf("three at once: %s", got)
	}
}

func (b *fixture) grow(name string) {
	b.tb.Helper()
	b.apply(hashring.Command{
		Kind: hashring.KindGrow,
		Grow: &hashring.Grow{Places: []hashring.Place{{Epoch: b.st.Partitions[0].PlanEpoch(), SID: sidOf(name)}}},
	})
}

func (b *fixture) filled(name string) {
	b.tb.Helper()
	part := &b.st.Partitions[0]
	b.apply(hashring.Command{
		Kind:   hashring.KindFilled,
		Filled: &hashring.FilledPlaces{Places: []hashring.Place{{Epoch: part.PlanEpoch(), SID: sidOf(name), Session: part.Session}}},
	})
}

// After a forced recovery the other owners become learners, except those that may hold entries that are no
// longer committed.
func TestControllerLeavesLostStoresOut(t *testing.T) {
	b := newFixture(t, 1, 3, "abc")
	b.lead("a")
	b.apply(hashring.Command{Kind: hashring.KindStrong, Strong: &hashring.StrongChanges{Changes: []hashring.StrongChange{
		{Epoch: b.st.Partitions[0].Strong.Epoch, Kind: hashring.StrongRecover, Primary: sidOf("b"), Stores: []hashring.SID{sidOf("b")}}}}})
	b.replace("c", "C")
	if got := b.follow("aC"); got != "b of b, b of b+C, b of b-bC, b of bC" && got != "b of b, b of b+C, b of b-Cb, b of Cb" {
		t.Errorf("got steps %q, want C to join b as a learner, then jointly, then as a member\n%s", got, b.st.Picture())
	}
}

// If the final set lacks the primary, the same change names a live one.
func TestControllerSettlesOnALivePrimary(t *testing.T) {
	b := newFixture(t, 1, 3, "abc")
	b.lead("c")
	for _, s := range []string{"d", "e"} {
		b.register(s)
	}
	b.apply(hashring.Command{Kind: hashring.KindStrong, Strong: &hashring.StrongChanges{Changes: []hashring.StrongChange{
		{Epoch: b.st.Partitions[0].Strong.Epoch, Kind: hashring.StrongJoint, Stores: []hashring.SID{sidOf("a"), sidOf("d"), sidOf("e")}}}}})
	b.say(0, strong.Activate, "c", "")
	b.commit()
	b.dead["a"], b.dead["d"] = true, true
	b.wait(time.Second)
	b.want("c is not in V'", "0:settle e")
}

// Many partitions that need a new member take turns: each learner pulls a snapshot.
func TestControllerBoundsLearning(t *testing.T) {
	b := newFixture(t, 200, 3, "abc")
	b.replace("c", "C")
	most, rounds := 0, 0
	for !settled(b.st) && rounds < 400 {
		rounds++
		busy := 0
		for p := range b.st.Partitions {
			part := &b.st.Partitions[p]
			lead := nameOf(part.Primary)
			if lead == "c" { // it is gone, and nobody hears of it
				for _, s := range "ab" {
					b.say(uint32(p), strong.Silent, string(s), "")
				}
				continue
			}
			if !part.Strong.Activated {
				b.say(uint32(p), strong.Activate, lead, "")
			}
			for _, s := range part.Strong.Learners {
				b.say(uint32(p), strong.LearnerReady, lead, nameOf(s))
			}
			if len(part.Strong.Learners) > 0 || len(part.Strong.Sets) == 2 {
				busy++
			}
		}
		most = max(most, busy)
		changes := b.commit()
		joint := 0
		for _, c := range changes {
			if c.Kind == hashring.StrongJoint {
				joint++
			}
		}
		if joint > 32 {
			t.Fatalf("%d joint configurations at once", joint)
		}
		b.wait(100 * time.Millisecond)
	}
	if !settled(b.st) || most > 64 || most < 32 {
		t.Errorf("%d partitions at once, %d rounds\n%s", most, rounds, b.config(0))
	}
	t.Logf("200 partitions in %v, %d at once", time.Duration(rounds)*100*time.Millisecond, most)
}

func settled(st *hashring.State) bool {
	return !slices.ContainsFunc(st.Partitions, func(p hashring.Partition) bool {
		return len(p.Strong.Sets) != 1 || len(p.Strong.Learners) > 0 || !sameStores(p.Strong.Sets[0], p.Replicas) || !p.Strong.Activated
	})
}

// Sets never get shorter than the list on the way: a store that leaves stays until its
// place is taken.
func TestControllerKeepsSetsLong(t *testing.T) {
	b := newFixture(t, 1, 5, "abcde")
	b.lead("a")
	b.replace("d", "D")
	b.replace("e", "E")
	if got := b.follow("D"); !strings.HasSuffix(got, "+DE") {
		t.Errorf("a live learner is waited for: %s", got)
	}
	b.dead["E"] = true
	b.dead["d"] = true
	b.dead["e"] = true
	got := b.follow("D")
	if !strings.HasPrefix(got, "a of abcde-") || !strings.HasSuffix(got, "+E") {
		t.Errorf("a dead one is not: %s", got)
	}
	if c := b.st.Partitions[0].Strong; len(c.Sets) != 1 || len(c.Sets[0]) != 5 || !c.IsMember(sidOf("D")) ||
		c.IsMember(sidOf("e")) == c.IsMember(sidOf("d")) {
		t.Errorf("want one set of 5 members, with D and exactly one of d and e; got steps %s\n%s", got, b.st.Picture())
	}
	delete(b.dead, "E")
	b.follow("E")
	if c := b.st.Partitions[0].Strong; len(c.Sets) != 1 || len(c.Sets[0]) != 5 || !c.IsMember(sidOf("E")) || c.IsMember(sidOf("e")) {
		t.Errorf("once E is back, want one set of 5 members, with E and without e; got\n%s", b.st.Picture())
	}
}

// A new set whose majority needs a lagging member would stop the writes until that has caught up.
func TestControllerWaitsForLaggingMembers(t *testing.T) {
	b := newFixture(t, 1, 5, "abcde")
	b.lead("a")
	b.replace("e", "E")
	b.commit()
	report := func(lagging string) {
		b.wait(time.Minute)
		for _, name := range lagging {
			b.say(0, strong.Lagging, string(name), "")
		}
		b.say(0, strong.LearnerReady, "a", "E")
	}
	report("bcd")
	b.want("three of the five lag", "")
	report("bc")
	b.want("two of them lag", "0:joint  "+namesOf(b.st.Partitions[0].Replicas))
}
