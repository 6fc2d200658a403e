package sim

import (
	"time"

	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/protocol"
)

// lateTowards delays all messages to n, from before it measures any clock. It returns the function that ends that.
func (s *script) lateTowards(n *node, by time.Duration) (heal func()) {
	for _, from := range s.w.nodes {
		s.w.delayLink(from, n, by)
		from.forgetClocks()
	}
	s.run(5 * time.Second)
	return s.w.endDelays
}

// delayedClocks cover delay that could pass for a clock's offset. All clocks are exact.
var delayedClocks = []scenario{
	{name: "a lock is taken while packets to its primary are late", about: "it lasts its ttl after the delay has ended (Y5)",
		draw: strongly, bugs: []plant.Bug{plant.DelayIsOffset}, steps: func(s *script) {
			s.served()
			primary := s.lead()
			heal := s.lateTowards(primary, 400*time.Millisecond)
			asked := s.w.now
			s.made(primary, "alice", ifNone, ttlOf(3*time.Second), keyed(s.key()))
			heal()
			s.run(asked + 2900*time.Millisecond - s.w.now)
			s.locked(primary, true)
			s.run(200 * time.Millisecond)
			s.locked(primary, false)
		}},
	{name: "a value with a ttl is written while packets are late", about: "it lasts its ttl at every node (E8)",
		bugs: []plant.Bug{plant.DelayIsOffset}, steps: func(s *script) {
			heal := s.lateTowards(s.a, 400*time.Millisecond)
			asked := s.w.now
			s.acked(s.a, "ttl", "v", ttlOf(3*time.Second), wOf(1))
			heal()
			s.run(asked + 2900*time.Millisecond - s.w.now)
			s.expect(s.get(s.b, "ttl"), "v")
			s.run(200 * time.Millisecond)
			s.expectMissing(s.get(s.b, "ttl"))
		}},
	{name: "the last write comes from a node whose packets are late", about: "it wins over the write before, which it has not seen (E9)",
		bugs: []plant.Bug{plant.DelayIsOffset, plant.StampFromMiddle}, steps: func(s *script) {
			heal := s.lateTowards(s.a, 400*time.Millisecond)
			s.acked(s.b, "lwwstrict", "first")
			if r := s.wait(s.ask(s.a, protocol.OpPut, "lwwstrict", "last")); r == nil || r.Code != protocol.OK {
				s.fail("the last write: %s", show(r))
			}
			heal()
			s.expect(s.get(s.c, "lwwstrict", rOf(3)), "last")
		}},
}
