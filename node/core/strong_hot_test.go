package core

import (
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/strong"
)

// The primary counts forwarded requests too, and offers each member in turn. It reports only if relief is on.
func TestAPrimaryReportsItsHotPartition(t *testing.T) {
	for _, c := range []struct {
		mode step.HotMode
		want int
	}{{step.HotRelieve, 2}, {step.HotWatch, 0}} {
		w := newStrongWorld(t, "abc", 3)
		w.active()
		p := w.partition("s", "k")
		for _, n := range w.nodes {
			n.core.kernel.Config().Hot, n.core.kernel.Config().HotRate = c.mode, 5
		}
		for end := w.now + 7*time.Second; w.now < end; w.run(150 * time.Millisecond) {
			for _, at := range "abc" { // each node's clients alone are below the hot rate
				w.put(string(at), "s", "k", "v")
				w.run(50 * time.Millisecond)
			}
		}
		offered := map[hashring.SID]bool{}
		for _, s := range w.said {
			if s.Kind != strong.Hot {
				continue
			}
			if s.Partition != p || s.From != w.primary(p).sid || s.Rate < 5 || s.Rate > 11 {
				t.Errorf("want a report from the partition's primary with a rate of 5 to 11; got %+v", s)
			}
			offered[s.Prefer] = true
		}
		delete(offered, hashring.SID{})
		if len(offered) != c.want {
			t.Errorf("case %+v: the wrong number of successors was offered: %v", c, offered)
		}
	}
}
