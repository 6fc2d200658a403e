package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// moveScenarios cover moves between live stores (PROTOCOLS.md, 2.2).
var moveScenarios = []scenario{
	{
		name:  "F64 an old ring after a cut-over",
		about: "owners refuse the stale coordinator, but its clients' requests succeed",
		steps: func(s *script) {
			s.acked(s.a, "strict", "v1")
			s.y.ringBlocked++
			s.gives(0, s.a, s.x)
			s.acked(s.y, "strict", "v2", with(s.token("strict")))
			s.expect(s.get(s.y, "strict"), "v2")
			s.expect(s.get(s.a, "strict"), "v2")
		},
	},
	{
		name:  "F66 two moves overlap",
		about: "places of two partitions move at once, amid writes",
		draw:  func(d *Draw) { d.Partitions = 2 },
		steps: func(s *script) {
			s.begin(0)
			s.begin(1)
			for i := 0; s.w.leftovers() != nil || s.moving(); i++ {
				if i == 1000 {
					s.fail("they do not end")
					return
				}
				s.acked(s.w.nodes[i%5], "strict", fmt.Sprint("v", i), onKey(string(rune('a'+i%20))))
			}
		},
	},
	{
		name:  "F67 clean-up before the fence",
		about: "a late write leaves nothing on a store that has left and dropped its data",
		steps: func(s *script) {
			s.acked(s.y, "strict", "v1", wOf(3))
			s.y.ringBlocked++
			s.keep(s.y, s.a, step.MsgForward)
			late := s.ask(s.y, protocol.OpPut, "strict", "v2", within(30*time.Second))
			s.gives(0, s.a, s.x)
			s.letGo()
			s.wait(late)
			s.run(5 * time.Second)
			if n := len(s.a.eng.parts[0].records); n > 0 {
				s.fail("%s has left and keeps %d records", s.a.name, n)
			}
		},
	},
	{
		name:  "F68 a store leaves with undelivered hints",
		about: "hints for it go to the current owners, and its own hints to their targets",
		steps: func(s *script) {
			s.down(s.c)
			s.run(6 * time.Second)
			s.acked(s.a, "sloppy", "v1", wOf(3))
			s.replacesSilent(s.c, s.y)
			s.expect(s.get(s.y, "sloppy", rOf(3)), "v1")
		},
	},
	{
		name:  "a write behind a move's first pass",
		about: "the second pass brings it",
		bugs:  []plant.Bug{plant.MoveUnproven},
		finds: "V2",
		steps: func(s *script) {
			s.begin(0)
			s.until(time.Minute, func() bool {
				return !slices.ContainsFunc(s.w.nodes, func(n *node) bool { return n.ring.Partitions[0].Moving == nil })
			})
			s.w.auth.outage++ // the first pass ends, but the stage cannot
			s.run(5 * time.Second)
			s.lose(s.a, step.MsgWrite)
			s.acked(s.a, "strict", "v1", wOf(1))
			s.w.auth.outage--
			if !s.until(time.Minute, func() bool { return !s.moving() }) {
				s.fail("the place does not move")
			}
		},
	},
}

// replacesSilent gives the place of a node that is down to another, which makes the first absent (V13).
func (s *script) replacesSilent(from, to *node) {
	s.w.auth.place(hashring.PlaceChange{
		Epoch: s.w.auth.state.Partitions[0].PlanEpoch(),
		Kind:  hashring.PlaceRebuild,
		From:  from.sid,
		To:    to.sid,
	})
	if !s.until(time.Minute, func() bool { return s.w.auth.state.Partitions[0].Building == nil }) {
		s.fail("%s is not full", to.name)
	}
}

// begin starts moving a place of p to a store outside the list.
func (s *script) begin(p uint32) {
	list := s.w.auth.state.Partitions[p].Replicas
	to := s.w.nodes[slices.IndexFunc(s.w.nodes, func(n *node) bool { return !slices.Contains(list, n.sid) })]
	s.w.auth.place(hashring.PlaceChange{
		Partition: p,
		Epoch:     s.w.auth.state.Partitions[p].PlanEpoch(),
		Kind:      hashring.PlaceCopy,
		From:      list[0],
		To:        to.sid,
	})
}

func (s *script) moving() bool {
	return slices.ContainsFunc(s.w.auth.state.Partitions, func(p hashring.Partition) bool { return p.Moving != nil })
}

// gives completes a move, until the old owner has dropped its data.
func (s *script) gives(p uint32, from, to *node) {
	s.w.auth.place(hashring.PlaceChange{
		Partition: p,
		Epoch:     s.w.auth.state.Partitions[p].PlanEpoch(),
		Kind:      hashring.PlaceCopy,
		From:      from.sid,
		To:        to.sid,
	})
	if !s.until(time.Minute, func() bool {
		return !s.moving() && s.w.leftovers() == nil && slices.Contains(s.w.auth.state.Partitions[p].Replicas, to.sid)
	}) {
		s.fail("the place does not move")
	}
}
