package sim

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// strongLogs cover what a follower accepts, truncates and commits.
var strongLogs = []scenario{
	{name: "a promise and a power cut", about: "a promise is on disk before it is attested", draw: strongly,
		bugs: []plant.Bug{plant.StrongSealUnsynced}, steps: func(s *script) {
			s.activateOnly()
			old := s.lead()
			next := s.follow()[0]
			both := s.follow()[1]
			s.made(old, "v1")
			s.run(time.Second)
			s.untold(old)
			s.cut(old, next)
			s.hang(time.Minute, both)
			s.name(next)
			s.run(300 * time.Millisecond)
			s.cutPower(both)
			s.cut(next, both)
			both.start()
			s.until(10*time.Second, func() bool { return both.confirmed && s.w.link(old, both).up })
			put := s.ask(old, protocol.OpPut, strongBucket, "v2", within(2*time.Second))
			s.run(time.Second)
			s.reconnect(next, both)
			s.run(5 * time.Second)
			s.wait(put)
			s.w.onSend = nil
			s.reconnect(old, next)
			old.ringBlocked--
		}},
	{name: "a duplicate append", about: "it does not truncate later entries", draw: strongly,
		bugs: []plant.Bug{plant.StrongShortTruncates}, steps: func(s *script) {
			s.activateOnly()
			p := s.lead()
			has := s.follow()[0]
			lag := s.follow()[1]
			s.made(p, "v1")
			s.run(time.Second)
			s.cutOff(lag)
			s.strongCopied(p, has)
			s.made(p, "v2")
			s.kept = slices.DeleteFunc(s.kept, func(k kept) bool {
				return !slices.ContainsFunc(step.StrongOf(k.m), func(m *strong.Message) bool { return len(m.Entries) > 0 })
			})
			s.strongLostAfter(p, has)
			s.made(p, "v3")
			s.kept = s.kept[:1]
			s.letGo()
			s.strongLost(p, strong.MsgAppend)
			s.run(100 * time.Millisecond)
			p.kill(true)
			s.w.onSend = nil
			s.rejoin(lag)
			s.moved(has)
			s.shows(s.away(), "v3")
		}},
	{
		name:  "a tail that nobody committed",
		about: "a follower commits only what an append covers, and accepts only entries that extend its log",
		draw:  strongly,
		bugs:  []plant.Bug{plant.StrongCommitUnmatched},
		steps: func(s *script) { s.tail(func(m *strong.Message) { m.Entries = nil }) },
	},
	{name: "an append that does not follow", about: "entries whose predecessor does not match are refused", draw: strongly,
		bugs: []plant.Bug{plant.StrongNoPrevCheck}, steps: func(s *script) {
			s.tail(func(m *strong.Message) {
				if len(m.Entries) > 0 {
					m.Prev, m.Entries = m.Entries[0].At(), m.Entries[1:]
				}
			})
		}},
}

// tail: an old primary comes back with entries that nobody else has, and the new one's
// appends to it are changed for a while.
func (s *script) tail(change func(m *strong.Message)) {
	s.activateOnly()
	old, next := s.lead(), s.follow()[0]
	s.made(old, "v1")
	s.run(time.Second)
	quiet := true // queue nothing while the links are cut
	s.strongEdited(func(a, b *node, m *strong.Message) *strong.Message {
		if quiet && (a == old || b == old) {
			return nil
		}
		c := *m
		if a == next && b == old && m.Kind == strong.MsgAppend {
			change(&c)
		}
		return &c
	})
	s.cut(old, s.w.nodes...)
	lost := s.ask(old, protocol.OpPut, strongBucket, "v2", within(time.Second))
	more := s.ask(old, protocol.OpPut, strongBucket, "v3", within(time.Second), onKey("other"))
	s.run(100 * time.Millisecond)
	s.moved(next)
	for _, v := range values(4) {
		s.made(next, v)
	}
	s.reconnect(old, s.w.nodes...)
	s.until(10*time.Second, func() bool { return s.w.link(old, next).up })
	quiet = false
	s.run(2 * time.Second)
	s.w.onSend = nil
	s.wait(lost)
	s.wait(more)
	s.shows(s.away(), "w3")
	s.expect(s.sget(old, at(protocol.LevelReplica)), "w3")
}
