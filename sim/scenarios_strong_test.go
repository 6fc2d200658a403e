package sim

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// strongScenarios cover failover, and what writes and reads may return.
var strongScenarios = []scenario{
	{name: "F01 an old primary resumes", about: "after a pause it neither wrongly acks its pending write nor answers reads",
		draw: strongly, bugs: []plant.Bug{plant.StrongNoConfirm, plant.StrongConfirmAny, plant.StrongOldEpoch}, steps: func(s *script) {
			old := s.lead()
			s.made(old, "v1")
			s.untold(old)
			s.cut(old, s.w.nodes...)
			put := s.ask(old, protocol.OpPut, strongBucket, "v2", within(time.Second))
			s.run(20 * time.Millisecond)
			old.pause(false)
			s.failsOver(old, 15*time.Second)
			s.made(s.lead(), "v3")
			old.resume()
			s.expect(s.sget(old, within(300*time.Millisecond)), "primary_unavailable", "read_quorum_timeout")
			get := s.ask(old, protocol.OpGet, strongBucket, "", within(3*time.Second))
			s.reconnect(old, s.w.nodes...)
			s.expect(s.wait(get), "primary_unavailable", "read_quorum_timeout", "v3")
			s.w.onSend = nil
			s.wait(put)
		}},
	{
		name:  "F02 a primary that hears nothing",
		about: "it can send but not receive: it stops serving, and another store takes over in bounded time",
		draw:  strongly,
		steps: func(s *script) {
			old := s.lead()
			s.made(old, "v1")
			for _, n := range s.w.nodes {
				s.w.cutLink(n, old, 1)
			}
			s.failsOver(old, 15*time.Second)
			s.made(s.lead(), "v2")
			s.shows(s.away(), "v2")
			get := s.sget(old, within(time.Second))
			s.expect(get, "primary_unavailable", "read_quorum_timeout", "no answer")
		},
	},
	{
		name:  "F04 a ring of majorities",
		about: "every node sees a different majority, but only one primary commits",
		draw:  strongly,
		steps: func(s *script) {
			ms := append([]*node{s.lead()}, s.follow()...)
			s.made(ms[0], "v1")
			s.cut(ms[0], ms[1])
			s.name(ms[1])
			one := s.ask(ms[0], protocol.OpPut, strongBucket, "v2", within(3*time.Second))
			two := s.ask(ms[1], protocol.OpPut, strongBucket, "v3", within(3*time.Second))
			s.wait(one)
			s.wait(two)
			s.reconnect(ms[0], ms[1])
			s.served()
		},
	},
	{name: "F05 only a lagging store looks alive", about: "a lagging store leads only after it has every acked write", draw: strongly,
		bugs: []plant.Bug{plant.StrongNoPull, plant.StrongNoBarrier}, steps: func(s *script) {
			old, current, lag := s.lead(), s.follow()[0], s.follow()[1]
			s.activateOnly()
			s.cut(lag, s.w.nodes...)
			for _, v := range values(4) {
				s.made(old, v)
			}
			// A pull carries its source's commit index. No survivor learns that w4 is committed, so it takes a barrier.
			s.strongLostAfter(old, current)
			s.made(old, "w4")
			s.reconnect(lag, s.w.nodes...)
			old.kill(true)
			s.name(lag)
			s.run(3 * time.Second)
			s.shows(s.away(), "w4")
		}},
	{name: "the longer log is the older one", about: "logs are compared by epoch first", draw: strongly,
		bugs: []plant.Bug{plant.StrongLongestLog}, steps: func(s *script) {
			s.activateOnly()
			old, next := s.lead(), s.follow()[0]
			s.made(old, "v1")
			s.run(time.Second)
			s.cut(old, s.w.nodes...)
			var lost []*call
			for range 8 {
				lost = append(lost, s.ask(old, protocol.OpPut, strongBucket, s.value(), within(time.Second)))
			}
			s.run(100 * time.Millisecond)
			s.moved(next)
			s.made(next, "v2")
			next.kill(true)
			s.reconnect(old, s.w.nodes...)
			s.moved(old)
			s.shows(s.away(), "v2")
			for _, c := range lost {
				s.wait(c)
			}
		}},
	{
		name:  "F07 an old entry replicated again",
		about: "an entry of an older epoch commits only through one of the current epoch",
		draw:  strongly,
		bugs:  []plant.Bug{plant.StrongOldEpochCommits, plant.StrongNoPrevCheck},
		steps: func(s *script) {
			s.activateOnly()
			ms := append([]*node{s.lead()}, s.follow()...)
			s.made(ms[0], "v0")
			s.cutOff(ms[1], ms[2])
			lost := s.ask(ms[0], protocol.OpPut, strongBucket, "v1", within(time.Second)) // at a alone
			s.run(100 * time.Millisecond)
			ms[0].kill(true)
			s.rejoin(ms[1], ms[2])
			s.name(ms[2])
			s.strongLost(ms[2], strong.MsgAppend) // b has sealed, and gets nothing of c's epoch
			s.run(time.Second)
			other := s.ask(ms[2], protocol.OpPut, strongBucket, "v2", within(time.Second))
			s.run(200 * time.Millisecond)
			ms[2].kill(true)
			s.w.onSend = nil
			ms[0].start()
			s.run(2 * time.Second)
			s.name(ms[0])
			epoch := s.epoch()
			s.strongEdited(func(a, _ *node, m *strong.Message) *strong.Message { // b gets v1 again, and nothing of the new epoch
				c := *m
				if a == ms[0] && m.Kind == strong.MsgAppend {
					c.Entries = slices.DeleteFunc(slices.Clone(m.Entries), func(e *strong.Entry) bool { return e.Epoch == epoch })
				}
				return &c
			})
			s.run(2 * time.Second)
			ms[0].kill(true)
			s.w.onSend = nil
			ms[2].start()
			s.run(2 * time.Second)
			s.moved(ms[2])
			s.wait(lost)
			s.wait(other)
			ms[0].start()
		},
	},
	{
		name:  "F08 a primary loses its unsynced entries",
		about: "after losing entries it had sent, it never reuses an index of that epoch",
		draw:  strongly,
		bugs:  []plant.Bug{plant.StrongOwnUnsynced, plant.StrongRestartLeads},
		steps: func(s *script) {
			s.activateOnly()
			old := s.lead()
			s.made(old, "v0")
			has, lacks := s.follow()[0], s.follow()[1]
			s.hang(time.Minute, old)
			s.cut(old, lacks)
			put := s.ask(old, protocol.OpPut, strongBucket, "v1", within(500*time.Millisecond))
			s.run(300 * time.Millisecond)
			s.cutPower(old)
			s.cut(old, has)
			s.reconnect(old, lacks)
			old.start()
			s.until(10*time.Second, func() bool { return s.w.link(old, lacks).up })
			s.run(time.Second)
			again := s.ask(old, protocol.OpPut, strongBucket, "v2", within(time.Second))
			s.wait(again)
			s.reconnect(old, has)
			s.wait(put)
			s.moved(s.follow()[0])
		},
	},
	{name: "F13 an append below the promised epoch", about: "it is refused, however late it comes", draw: strongly,
		bugs: []plant.Bug{plant.StrongOldEpoch}, steps: func(s *script) {
			s.activateOnly()
			ms := append([]*node{s.lead()}, s.follow()...)
			v := s.made(ms[0], "v0")
			s.strongKept(ms[0], nil, strong.MsgAppend)
			put := s.ask(ms[0], protocol.OpPut, strongBucket, "v1", ifMatch(v), within(5*time.Second))
			s.run(50 * time.Millisecond)
			s.cutOff(ms[0])
			s.moved(ms[1])
			s.made(ms[1], "v2")
			s.rejoin(ms[0])
			s.letGo()
			s.run(time.Second)
			s.expect(s.wait(put), "precondition_failed not_applied") // it went on to the next primary
			s.shows(s.away(), "v2")
		}},
	{name: "F15 a follower restarts and leads", about: "it keeps everything it acked, even beyond its commit index", draw: strongly,
		bugs: []plant.Bug{plant.StrongRestartTruncates}, steps: func(s *script) {
			s.activateOnly()
			ms := append([]*node{s.lead()}, s.follow()...)
			for _, v := range values(5) {
				s.made(ms[0], v)
			}
			s.run(time.Second)
			s.cutOff(ms[2])
			s.strongLostAfter(ms[0], ms[1]) // it acks, and does not hear that it is committed
			s.made(ms[0], "v1")
			ms[1].kill(true)
			ms[1].start()
			s.run(time.Second)
			ms[0].kill(true)
			s.w.onSend = nil
			s.rejoin(ms[2])
			s.moved(ms[1])
			s.shows(s.away(), "v1")
		}},
	{
		name:  "F16 two failover controllers",
		about: "two Raft leaders name a primary for one epoch, and only the first succeeds",
		draw:  strongly,
		bugs:  []plant.Bug{plant.StrongNoSwap, plant.StrongEpochKept},
		steps: func(s *script) {
			ms := s.follow()
			s.made(s.lead(), "v1")
			epoch := s.epoch()
			for _, n := range ms {
				s.w.auth.change([]hashring.StrongChange{{Partition: 0, Epoch: epoch, Kind: hashring.StrongPrimary, Primary: n.sid}})
			}
			if s.lead() != ms[0] {
				s.fail("the second controller's primary was taken too")
			}
			s.served()
			s.made(s.away(), "v2")
		},
	},
	{name: "F17 ten minutes without Raft", about: "reads and writes continue", draw: strongly, steps: func(s *script) {
		s.made(s.lead(), "v1")
		s.w.auth.outage++
		for range 10 {
			s.run(time.Minute)
			s.made(s.away(), s.value())
			s.sget(s.away(), at(protocol.LevelLeader))
			s.expect(s.sget(s.a, at(protocol.LevelQuorum)), s.last)
			s.expect(s.sget(s.b, at(protocol.LevelReplica)), s.last)
		}
		s.w.auth.outage--
	}},
	{name: "F19 a read before the barrier", about: "a new primary answers no read before it knows what was committed", draw: strongly,
		bugs: []plant.Bug{plant.StrongNoBarrierWait}, steps: func(s *script) {
			s.activateOnly()
			ms := append([]*node{s.lead()}, s.follow()...)
			s.made(ms[0], "v1")
			s.run(time.Second)
			s.strongLostAfter(ms[0], ms[1]) // b has v2 in its log, and does not know that it is committed
			s.made(ms[0], "v2")
			s.name(ms[1])
			ms[0].kill(true)
			s.strongLost(ms[1], strong.MsgAppend)
			s.run(50 * time.Millisecond)
			get := s.ask(ms[1], protocol.OpGet, strongBucket, "", within(2*time.Second))
			s.run(500 * time.Millisecond)
			s.w.onSend = nil
			s.expect(s.wait(get), "v2", "primary_unavailable", "read_quorum_timeout")
		}},
	{name: "F20 a read of what failover drops", about: "no read at any level returns uncommitted state", draw: strongly,
		bugs: []plant.Bug{plant.StrongReadsOverlay, plant.StrongApplyUncommitted, plant.StrongReplyEarly}, steps: func(s *script) {
			s.activateOnly()
			ms := append([]*node{s.lead()}, s.follow()...)
			s.made(ms[0], "v1")
			s.strongLost(ms[0], strong.MsgAppend)
			put := s.ask(ms[0], protocol.OpPut, strongBucket, "v2", within(time.Second))
			s.run(50 * time.Millisecond)
			s.expect(s.sget(ms[0], within(300*time.Millisecond), at(protocol.LevelStale)), "v1")
			s.expect(s.sget(ms[0], within(300*time.Millisecond)), "v1", "read_quorum_timeout", "primary_unavailable")
			ms[0].kill(true)
			s.w.onSend = nil
			s.moved(ms[1])
			s.shows(ms[2], "v1")
			s.wait(put)
		}},
}

// strongSmall cover the shard that drives a partition.
var strongSmall = []scenario{
	{name: "a primary's slow disk", about: "it answers from what it has staged, once a majority has it", draw: strongly,
		bugs: []plant.Bug{plant.StrongOverlayGone}, steps: func(s *script) {
			s.made(s.lead(), "v1")
			s.run(time.Second)
			s.hang(500*time.Millisecond, s.lead())
			s.made(s.lead(), "v2")
			s.expect(s.sget(s.lead()), "v2")
			s.made(s.lead(), "v3")
			s.expect(s.sget(s.lead()), "v3")
		}},
	{name: "a member that does not lead", about: "it forwards leader reads to the primary", draw: strongly,
		bugs: []plant.Bug{plant.StrongReadsHere}, steps: func(s *script) {
			for range 5 {
				s.made(s.lead(), s.value())
				s.expect(s.sget(s.follow()[0]), s.last)
				s.expect(s.sget(s.follow()[1]), s.last)
			}
		}},
	{name: "two batches of a strong partition", about: "one durable batch does not make the next one durable", draw: strongly,
		bugs: []plant.Bug{plant.StrongSyncedAhead, plant.StrongGateIgnored}, steps: func(s *script) {
			for i := range 12 {
				s.hang(30*time.Millisecond, s.w.nodes...)
				var calls []*call
				for range 8 { // some come while the batches of others are on their way
					calls = append(calls, s.ask(s.lead(), protocol.OpPut, strongBucket, s.value(), onKey("k"+s.last)))
					s.run(time.Duration(1+i) * time.Millisecond)
				}
				s.hang(30*time.Millisecond, s.w.nodes...)
				for _, c := range calls {
					s.wait(c)
				}
			}
		}},
	{name: "an answer that never comes", about: "a write without an id is not sent again", draw: strongly,
		bugs: []plant.Bug{plant.StrongResends}, steps: func(s *script) {
			s.made(s.lead(), "v1")
			s.lose(s.lead(), step.MsgForwarded)
			s.expect(s.sput(s.away(), "v2", within(3*time.Second)), "write_quorum_timeout unknown")
			s.w.onSend = nil
			s.shows(s.away(), "v2")
		}},
	{name: "one copy is refused", about: "refusing one copy of a request does not decide the outcome of another", draw: strongly,
		bugs: []plant.Bug{plant.StrongCopyIsNo}, steps: func(s *script) {
			p := s.lead()
			s.made(p, "v1")
			s.lose(p, step.MsgForwarded)
			put := s.ask(s.away(), protocol.OpPut, strongBucket, "v2", keyed(s.key()), within(3*time.Second))
			s.run(200 * time.Millisecond)
			p.space(+1)
			s.w.onSend = nil
			s.expect(s.wait(put), "primary_changed unknown", "applied")
			p.space(-1)
			s.shows(s.away(), "v2")
		}},
}
