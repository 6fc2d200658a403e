package sim

import (
	"time"

	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// hotly makes one request enough for a key to be hot for half a minute.
func hotly(d *Draw)       { d.HotRate = 1e-9 }
func hotStrongly(d *Draw) { hotly(d); strongly(d) }
func hotCached(d *Draw)   { hotly(d); d.Cache = 5 * time.Second }

// heat makes the key hot at the given nodes.
func (s *script) heat(bucket string, nodes ...*node) {
	for _, n := range nodes {
		s.get(n, bucket)
	}
	s.run(1100 * time.Millisecond)
}

// relieves fails the scenario unless the mechanism has handled requests at n.
func (s *script) relieves(n *node, by step.Relief) {
	if n.shards[0].core.Stats().Hot.Relieved[by] == 0 {
		s.fail("%s has not used %v", n.name, by)
	}
}

// crowd sends waves of reads to the nodes, and a write with each, for as long as more says. All reads must
// succeed; the checkers judge what they return.
func (s *script) crowd(bucket string, nodes []*node, more func() bool) {
	var reads []*call
	for i := 0; more(); i++ {
		if i == 1000 {
			s.fail("it does not end")
			return
		}
		s.ask(nodes[i%len(nodes)], protocol.OpPut, bucket, s.value())
		for range 2 {
			for _, n := range nodes {
				reads = append(reads, s.ask(n, protocol.OpGet, bucket, "", within(20*time.Second)),
					s.ask(n, protocol.OpGet, bucket, "", within(20*time.Second)))
			}
			s.run(12 * time.Millisecond)
		}
		s.run(400 * time.Millisecond)
	}
	for _, c := range reads {
		if r := s.wait(c); r == nil || r.Code != protocol.OK {
			s.fail("a read at %s: %s", c.node.name, show(r))
		}
	}
	for _, n := range nodes {
		s.relieves(n, step.ReliefSharedReads)
	}
}

var hotReads = []scenario{
	{name: "a hot read and the round under way", about: "a read shares only a round that began after it arrived", draw: hotly,
		bugs: []plant.Bug{plant.SharedReadTooEarly}, steps: func(s *script) {
			s.acked(s.a, "strict", "v1", wOf(3))
			s.heat("strict", s.x)
			s.keep(s.a, s.x, step.MsgReadReply)
			one := s.ask(s.x, protocol.OpGet, "strict", "", rOf(3))
			s.run(5 * time.Millisecond)
			s.acked(s.a, "strict", "v2")
			two := s.ask(s.x, protocol.OpGet, "strict", "", rOf(3))
			s.run(time.Millisecond)
			s.letGo()
			s.expect(s.wait(one), "v1")
			s.expect(s.wait(two), "v2")
		}},
	{name: "a session in a shared round", about: "a read goes on alone if the round does not cover its token", draw: hotly,
		bugs: []plant.Bug{plant.SharedReadNoSession}, steps: func(s *script) {
			s.acked(s.a, "one", "v1", wOf(3))
			s.heat("one", s.b)
			s.lose(s.a, step.MsgWrite, step.MsgHint)
			seen := s.acked(s.a, "one", "v2")
			plain, session := s.ask(s.b, protocol.OpGet, "one", ""), s.ask(s.b, protocol.OpGet, "one", "", after(seen))
			s.expect(s.wait(plain), "v1")
			s.expect(s.wait(session), "v2")
		}},
	{
		name:  "a hot key at a replica that lags",
		about: "the replica answers leader reads while it keeps up, and the primary when it does not",
		draw:  hotStrongly,
		bugs:  []plant.Bug{plant.HotReplicaStale},
		steps: func(s *script) {
			s.activateOnly()
			p, lag := s.lead(), s.follow()[0]
			s.made(p, "v1")
			s.heat(strongBucket, lag)
			if r := s.sget(lag); show(r) != "v1" || r.ServedBy != lag.sid || r.Strong.Level != protocol.LevelLeader || !r.Strong.Hot {
				s.fail("the replica has not served a leader read: %+v", r)
			}
			s.strongEdited(func(_, to *node, m *strong.Message) *strong.Message {
				if to == lag && m.Kind == strong.MsgAppend {
					return nil
				}
				return m
			})
			s.made(p, "v2")
			s.expect(s.sget(lag, within(200*time.Millisecond)), "v2")
			began := s.w.now
			s.expect(s.sget(lag), "v2")
			if s.w.now-began > 20*time.Millisecond {
				s.fail("the next read waited for the replica again: %v", s.w.now-began)
			}
		},
	},
	{
		name:  "a hot key at a node without a replica",
		about: "the members answer its leader reads in turn",
		draw:  hotStrongly,
		steps: func(s *script) {
			s.made(s.lead(), "v1")
			s.heat(strongBucket, s.away())
			by := map[*node]bool{}
			for range 12 {
				by[s.w.bySID[s.sget(s.away()).ServedBy]] = true
			}
			s.relieves(s.away(), step.ReliefReplicaReads)
			if len(by) != 3 {
				s.fail("%d members have answered", len(by))
			}
		},
	},
	{
		name:  "a hot key during a failover",
		about: "its reads wait for the next primary and stay linearizable",
		draw:  hotStrongly,
		steps: func(s *script) {
			old, nodes := s.lead(), append(s.follow(), s.away())
			s.made(old, "v1")
			s.heat(strongBucket, nodes...)
			s.w.do(time.Second+time.Millisecond, func() { old.kill(true) })
			until := s.w.now + 10*time.Second
			s.crowd(strongBucket, nodes, func() bool { return s.w.now < until })
			s.met(pHotFailover)
		},
	},
	{
		name:  "a hot key during a move",
		about: "its reads succeed and see every acked write, in both modes",
		draw:  hotStrongly,
		steps: func(s *script) {
			nodes := []*node{s.a, s.x, s.y}
			s.acked(s.a, "lwwstrict", "v1")
			s.made(s.lead(), "v2")
			for _, bucket := range []string{"lwwstrict", strongBucket} {
				s.heat(bucket, nodes...)
				s.begin(0)
				s.crowd(bucket, nodes, s.moving)
			}
		},
	},
	{
		name:  "a cache and writes",
		about: "a write drops the cache of its coordinator, of the owners, and of the node that forwards it",
		draw:  hotCached,
		bugs:  []plant.Bug{plant.CacheOutlivesWrite},
		steps: func(s *script) {
			s.acked(s.a, "one", "v1", wOf(3))
			s.heat("one", s.a, s.b, s.x)
			for _, c := range []struct{ writer, reader *node }{{s.a, s.a}, {s.a, s.b}, {s.x, s.x}} {
				s.get(c.reader, "one")
				if r := s.get(c.reader, "one"); r.Receipt.AgeMS == 0 {
					s.fail("%s has not cached the key", c.reader.name)
				}
				s.acked(c.writer, "one", s.value(), wOf(3))
				s.expect(s.get(c.reader, "one"), s.last)
			}
		},
	},
	{name: "a cache and a slow read", about: "a read that a write has overtaken does not fill the cache", draw: hotCached,
		bugs: []plant.Bug{plant.CacheFilledLate}, steps: func(s *script) {
			s.acked(s.a, "one", "v1", wOf(3))
			s.heat("one", s.x)
			s.w.onSend = func(from, _ *node, m step.Message) verdict {
				if m.Kind() != step.MsgReadReply {
					return deliver
				}
				if c := step.Clone(m); len(s.kept) == 0 {
					s.kept = append(s.kept, kept{from, c})
				}
				return hold
			}
			slow := s.ask(s.x, protocol.OpGet, "one", "")
			s.run(5 * time.Millisecond)
			s.acked(s.x, "one", "v2", wOf(3))
			s.letGo()
			s.expect(s.wait(slow), "v1")
			s.expect(s.get(s.x, "one"), "v2")
		}},
}
