package core

import (
	"fmt"
	"testing"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
)

// A move that is cut off in the middle goes on where it was: what was on its way is sent
// again, one slice at most, and nothing that the other end had synced.
func TestAMoveGoesOnWhereItWasCutOff(t *testing.T) {
	const keys = 2000
	for name, cut := range map[string]func(w *fillWorld){
		"the source is killed": func(w *fillWorld) { w.again("a") },
		"the target is killed": func(w *fillWorld) { w.again("d") },
		"a step is lost with the Raft leader": func(w *fillWorld) {
			w.decide = func(p step.Proposal) verdict {
				w.decide = nil
				return lost
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newMoveWorld(t)
			for i := range keys {
				for _, n := range w.nodes[:3] {
					w.keep(n, "strict", fmt.Sprint("key-", i), valueOf(7, uint64(i+1), "v"))
				}
			}
			for _, n := range w.nodes[:3] {
				n.disk.counters = n.disk.count()
				w.again(n.name)
			}
			sent := map[string]int{}
			most := 0
			all := 0
			w.deaf = func(_, to *wnode, m step.Message) bool {
				if to.name == "d" && m.(*step.Exchange).Body.Kind == antientropy.MsgPush {
					most = max(most, len(m.(*step.Exchange).Body.Rows))
					for i := range m.(*step.Exchange).Body.Rows {
						sent[string(m.(*step.Exchange).Body.Rows[i].Key)]++
						all++
					}
				}
				return false
			}
			w.place(hashring.PlaceCopy, "a", "d")
			w.until("half of it is sent", func() bool { return len(sent) >= keys/2 })
			cut(w)
			w.until("d has the place", w.settled)
			if len(sent) != keys || all > keys+most || most > keys/10 {
				t.Errorf("%d of %d keys were sent, %d times in all; a slice has %d at most", len(sent), keys, all, most)
			}
		})
	}
}

// again ends a node as kill -9 does and starts it.
func (w *fillWorld) again(name string) {
	n := w.node(name)
	w.crash(n, false)
	w.tellDown(n)
	w.start(n, true)
}
