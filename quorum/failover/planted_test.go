//go:build planted

package failover

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/quorum/strong"
)

// trials has one small case per planted bug, which fails only with that bug.
var trials = map[plant.Bug]func(t *testing.T) (wrong bool){
	plant.FailoverOneSet: func(t *testing.T) bool {
		b := newFixture(t, 1, 3, "abc")
		b.lead("a")
		b.register("d")
		b.register("e")
		b.apply(hashring.Command{Kind: hashring.KindStrong, Strong: &hashring.StrongChanges{Changes: []hashring.StrongChange{
			{
				Epoch:  b.st.Partitions[0].Strong.Epoch,
				Kind:   hashring.StrongJoint,
				Stores: []hashring.SID{sidOf("a"), sidOf("d"), sidOf("e")},
			}}}})
		b.changes()
		b.wait(time.Second)
		b.silent("de")
		return b.changes() != ""
	},
	plant.FailoverOldReports: func(t *testing.T) bool {
		b := newFixture(t, 1, 3, "abc")
		b.lead("a")
		b.silent("bc")
		b.wait(3 * time.Second)
		return b.changes() != ""
	},
	plant.FailoverLongestLog: func(t *testing.T) bool {
		b := newFixture(t, 1, 3, "abc")
		b.lead("a")
		b.report(strong.Report{Kind: strong.Silent, From: sidOf("b"), Last: strong.Position{Epoch: 1, Index: 9}, LogIntact: true})
		b.report(strong.Report{Kind: strong.Silent, From: sidOf("c"), Last: strong.Position{Epoch: 2, Index: 3}, LogIntact: true})
		return b.changes() != "0:primary c"
	},
	plant.FailoverNoCoolOff: func(t *testing.T) bool {
		b := newFixture(t, 2, 3, "abc")
		b.lead("aa")
		b.say(1, strong.Stalled, "b", "")
		b.report(strong.Report{Kind: strong.Silent, From: sidOf("b"), Last: strong.Position{Epoch: 1, Index: 9}, LogIntact: true})
		b.report(strong.Report{Kind: strong.Silent, From: sidOf("c"), Last: strong.Position{Epoch: 1, Index: 3}, LogIntact: true})
		return b.late() != "0:primary c"
	},
	plant.FailoverUnspaced: func(t *testing.T) bool {
		b := newFixture(t, 1, 3, "abc")
		b.lead("a")
		return b.fails() != 0 || b.fails() < 250*time.Millisecond
	},
	plant.FailoverCalmAlways: func(t *testing.T) bool {
		b := newFixture(t, 1, 3, "abc")
		b.lead("a")
		for range 5 { // nobody takes the role
			b.fails()
			b.wait(8 * time.Second)
		}
		b.fails()
		return b.fails() < 2*time.Second
	},
	plant.FailoverNeverDoubts: func(t *testing.T) bool {
		w := newBusy(t, 0, 64)
		for range 80 * time.Second / busyStep {
			w.step()
		}
		return w.changes > 150
	},
	plant.FailoverUnready: func(t *testing.T) bool {
		b := newFixture(t, 1, 3, "abc")
		b.lead("a")
		b.replace("c", "d")
		b.commit()
		b.wait(time.Second)
		return strings.Contains(b.changes(), string(hashring.StrongJoint))
	},
	plant.FailoverSpreadsEven: func(t *testing.T) bool {
		b := newFixture(t, 3, 3, "abc")
		b.lead("aab")
		b.changes()
		b.wait(time.Minute)
		b.say(0, strong.Spare, "a", "b")
		return b.changes() != ""
	},
}

// silent has stores call the primary of partition 0 silent.
func (b *fixture) silent(by string) {
	for _, s := range by {
		b.say(0, strong.Silent, string(s), "")
	}
}

// late returns the changes after othersWait has passed.
func (b *fixture) late() string {
	b.changes()
	b.wait(othersWait)
	return b.changes()
}

// fails kills the primary of partition 0 and returns how long it takes to name a new one.
func (b *fixture) fails() time.Duration {
	clear(b.ctl.deposals)
	return b.silenced(strings.Trim("abc", nameOf(b.st.Partitions[0].Primary)))
}

// Each trial fails with its planted bug and passes without it.
func TestPlanted(t *testing.T) {
	defer plant.Set(plant.None)
	for _, bug := range plant.Failover() {
		wrong := trials[bug]
		if wrong == nil {
			t.Errorf("%s has no trial", bug)
			continue
		}
		for _, b := range []plant.Bug{plant.None, bug} {
			plant.Set(b)
			if got := wrong(t); got != (b != plant.None) {
				t.Errorf("%s, planted %v: went wrong: %v", bug, b != plant.None, got)
			}
		}
	}
	for bug := range trials {
		if !slices.Contains(plant.Failover(), bug) {
			t.Errorf("%s is in no list", bug)
		}
	}
}
