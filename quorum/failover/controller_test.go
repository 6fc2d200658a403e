package failover

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/quorum/strong"
)

func TestControllerActivates(t *testing.T) {
	b := newFixture(t, 1, 3, "abc")
	b.lead("a")
	b.apply(hashring.Command{Kind: hashring.KindStrong, Strong: &hashring.StrongChanges{Changes: []hashring.StrongChange{
		{Partition: 0, Epoch: b.st.Partitions[0].Strong.Epoch, Kind: hashring.StrongPrimary, Primary: sidOf("b")}}}})
	b.say(0, strong.Activate, "a", "")
	b.want("said by another", "")
	b.report(strong.Report{Kind: strong.Activate, From: sidOf("b"), Epoch: b.st.Partitions[0].Strong.Epoch - 1})
	b.want("said of another epoch", "")
	b.say(0, strong.Activate, "b", "")
	b.want("said by the primary", "0:activate")
	b.want("said once", "")
	if b.ctl.Next() != b.now+repeatAfter {
		t.Errorf("next at %v", b.ctl.Next()-b.now)
	}
	b.wait(repeatAfter)
	b.want("not committed", "0:activate")
	b.wait(repeatAfter)
	b.commit()
	b.want("committed", "")
	b.say(0, strong.Activate, "b", "")
	b.want("active already", "")
}

// T1 needs recent reports about the current epoch from a majority of every set.
func TestControllerCountsSilence(t *testing.T) {
	for name, c := range map[string]struct {
		said  string // who calls the primary, a, silent
		joint string // V' beside abc
		late  time.Duration
		epoch uint64
		want  string
	}{
		"nobody":                    {},
		"one of three":              {said: "b"},
		"one of three, twice":       {said: "bb"},
		"one and an unknown store":  {said: "bx"},
		"one and a store outside":   {said: "bd"},
		"a majority":                {said: "bc", want: "0:primary b"},
		"a majority, long ago":      {said: "bc", late: 2 * time.Second},
		"a majority, a while ago":   {said: "bc", late: 1900 * time.Millisecond, want: "0:primary b"},
		"of an epoch that is over":  {said: "bc", epoch: 1},
		"of an epoch to come":       {said: "bc", epoch: 99},
		"joint, of the old set":     {said: "bc", joint: "ade"},
		"joint, of the new set":     {said: "de", joint: "ade"},
		"joint, of both":            {said: "bcde", joint: "ade", want: "0:primary b"},
		"joint, one counts in both": {said: "bce", joint: "ace", want: "0:primary b"},
	} {
		b := newFixture(t, 1, 3, "abc")
		b.lead("a")
		b.register("d")
		b.register("e")
		if c.joint != "" {
			change := hashring.StrongChange{Epoch: b.st.Partitions[0].Strong.Epoch, Kind: hashring.StrongJoint}
			for _, s := range strings.Split(c.joint, "") {
				change.Stores = append(change.Stores, sidOf(s))
			}
			b.apply(hashring.Command{Kind: hashring.KindStrong, Strong: &hashring.StrongChanges{Changes: []hashring.StrongChange{change}}})
		}
		b.changes() // it has seen this epoch
		b.wait(time.Second)
		for _, s := range strings.Split(c.said, "") {
			b.report(strong.Report{From: sidOf(s), Kind: strong.Silent, Epoch: c.epoch})
		}
		b.wait(c.late)
		b.want(name, c.want)
	}
}

// Store a leads partition 0. In heard, "b7" means that b's log ends at 1.7, "b2.7" that it ends at 2.7,
// and "b7!" that b has also lost data.
func TestControllerChooses(t *testing.T) {
	for name, c := range map[string]struct {
		heard, dead string
		kind        strong.ProposalKind // of a's own report, if any
		prefer      string
		states      map[string]hashring.StoreState
		want        string
	}{
		"the longest log":                  {heard: "b7 c9 d8", want: "c"},
		"epoch before length":              {heard: "b7 c2.3 d9", want: "c"},
		"one that gossip calls dead (F05)": {heard: "b7 c9 d8", dead: "acd", want: "c"},
		"not one that has forgotten":       {heard: "b7 c9! d8", want: "d"},
		"equal logs: who leads least":      {heard: "b9 c9 d9", want: "d"},
		"not one that is suspect": {
			heard:  "b7 c9 d8",
			states: map[string]hashring.StoreState{"c": hashring.StoreSuspect},
			want:   "d",
		},
		"not one that is down": {
			heard:  "b7 c9 d8",
			states: map[string]hashring.StoreState{"c": hashring.StoreDown},
			want:   "d",
		},
		"one that leaves only without others": {
			heard:  "b7 c9 d8",
			states: map[string]hashring.StoreState{"c": hashring.StoreDraining},
			want:   "d",
		},
		"asked out: a live one that leads least": {kind: strong.AskOut, want: "d"},
		"asked out: not a dead one":              {kind: strong.AskOut, dead: "d", want: "b"},
		"asked out for one":                      {kind: strong.AskOut, prefer: "c", want: "c"},
		"asked out for one that is dead":         {kind: strong.AskOut, prefer: "c", dead: "c", want: "d"},
		"asked out for one that is behind":       {kind: strong.AskOut, prefer: "c", heard: "b9 c7", want: "b"},
		"asked out for one that is as far":       {kind: strong.AskOut, prefer: "c", heard: "b9 c9 d9", want: "c"},
		"asked out, nobody alive":                {kind: strong.AskOut, dead: "bcde", want: ""},
		"asked out, nobody else":                 {kind: strong.AskOut, dead: "de", heard: "b9! c9!", want: "a"},
		"its disk hangs":                         {kind: strong.Stalled, want: "d"},
		"its disk hangs, nobody else":            {kind: strong.Stalled, dead: "de", heard: "b9! c9!", want: ""},
		"out of service":                         {states: map[string]hashring.StoreState{"a": hashring.StoreSuspect}, want: "d"},
	} {
		t.Run(name, func(t *testing.T) {
			b := newFixture(t, 3, 5, "abcde")
			b.lead("abc") // partition 1 is led by b, 2 by c
			b.dead["e"] = true
			for _, s := range strings.Split(c.dead, "") {
				b.dead[s] = true
			}
			b.register("f") // a spare store, without which none could be drained
			for s, state := range c.states {
				b.state(s, state)
			}
			for _, report := range strings.Fields(c.heard) {
				w := strong.Report{From: sidOf(report[:1]), Kind: strong.Silent, LogIntact: true}
				text, forgot := strings.CutSuffix(report[1:], "!")
				w.LogIntact = !forgot
				if _, err := fmt.Sscanf(text, "%d.%d", &w.Last.Epoch, &w.Last.Index); err != nil {
					w.Last.Epoch = 1
					_, _ = fmt.Sscanf(text, "%d", &w.Last.Index)
				}
				b.report(w)
			}
			if c.kind != 0 {
				b.say(0, c.kind, "a", c.prefer)
			}
			got := ""
			for _, c := range b.commit() {
				if c.Partition == 0 {
					got = nameOf(c.Primary)
				}
			}
			if got != c.want {
				t.Errorf("%q is named, want %q", got, c.want)
			}
		})
	}
}

// F27, F28: a store with a stalled disk loses all its primaries at once. Until the cool-off ends it is
// chosen only as a last resort.
func TestControllerLeavesHangingDisksOut(t *testing.T) {
	b := newFixture(t, 6, 3, "abc")
	b.say(0, strong.Stalled, "a", "")
	for _, c := range b.commit() {
		if c.Kind != hashring.StrongPrimary || c.Primary == sidOf("a") {
			t.Errorf("got change %+v, want a new primary other than the stalled a", c)
		}
	}
	for p := range b.st.Partitions {
		if b.st.Partitions[p].Primary == sidOf("a") {
			t.Errorf("a still leads partition %d", p)
		}
	}
	b.activate()
	b.wait(10 * time.Second)
	p := slices.IndexFunc(b.st.Partitions, func(p hashring.Partition) bool { return p.Primary == sidOf("b") })
	fail := func() {
		for _, s := range []string{"a", "c"} {
			last := strong.Position{Epoch: 1, Index: 10}
			if s == "a" {
				last.Index = 99
			}
			b.report(strong.Report{Partition: uint32(p), Kind: strong.Silent, From: sidOf(s), Last: last, LogIntact: true})
		}
		b.changes()
		b.wait(othersWait) // b leads others, of which nobody complains
	}
	fail()
	b.want("within the cool-off the longer log does not count", fmt.Sprintf("%d:primary c", p))
	b.wait(20 * time.Second)
	clear(b.ctl.deposals) // b has lived all the time, and was called silent
	fail()
	b.want("after it", fmt.Sprintf("%d:primary a", p))
	// There is no other candidate: c reports that it has lost data.
	b.say(0, strong.Stalled, "a", "")
	b.wait(repeatAfter)
	b.report(strong.Report{
		Partition: uint32(p),
		Kind:      strong.Silent,
		From:      sidOf("a"),
		Last:      strong.Position{Epoch: 1, Index: 10},
		LogIntact: true,
	})
	b.report(strong.Report{Partition: uint32(p), Kind: strong.Silent, From: sidOf("c"), Last: strong.Position{Epoch: 1, Index: 9}})
	b.dead["b"] = true
	clear(b.ctl.deposals)
	b.want("nobody else", fmt.Sprintf("%d:primary a", p))
}

// F41: a node with 1,000 primaries dies. All are replaced within a second, within the limits on command
// size and rate.
func TestControllerBoundsFailovers(t *testing.T) {
	b := newFixture(t, 4000, 3, "abcd")
	var lost []uint32
	for p := range b.st.Partitions {
		if b.st.Partitions[p].Primary == sidOf("a") {
			lost = append(lost, uint32(p))
		}
	}
	if len(lost) < 900 {
		t.Fatalf("a leads %d partitions", len(lost))
	}
	b.dead["a"] = true
	b.wait(3 * time.Second) // the dead say nothing any more
	began := b.now
	named := 0
	at := []int{}
	led := map[hashring.SID]int{}
	for named < len(lost) {
		for _, p := range lost {
			if part := &b.st.Partitions[p]; part.Primary == sidOf("a") {
				for _, s := range part.Strong.Sets[0] {
					if s != part.Primary {
						b.say(p, strong.Silent, nameOf(s), "")
					}
				}
			}
		}
		changes := b.commit()
		for i, c := range changes {
			led[c.Primary]++
			if c.Kind != hashring.StrongPrimary || i > 0 && changes[i-1].Partition >= c.Partition {
				t.Fatalf("got %+v after %+v, want only changes of primary, in ascending order of partition", c, changes[max(0, i-1)])
			}
		}
		named += len(changes)
		at = append(at, named)
		if most := 512 + int((b.now-began)*512/time.Second) + 1; named > most {
			t.Fatalf("%d named in %v", named, b.now-began)
		}
		if b.now > began+1200*time.Millisecond {
			t.Fatalf("%d of %d named in %v", named, len(lost), b.now-began)
		}
		b.wait(50 * time.Millisecond)
	}
	t.Logf("%d primaries in %v: %v; then %v", len(lost), b.now-began-50*time.Millisecond, at[:3], led)
	for _, s := range []string{"b", "c", "d"} {
		if n := led[sidOf(s)]; n < len(lost)/4 || n > len(lost)/2 {
			t.Errorf("%s got %d of %d", s, n, len(lost))
		}
	}
}

// The first failover never waits; a partition that fails again and again waits longer and
// longer, and no longer once it has been quiet.
func TestControllerSpacesChanges(t *testing.T) {
	b := newFixture(t, 1, 3, "abc")
	fail := func() {
		for _, s := range "abc" {
			if sidOf(string(s)) != b.st.Partitions[0].Primary {
				b.say(0, strong.Silent, string(s), "")
			}
		}
		clear(b.ctl.deposals) // the next one is dead
	}
	// waited is how long the next change takes, asked every 10 ms.
	waited := func() time.Duration {
		began := b.now
		for {
			fail()
			if len(b.commit()) > 0 {
				return b.now - began
			}
			b.wait(10 * time.Millisecond)
		}
	}
	var waits []time.Duration
	for range 9 {
		waits = append(waits, waited())
	}
	if waits[0] != 0 || waits[1] != 250*time.Millisecond || waits[2] != 500*time.Millisecond {
		t.Errorf("got waits %v, want them to begin with 0, 250 ms and 500 ms", waits)
	}
	for i := 1; i < len(waits); i++ {
		if waits[i] < waits[i-1] && waits[i-1] < 4*time.Second || waits[i] > 8*time.Second {
			t.Errorf("got waits %v; none may exceed 8 s, or shrink before 4 s is reached", waits)
		}
	}
	b.wait(time.Minute)
	if w := waited(); w != 8*time.Second && w != 0 { // since: it has failed all the time
		t.Errorf("after a minute in which it was not served: %v", w)
	}
	serve := func() { b.activate(); b.changes() }
	serve()
	b.wait(time.Minute)
	if w := waited(); w != 0 {
		t.Errorf("after a quiet minute: %v", w)
	}
	serve()
	b.wait(30 * time.Second)
	for range 20 { // a kill every Tfail and Calm
		b.wait(6 * time.Second)
		if w := waited(); w > 0 {
			t.Fatalf("a failover every six seconds waits %v", w)
		}
		serve()
	}
}

// An epoch that nobody activates goes to another store, as long as a majority lives.
func TestControllerEndsWhatIsStuck(t *testing.T) {
	b := newFixture(t, 1, 3, "abc")
	b.lead("a")
	b.say(0, strong.AskOut, "a", "b")
	b.commit()
	b.want("just named", "")
	b.wait(4900 * time.Millisecond)
	b.want("not yet", "")
	b.dead["a"], b.dead["c"] = true, true
	b.wait(100 * time.Millisecond)
	b.want("no majority lives", "")
	delete(b.dead, "c")
	b.want("stuck", "0:primary c")
	b.wait(repeatAfter)
	b.say(0, strong.Activate, "b", "")
	b.want("it has come after all", "0:activate")
}

func TestControllerMoves(t *testing.T) {
	b := newFixture(t, 1, 3, "abc")
	b.lead("a")
	b.register("d")
	b.ctl.Move(b.now, 0, sidOf("c"))
	b.want("by hand", "0:primary c")
	b.wait(repeatAfter)
	b.commit()
	b.activate()
	b.want("done", "")
	b.ctl.Move(b.now, 0, sidOf("d"))
	b.want("not a member", "")
	b.ctl.Move(b.now, 0, sidOf("b"))
	b.dead["b"] = true
	b.want("dead", "")
	b.wait(moveFor)
	delete(b.dead, "b")
	b.want("too late", "")
	for want, err := range map[string]error{
		"in no set":               CheckMove(b.st, 0, sidOf("d")),
		"no strong configuration": CheckMove(b.st, 1, sidOf("a")),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	b.state("b", hashring.StoreSuspect)
	if err := CheckMove(b.st, 0, sidOf("b")); err == nil || !strings.Contains(err.Error(), "suspect") {
		t.Error(err)
	}
	if err := CheckMove(b.st, 0, sidOf("a")); err != nil {
		t.Error(err)
	}
}

// Garbage reports use bounded memory, and the changes always fit in a command.
func TestControllerIsBounded(t *testing.T) {
	b := newFixture(t, 4, 3, "abc")
	for i := range 5000 {
		b.report(strong.Report{
			Partition: uint32(i),
			Kind:      strong.ProposalKind(i % 9),
			From:      sidOf(fmt.Sprint("x", i)),
			Prefer:    sidOf(fmt.Sprint("y", i)),
			Epoch:     uint64(i),
		})
		b.report(strong.Report{
			Partition: 0,
			Kind:      strong.ProposalKind(i % 9),
			From:      sidOf(fmt.Sprint("x", i)),
			Prefer:    sidOf(fmt.Sprint("y", i)),
			Epoch:     99,
		})
		b.ctl.Move(b.now, uint32(i), sidOf("x"))
	}
	if len(b.ctl.histories) > hashring.MaxPartitions || len(b.ctl.stalled) > hashring.MaxStores {
		t.Errorf("%d histories, %d stalls", len(b.ctl.histories), len(b.ctl.stalled))
	}
	if d := b.ctl.histories[0]; len(d.reports) > maxReporters || len(d.ready) > hashring.MaxReplicas {
		t.Errorf("%d reports, %d ready", len(d.reports), len(d.ready))
	}
	b.wait(time.Minute)
	b.changes()
	if len(b.ctl.stalled) != 0 {
		t.Errorf("%d stalls after a minute", len(b.ctl.stalled))
	}
	c := &evaluation{Controller: b.ctl, now: b.now}
	var all []decision
	for p := range uint32(hashring.MaxPartitions) {
		f := decision{hashring.StrongChange{Partition: p, Epoch: 1<<64 - 1, Kind: hashring.StrongLearners}, toLearn}
		for i := range hashring.MaxReplicas {
			f.Stores = append(f.Stores, sidOf(fmt.Sprintf("%016d", i)))
		}
		b.ctl.history(p)
		all = append(all, f)
	}
	changes := c.fit(all)
	text, err := hashring.EncodeCommand(hashring.Command{Kind: hashring.KindStrong, Strong: &hashring.StrongChanges{Changes: changes}})
	if err != nil || len(text) < hashring.MaxCommandBytes*8/10 {
		t.Errorf("%d changes, %d bytes: %v", len(changes), len(text), err)
	}
}

// A cluster of one: its store restarts, and is named again for all that it leads.
func TestControllerNamesTheOnlyStoreAgain(t *testing.T) {
	b := newFixture(t, 2, 3, "a")
	b.say(1, strong.AskOut, "a", "")
	b.want("restarted", "1:primary a")
}

// A member that is far behind would keep its partition waiting, or hand it back.
func TestControllerPassesOverLaggingMembers(t *testing.T) {
	b := newFixture(t, 1, 3, "abc")
	b.lead("a")
	b.say(0, strong.Lagging, "b", "")
	b.say(0, strong.AskOut, "a", "")
	b.want("the primary hands over", "0:primary c")

	b.wait(time.Minute)
	b.dead["c"] = true
	b.say(0, strong.Lagging, "b", "")
	b.say(0, strong.AskOut, "a", "")
	b.want("the primary has restarted, and the third member is dead", "0:primary a")

	b.wait(time.Minute)
	b.say(0, strong.Lagging, "b", "")
	b.ctl.Move(b.now, 0, sidOf("b"))
	b.want("an operator names it", "")
	b.wait(3 * time.Second)
	b.want("it has caught up", "0:primary b")
}
