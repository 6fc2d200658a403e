package sim

import (
	"time"

	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// onCounter begins a request for the counter "n". Its increments add 1, 4, 16 and so on.
func (s *script) onCounter(n *node, op protocol.Op, bucket string, opts ...func(*step.Request)) *call {
	r := &step.Request{Request: protocol.Request{Op: op, Bucket: bucket, Key: []byte("n")}}
	if op == protocol.OpIncrement {
		r.Delta = 1
	}
	for _, o := range opts {
		o(r)
	}
	return s.w.load.askCounter(s.w, n, s.client, r, s.w.counters.of(s.w, bucket, "n"))
}

func (s *script) withID(r *step.Request) { s.w.load.identifyIncrement(s.w, r) }

func (s *script) add(n *node, bucket string, opts ...func(*step.Request)) {
	s.expect(s.wait(s.onCounter(n, protocol.OpIncrement, bucket, opts...)), "applied")
}

func (s *script) addAgain(n *node, c *call) *step.Reply {
	return s.wait(s.w.load.sendCounter(s.w, n, s.client, c.req, c.counter, 0))
}

func (s *script) sum(n *node, bucket string) *step.Reply {
	return s.wait(s.onCounter(n, protocol.OpGet, bucket, rOf(protocol.All)))
}

var counterScenarios = []scenario{
	{name: "W11 counting on both sides of a split", about: "after the merge each increment counts once, also with last write wins",
		bugs: []plant.Bug{plant.CounterJoinAdds}, steps: func(s *script) {
			s.add(s.a, "lww", wOf(3))
			s.cut(s.a, s.b, s.c, s.x, s.y)
			s.add(s.a, "lww", wOf(1))
			s.add(s.b, "lww")
			s.add(s.x, "lww", s.withID)
			s.reconnect(s.a, s.b, s.c, s.x, s.y)
			s.run(10 * time.Second)
			s.expect(s.sum(s.y, "lww"), "85")
		}},
	{name: "W11 a delete and a concurrent increment", about: "the delete covers what it has seen, although the same actor has added more",
		bugs: []plant.Bug{plant.CounterDeletesUnseen}, steps: func(s *script) {
			s.add(s.a, "strict", wOf(3))
			seen := s.sum(s.b, "strict")
			s.add(s.a, "strict", wOf(3))
			s.cut(s.a, s.b, s.c)
			s.add(s.a, "strict", wOf(1))
			for _, n := range []*node{s.b, s.c} { // twice, which must not subtract twice
				s.expect(s.wait(s.onCounter(n, protocol.OpDelete, "strict", func(r *step.Request) {
					r.HasContext = true
					r.Context = seen.Context
				})), "applied")
			}
			s.reconnect(s.a, s.b, s.c)
			s.run(10 * time.Second)
			s.expect(s.sum(s.y, "strict"), "20")
		}},
	{name: "F69 an increment is retried at every node", about: "it counts once, and each retry succeeds", steps: func(s *script) {
		s.cut(s.a, s.b, s.c, s.x, s.y) // so that the second owner counts it
		first := s.onCounter(s.x, protocol.OpIncrement, "sloppy", s.withID)
		s.expect(s.wait(first), "applied")
		s.reconnect(s.a, s.b, s.c, s.x, s.y)
		s.run(3 * time.Second)
		for _, n := range s.w.nodes {
			s.expect(s.addAgain(n, first), "applied")
		}
		s.add(s.c, "sloppy", s.withID)
		s.expect(s.sum(s.y, "sloppy"), "5")
	}},
	{
		name:  "F69 an increment's actor is gone",
		about: "only a dead node has it: the retry is unknown, also after that node's restart, and new increments go on",
		bugs:  []plant.Bug{plant.CounterUnclaimed},
		steps: func(s *script) {
			s.w.onSend = func(from, _ *node, m step.Message) verdict {
				if from == s.a && step.ObjectOf(m).Counter().Exists() {
					return drop
				}
				return deliver
			}
			first := s.onCounter(s.a, protocol.OpIncrement, "strict", s.withID, within(200*time.Millisecond))
			s.expect(s.wait(first), "write_quorum_timeout unknown")
			s.down(s.a)
			s.w.onSend = nil
			s.expect(s.addAgain(s.c, first), "idempotency_expired unknown")
			s.add(s.x, "strict", s.withID)
			s.a.start()
			s.run(5 * time.Second)
			s.expect(s.addAgain(s.a, first), "idempotency_expired unknown")
			s.expect(s.sum(s.y, "strict"), "5")
		},
	},
	{name: "F69 an increment without an id loses its answer", about: "the forwarder reports unknown and does not try another owner",
		bugs: []plant.Bug{plant.CounterResent}, steps: func(s *script) {
			s.add(s.x, "sloppy")
			s.lose(s.a, step.MsgForwarded)
			c := s.onCounter(s.x, protocol.OpIncrement, "sloppy")
			s.run(100 * time.Millisecond)
			s.down(s.a)
			s.expect(s.wait(c), "replica_failure unknown")
		}},
	{
		name:  "F70 a counter's owner loses its disk",
		about: "its new store counts under a new actor, and the counter does not go back",
		steps: func(s *script) {
			s.add(s.a, "strict", wOf(3), s.withID)
			s.add(s.a, "strict", wOf(3))
			s.a.loseStore("wiped")
			s.a.start()
			s.run(time.Minute)
			s.add(s.a, "strict", s.withID)
			s.add(s.a, "strict")
			s.expect(s.sum(s.b, "strict"), "85")
		},
	},
	{
		name:  "F70 a counter's owner loses power before its sync",
		about: "the others keep what it sent, and its next increment adds to that",
		steps: func(s *script) {
			s.add(s.a, "strict", wOf(3))
			s.hang(time.Second, s.a)
			s.add(s.a, "strict")
			s.cutPower(s.a)
			s.a.start()
			s.run(time.Second)
			s.add(s.a, "strict")
			s.expect(s.sum(s.b, "strict"), "21")
		},
	},
	{
		name:  "W11 a deleted counter is purged",
		about: "its record goes after a minute, and a late retry does not count again",
		steps: func(s *script) {
			first := s.onCounter(s.b, protocol.OpIncrement, "strict", s.withID)
			s.wait(first)
			s.expect(s.wait(s.onCounter(s.x, protocol.OpDelete, "strict")), "applied")
			s.down(s.a)
			s.a.start()
			s.run(30 * time.Second)
			s.expect(s.addAgain(s.a, first), "idempotency_expired unknown")
			if ct := first.counter.of; !s.until(10*time.Minute, func() bool {
				return ct.record(s.a) == nil && ct.record(s.b) == nil && ct.record(s.c) == nil
			}) {
				s.fail("not purged: %v", ct.record(s.a))
			}
			s.expect(s.addAgain(s.a, first), "idempotency_expired unknown")
			s.add(s.a, "strict", s.withID)
			s.expect(s.sum(s.b, "strict"), "4")
		},
	},
}
