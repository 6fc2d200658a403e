package sim

import (
	"time"

	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// strongReads cover reads and refusals, which also reveal state.
var strongReads = []scenario{
	{name: "a replica that lags", about: "it answers only after applying the index that the primary confirmed", draw: strongly,
		bugs: []plant.Bug{plant.StrongIndexIgnored}, steps: func(s *script) {
			s.activateOnly()
			p, lag := s.lead(), s.follow()[0]
			s.made(p, "v1")
			s.run(time.Second)
			s.strongLost(p, strong.MsgAppend)
			lost := s.w.onSend
			s.w.onSend = func(a, b *node, m step.Message) verdict {
				if b != lag {
					return deliver
				}
				return lost(a, b, m)
			}
			s.made(p, "v2")
			s.expect(s.sget(lag, at(protocol.LevelReplica), within(time.Second)), "v2", "read_quorum_timeout", "primary_unavailable")
		}},
	{
		name:  "an index of an old primary",
		about: "a primary confirms its role before it gives a replica a read index",
		draw:  func(d *Draw) { strongly(d); d.Replicas = 5 },
		bugs:  []plant.Bug{plant.StrongIndexUnconfirmed},
		steps: func(s *script) {
			s.activateOnly()
			old, with := s.lead(), s.follow()[0]
			s.made(old, "v1")
			s.run(time.Second)
			s.cutOff(old, with)
			old.ringBlocked++
			with.ringBlocked++
			s.moved(s.follow()[1])
			s.made(s.lead(), "v2")
			s.expect(s.sget(with, at(protocol.LevelReplica), within(time.Second)), "read_quorum_timeout",
				"primary_unavailable", "quorum_unavailable")
			old.ringBlocked--
			with.ringBlocked--
			s.rejoin(old, with)
		},
	},
	{
		name:  "two index requests of a replica",
		about: "a read does not share an index request that was sent before it arrived",
		draw:  strongly,
		bugs:  []plant.Bug{plant.StrongIndexShared},
		steps: func(s *script) { s.oldIndex(false) },
	},
	{
		name:  "an index request from before a restart",
		about: "a restarted replica ignores replies meant for its previous process",
		draw:  strongly,
		bugs:  []plant.Bug{plant.StrongIDsRepeat},
		steps: func(s *script) { s.oldIndex(true) },
	},
	{name: "a quorum read and an open entry", about: "an entry that may be uncommitted is not returned", draw: strongly,
		bugs: []plant.Bug{plant.StrongPeekOpen}, steps: func(s *script) {
			s.activateOnly()
			p := s.lead()
			has := s.follow()[0]
			lag := s.follow()[1]
			s.made(p, "v1")
			s.run(time.Second)
			s.cutOff(lag)
			s.strongLost(has, strong.MsgAppendAck)
			put := s.ask(p, protocol.OpPut, strongBucket, "v2", within(2*time.Second))
			s.run(100 * time.Millisecond)
			s.expect(s.sget(has, at(protocol.LevelQuorum), within(500*time.Millisecond)), "v1", "read_quorum_timeout",
				"primary_unavailable", "quorum_unavailable")
			s.w.onSend = nil
			s.rejoin(lag)
			s.wait(put)
		}},
	{name: "a quorum read of a lone replica", about: "it needs a majority", draw: strongly,
		bugs: []plant.Bug{plant.StrongPeekOne}, steps: func(s *script) {
			s.activateOnly()
			lag := s.follow()[1]
			s.made(s.lead(), "v1")
			s.run(time.Second)
			s.cutOff(lag)
			s.made(s.lead(), "v2")
			s.expect(s.sget(lag, at(protocol.LevelQuorum), within(time.Second)), "read_quorum_timeout",
				"primary_unavailable", "quorum_unavailable")
			s.rejoin(lag)
		}},
	{name: "a read and the round under way", about: "a read is confirmed by a round that began after it came", draw: strongly,
		bugs: []plant.Bug{plant.StrongRoundBefore}, steps: func(s *script) {
			s.activateOnly()
			old, next := s.lead(), s.follow()[0]
			s.made(old, "v1")
			s.run(time.Second)
			s.strongKeptTo(old, strong.MsgConfirmAck, strong.MsgAppendAck)
			one := s.ask(old, protocol.OpGet, strongBucket, "", within(3*time.Second))
			s.run(20 * time.Millisecond)
			s.w.onSend = func(a, b *node, _ step.Message) verdict {
				if a == old || b == old {
					return drop
				}
				return deliver
			}
			old.ringBlocked++
			s.moved(next)
			s.made(next, "v2")
			two := s.ask(old, protocol.OpGet, strongBucket, "", within(time.Second))
			s.run(time.Millisecond)
			s.letGo()
			s.cutOff(old)
			s.expect(s.wait(two), "read_quorum_timeout", "primary_unavailable", "quorum_unavailable")
			s.wait(one)
			old.ringBlocked--
			s.rejoin(old)
		}},
	{name: "a refusal by an old primary", about: "a refusal needs the same confirmation as a read", draw: strongly,
		bugs: []plant.Bug{plant.StrongRefusesUnconfirmed}, steps: func(s *script) {
			s.activateOnly()
			old := s.lead()
			s.made(old, "v1")
			s.run(time.Second)
			s.cutOff(old)
			old.ringBlocked++
			s.moved(s.follow()[0])
			v := s.made(s.lead(), "v2")
			if got := show(s.sput(old, "v3", ifMatch(v), within(time.Second))); got == "precondition_failed not_applied" {
				s.fail("it refuses what fits")
			}
			old.ringBlocked--
			s.rejoin(old)
		}},
	{name: "a refusal based on a pending write", about: "a refusal waits until the state it depends on is committed", draw: strongly,
		bugs: []plant.Bug{plant.StrongRefusesAtOnce}, steps: func(s *script) {
			s.activateOnly()
			p := s.lead()
			s.strongLost(p, strong.MsgAppend)
			one := s.ask(p, protocol.OpPut, strongBucket, "v1", within(2*time.Second))
			s.run(50 * time.Millisecond)
			if got := show(s.sput(p, "v2", ifNone, within(300*time.Millisecond))); got == "precondition_failed not_applied" {
				s.fail("it tells of what is not committed")
			}
			p.kill(true)
			s.w.onSend = nil
			s.moved(s.follow()[0])
			s.made(s.away(), "v3", ifNone)
			s.wait(one)
		}},
	{name: "two conditions on one version", about: "the second is evaluated against the result of the first", draw: strongly,
		bugs: []plant.Bug{plant.StrongNoOverlay}, steps: func(s *script) {
			v := s.made(s.lead(), "v1")
			s.hang(100*time.Millisecond, s.follow()...)
			one := s.ask(s.lead(), protocol.OpPut, strongBucket, "v2", ifMatch(v))
			two := s.ask(s.lead(), protocol.OpPut, strongBucket, "v3", ifMatch(v))
			s.expect(s.wait(one), "applied")
			s.expect(s.wait(two), "precondition_failed not_applied")
			s.shows(s.away(), "v2")
		}},
	{name: "a refusal that is repeated", about: "a refused request stays refused, whatever the key holds later", draw: strongly,
		bugs: []plant.Bug{plant.StrongRefusalUnlogged}, steps: func(s *script) {
			s.made(s.lead(), "v1")
			id := s.key()
			s.expect(s.sput(s.lead(), "v2", ifNone, keyed(id)), "precondition_failed not_applied")
			s.expect(s.wait(s.ask(s.lead(), protocol.OpDelete, strongBucket, "")), "applied")
			s.expect(s.sput(s.lead(), "v2", ifNone, keyed(id)), "precondition_failed not_applied")
		}},
	{
		name:  "a retry within its window",
		about: "it is recognized until the window ends",
		draw:  func(d *Draw) { strongly(d); d.Strong.Window = time.Minute },
		bugs:  []plant.Bug{plant.StrongExpiresEarly},
		steps: func(s *script) {
			id := s.key()
			s.made(s.lead(), "v1", keyed(id))
			s.run(20 * time.Second)
			for _, v := range values(5) {
				s.made(s.lead(), v)
				s.run(time.Second)
			}
			s.expect(s.sput(s.lead(), "v1", keyed(id)), "applied")
			s.shows(s.away(), "w4")
		},
	},
	{name: "a value that fails its checksum", about: "the store repairs it instead of serving it", draw: strongly,
		steps: func(s *script) {
			s.activateOnly()
			bad := s.follow()[0]
			s.made(s.lead(), "v1")
			s.run(time.Second)
			bad.rotValue(s.w.load.rand)
			s.expect(s.sget(bad, at(protocol.LevelReplica), within(time.Second)), "v1", "read_quorum_timeout",
				"primary_unavailable", "quorum_unavailable")
			s.run(5 * time.Second)
			if n := bad.eng.damaged(); n > 0 {
				s.fail("%d values are damaged five seconds after a read", n)
			}
		}},
}

// oldIndex delays the reply to a replica's index request. Meanwhile the replica misses a write and gets
// another read, optionally after a restart.
func (s *script) oldIndex(restart bool) {
	s.activateOnly()
	p, lag := s.lead(), s.follow()[0]
	s.made(p, "v1")
	s.run(time.Second)
	s.strongKept(p, lag, strong.MsgReadIndexReply)
	one := s.ask(lag, protocol.OpGet, strongBucket, "", at(protocol.LevelReplica), within(2*time.Second))
	s.run(5 * time.Millisecond)
	kept := s.w.onSend
	s.w.onSend = func(a, b *node, m step.Message) verdict {
		if a == p && b == lag && holdsKind(m, []strong.MessageKind{strong.MsgAppend}) {
			return drop
		}
		if restart {
			return deliver
		}
		return kept(a, b, m)
	}
	if restart {
		lag.kill(false)
		lag.start()
		s.until(5*time.Second, func() bool { return lag.confirmed })
		s.run(100 * time.Millisecond)
		s.w.onSend = nil
		s.strongLost(p, strong.MsgAppend, strong.MsgReadIndexReply)
		lost := s.w.onSend
		s.w.onSend = func(a, b *node, m step.Message) verdict {
			if b != lag {
				return deliver
			}
			return lost(a, b, m)
		}
	}
	s.made(p, "v2")
	two := s.ask(lag, protocol.OpGet, strongBucket, "", at(protocol.LevelReplica), within(time.Second))
	s.run(time.Millisecond)
	still := s.w.onSend
	s.letGo()
	s.w.onSend = still
	s.expect(s.wait(two), "v2", "read_quorum_timeout", "primary_unavailable")
	s.wait(one)
}
