package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// watching starts a watcher with initial keys at n, and waits until it has caught up.
func (s *script) watching(n *node, bucket string) *watcher {
	x := s.w.newWatcher(stream(1, forWatchers), bucket, "")
	x.req.Initial = true
	s.resumes(x, n)
	return x
}

func (s *script) resumes(x *watcher, n *node) {
	x.synced = false
	x.connect(n)
	if !s.until(30*time.Second, func() bool { return x.synced }) {
		s.fail("the watcher does not catch up")
	}
}

// leave disconnects the watcher, which keeps its cursor.
func (x *watcher) leave() { x.stopped, x.pull = true, nil }

// sees waits until the watcher has value for the key "k", or none if it is "", and checks its number of resets.
func (s *script) sees(x *watcher, value string, resets int) {
	got := ""
	if !s.until(15*time.Second, func() bool {
		row := x.view["k"]
		got = show(&step.Reply{Object: row.Object, Strong: &step.StrongReply{Value: row.Strong}})
		return got == value
	}) || x.resets != resets {
		s.fail("the watcher has %q after %d resets, not %q after %d", got, x.resets, value, resets)
	}
}

// counts waits until the watcher is told of that many unavailable partitions.
func (s *script) counts(x *watcher, unavailable int) {
	if !s.until(10*time.Second, func() bool { return x.unavailable == unavailable }) {
		s.fail("the watcher counts %d unavailable partitions, want %d", x.unavailable, unavailable)
	}
}

// cutOffWatch cuts off a node with a watcher, and expects the watcher to be told, on its old connection and on a new one.
func (s *script) cutOffWatch(n *node, bucket string, write func()) {
	x := s.watching(n, bucket)
	s.cutOff(n)
	s.counts(x, 1)
	write()
	s.run(heldBound + pullGap)
	x.connect(n)
	s.run(pullGap)
	s.rejoin(n)
	s.counts(x, 0)
	s.sees(x, "v1", 0)
}

// delayAll adds a delay to each direction of every link.
func (s *script) delayAll(by time.Duration) {
	for _, from := range s.w.nodes {
		for _, to := range s.w.nodes {
			if from != to {
				s.w.delayLink(from, to, by)
			}
		}
	}
}

// floods writes n other keys at once.
func (s *script) floods(at *node, bucket string, n int) {
	for i := range n {
		s.ask(at, protocol.OpPut, bucket, s.value(), onKey(fmt.Sprint("flood", i)))
		if i%100 == 99 {
			s.run(100 * time.Millisecond)
		}
	}
	s.run(time.Second)
}

// leaveOneOwner lowers a bucket's n to 1.
func (s *script) leaveOneOwner(bucket string) {
	s.w.auth.must(hashring.Command{Kind: hashring.KindUpdateBucket, UpdateBucket: &hashring.UpdateBucket{Name: bucket, N: new(1)}})
	s.w.auth.planned = true
	s.w.settle()
}

// primaryLog returns what the primary has on disk for the partition's log.
func (s *script) primaryLog() strong.Hard { return s.lead().eng.parts[0].strong.hard }

var watchScenarios = []scenario{
	{name: "W19 a watch at an owner that is cut off", about: "it counts the partition as unavailable, also when it resumes there",
		bugs: []plant.Bug{plant.WatchSourceAlone}, steps: func(s *script) {
			s.cutOffWatch(s.a, "strict", func() { s.acked(s.b, "strict", "v1") })
		}},
	{name: "W19 a watch at a primary that is cut off", about: "it counts the partition as unavailable, although the primary still leads",
		draw: strongly, bugs: []plant.Bug{plant.WatchPrimaryAlone}, steps: func(s *script) {
			old := s.lead()
			s.cutOffWatch(old, strongBucket, func() {
				s.failsOver(old, 20*time.Second)
				s.made(s.lead(), "v1")
			})
		}},
	{name: "W19 a watch resumes at a node that was just cut off", about: "its first reply counts the partition as unavailable",
		bugs: []plant.Bug{plant.WatchTrustsCursor}, steps: func(s *script) {
			x := s.watching(s.x, "strict")
			s.cutOff(s.a)
			x.connect(s.a)
			s.counts(x, 1)
			s.rejoin(s.a)
		}},
	{
		name:  "W19 a source that hears no other owner",
		about: "the watcher, which it still reaches, changes to another owner",
		steps: func(s *script) {
			x := s.watching(s.x, "strict")
			s.w.cutLink(s.b, s.a, 1)
			s.w.cutLink(s.c, s.a, 1)
			s.acked(s.b, "strict", "v1")
			s.sees(x, "v1", 0)
			s.sees(s.watching(s.y, "strict"), "v1", 0)
		},
	},
	{name: "W19 a source that one owner cannot reach", about: "it fetches that owner's writes from the third within seconds",
		bugs: []plant.Bug{plant.WatchWaitsForRepair}, steps: func(s *script) {
			x := s.watching(s.x, "strict")
			s.cut(s.c, s.a, s.x, s.y) // no fallback can pass a hint on
			s.run(5 * time.Second)
			for i := range 5 {
				value := fmt.Sprint("v", i)
				s.acked(s.c, "strict", value)
				written := s.w.now
				s.sees(x, value, 0)
				if took := s.w.now - written; took > 6*time.Second {
					s.fail("a write was reported after %v", took)
				}
			}
			s.reconnect(s.c, s.a, s.x, s.y)
		}},
	{name: "W19 a watch that cannot open", about: "one partition without a position holds up all, and all count as unavailable",
		draw: func(d *Draw) { d.Partitions = 16 }, steps: func(s *script) {
			s.cut(s.x, s.a, s.b, s.c)
			s.cut(s.y, s.a, s.b, s.c)
			s.run(10 * time.Second)
			x := s.w.newWatcher(stream(1, forWatchers), "strict", "")
			x.connect(s.x)
			s.run(10 * time.Second)
			s.counts(x, 16)
			s.reconnect(s.x, s.a, s.b, s.c)
			s.reconnect(s.y, s.a, s.b, s.c)
		}},
	{
		name:  "W19 a source that has returned",
		about: "a new watch passes it over, and one that it served does not say synced until it has caught up",
		bugs:  []plant.Bug{plant.WatchIgnoresLag},
		steps: func(s *script) {
			old := s.watching(s.x, "strict")
			old.leave()
			s.cutOff(s.a)
			s.run(10 * time.Second)
			s.acked(s.b, "strict", "v1")
			s.w.onSend = func(_, to *node, m step.Message) verdict { // repair is slow
				if to == s.a && slices.Contains([]step.Kind{step.MsgExchange, step.MsgHintNotice, step.MsgWrite}, m.Kind()) {
					return drop
				}
				return deliver
			}
			s.rejoin(s.a)
			s.run(10 * time.Second)
			if fresh := s.watching(s.y, "strict"); len(fresh.view) != 1 {
				s.fail("a new watch has caught up without the key")
			}
			old.synced = false
			old.connect(s.x)
			s.counts(old, 1)
			if old.synced {
				s.fail("a resumed watch has caught up without the key")
			}
			s.w.onSend = nil
			s.until(time.Minute, func() bool { return old.synced })
			s.sees(old, "v1", 0)
			s.counts(old, 0)
		},
	},
	{name: "W19 a source without space", about: "it misses writes, so the watcher changes to another owner", steps: func(s *script) {
		x := s.watching(s.x, "strict")
		s.a.space(+1)
		s.acked(s.b, "strict", "v1")
		s.sees(x, "v1", 0)
		s.a.space(-1)
	}},
	{name: "W19 a watch at a distance", about: "at 300 ms of round trip it opens and resumes within a second, and scans within a few",
		draw: func(d *Draw) { d.Strong.On, d.Partitions = true, 64 }, steps: func(s *script) {
			s.floods(s.a, "strict", 100)
			s.floods(s.a, strongBucket, 100)
			s.delayAll(150 * time.Millisecond)
			defer s.delayAll(-150 * time.Millisecond)
			for _, bucket := range []string{"strict", strongBucket} {
				x := s.w.newWatcher(stream(1, forWatchers), bucket, "")
				x.req.Initial = true
				x.connect(s.x)
				if !s.until(time.Second, func() bool { return x.cursor != nil }) {
					s.fail("the watch of %s does not open", bucket)
				}
				if !s.until(3*time.Second, func() bool { return x.synced }) || len(x.view) != 100 {
					s.fail("the scan of %s has found %d keys, want 100", bucket, len(x.view))
				}
				x.synced = false
				x.connect(s.y)
				if !s.until(time.Second, func() bool { return x.synced }) {
					s.fail("the watch of %s does not resume", bucket)
				}
			}
		}},
	{
		name:  "W19 an old cursor and new credentials",
		about: "the watch continues over a value that is still current, and is reset at one that is not",
		draw:  strongly,
		steps: func(s *script) {
			x := s.watching(s.away(), strongBucket)
			old := x.cursor
			resumeWithNewToken := func() {
				s.run(time.Second)
				x.leave()
				x.forget()
				x.cursor = old
				x.req.SinceMS = epochMS + s.w.now.Milliseconds()
				s.resumes(x, s.away())
			}
			s.made(s.lead(), "secret")
			resumeWithNewToken()
			s.sees(x, "secret", 0)
			s.del(s.lead(), strongBucket)
			s.sees(x, "", 0)
			before := x.events
			resumeWithNewToken()
			s.sees(x, "", 1)
			if x.events != before {
				s.fail("%d events from before the token were shown", x.events-before)
			}
		},
	},
	{
		name:  "W19 a watch and an uncommitted write",
		about: "it never shows the write, and continues at the next primary",
		draw:  strongly,
		steps: func(s *script) {
			old, x := s.lead(), s.watching(s.lead(), strongBucket)
			s.made(old, "v1")
			s.cutOff(old)
			s.ask(old, protocol.OpPut, strongBucket, "v2")
			s.failsOver(old, 20*time.Second)
			s.made(s.lead(), "v3")
			s.sees(x, "v1", 0)
			s.rejoin(old)
			s.sees(x, "v3", 0)
		},
	},
	{
		name:  "W19 a watcher is away during a failover",
		about: "it resumes from the new primary's history, although all members have restarted and cut their logs",
		draw:  func(d *Draw) { strongly(d); d.Strong.LogEntries, d.History = 8, 4000 },
		steps: func(s *script) {
			old, x := s.lead(), s.watching(s.away(), strongBucket)
			s.made(old, "v1")
			s.sees(x, "v1", 0)
			x.leave()
			s.del(old, strongBucket)
			s.floods(old, strongBucket, 100)
			for _, n := range s.follow() {
				n.kill(true)
				n.start()
			}
			s.run(5 * time.Second)
			s.down(old)
			s.failsOver(old, 20*time.Second)
			if h := s.primaryLog(); h.Base.Index < 50 {
				s.fail("the log still begins after %d", h.Base.Index)
			}
			s.resumes(x, s.away())
			s.sees(x, "", 0)
		},
	},
	{name: "W19 a watcher falls behind the history", about: "it is reset", draw: bySnapshots, steps: func(s *script) {
		x := s.watching(s.away(), strongBucket)
		s.made(s.lead(), "v1")
		s.sees(x, "v1", 0)
		x.leave()
		s.del(s.lead(), strongBucket)
		s.floods(s.lead(), strongBucket, 100)
		s.resumes(x, s.away())
		s.sees(x, "", 1)
	}},
	{
		name:  "W19 writes during the initial scan",
		about: "the log reports them, in order",
		draw:  strongly,
		bugs:  []plant.Bug{plant.WatchScansAhead},
		steps: func(s *script) {
			s.made(s.lead(), "v1")
			x := s.w.newWatcher(stream(1, forWatchers), strongBucket, "")
			x.req.Initial = true
			s.w.onSend = func(a, _ *node, m step.Message) verdict {
				if m.Kind() != step.MsgPoll || m.(*step.Poll).Purpose != step.PollScan {
					return deliver
				}
				c := step.Clone(m)
				s.kept = append(s.kept, kept{a, c})
				return hold
			}
			x.connect(s.away())
			s.until(time.Second, func() bool { return len(s.kept) > 0 })
			s.made(s.lead(), "v2")
			s.made(s.lead(), "v3")
			s.letGo()
			s.sees(x, "v3", 0)
		},
	},
	{
		name:  "W19 a watch and a forced recovery",
		about: "it is reset, although its index is still in the log",
		draw:  strongly,
		bugs:  []plant.Bug{plant.WatchMissesRecovery},
		steps: func(s *script) {
			old := s.lead()
			gone := s.follow()
			x := s.watching(s.away(), strongBucket)
			s.made(old, "v1")
			s.sees(x, "v1", 0)
			s.down(gone...)
			s.run(5 * time.Second)
			s.w.auth.change([]hashring.StrongChange{{
				Partition: 0,
				Epoch:     s.epoch(),
				Kind:      hashring.StrongRecover,
				Primary:   old.sid,
				Stores:    []hashring.SID{old.sid},
			}})
			s.served()
			s.made(old, "v2")
			s.sees(x, "v2", 1)
			for _, n := range gone {
				n.loseStore("wiped")
				n.start()
			}
		},
	},
	{name: "W19 a watch changes to an owner that is behind", about: "the key does not go back, and a delete in the gap is reported",
		bugs: []plant.Bug{plant.WatchReadsOneCopy, plant.WatchSkipsGap}, steps: func(s *script) {
			s.acked(s.a, "strict", "v1", wOf(3))
			s.acked(s.a, "strict", "other", wOf(3), onKey("gone"))
			x := s.watching(s.x, "strict")
			s.w.onSend = func(_, to *node, m step.Message) verdict { // b stays behind until a read repairs it
				if to == s.b && (m.Kind() == step.MsgExchange || m.Kind() == step.MsgHintNotice || m.Kind() == step.MsgWrite && s.a.up) {
					return drop
				}
				return deliver
			}
			s.cut(s.b, s.a)
			s.acked(s.a, "strict", "v2")
			s.sees(x, "v2", 0)
			x.leave()
			s.down(s.a)
			s.expect(s.del(s.c, "strict", onKey("gone")), "applied")
			x.req.From[0].Store = s.b.sid // whichever owner it would choose
			x.req.From[0].Spares = nil
			x.save()
			s.resumes(x, s.y)
			s.sees(x, "v2", 0)
			if x.view["gone"].Object.IsLive(epochMS) {
				s.fail("the watcher has missed a delete")
			}
		}},
	{
		name:  "W19 a watcher misses a purge",
		about: "it continues from the history, also after a restart, and is reset once that is cut",
		bugs:  []plant.Bug{plant.WatchMissesPurge},
		steps: func(s *script) {
			x := s.watching(s.x, "strict")
			for resets, value := range []string{"v1", "v2"} {
				s.acked(s.a, "strict", value, wOf(3))
				s.sees(x, value, 0)
				x.leave()
				s.expect(s.del(s.a, "strict"), "applied")
				if !s.until(time.Minute, func() bool { return len(s.a.eng.parts[0].records) == 0 }) {
					s.fail("the tombstone is not purged")
				}
				s.down(s.a)
				if resets > 0 {
					s.a.eng.history.Cut()
				}
				s.a.start()
				s.run(5 * time.Second)
				s.resumes(x, s.y)
				s.sees(x, "", resets)
			}
		},
	},
	{
		name:  "W19 a watcher is away while all nodes restart",
		about: "it is sent what has changed and nothing else, although another bucket was busy",
		steps: func(s *script) {
			s.floods(s.a, "strict", 50)
			x := s.watching(s.x, "strict")
			x.leave()
			before := x.events
			s.acked(s.a, "strict", "v1", wOf(3))
			s.floods(s.a, "sloppy", 300)
			for _, n := range s.w.nodes {
				n.kill(true)
			}
			for _, n := range s.w.nodes {
				n.start()
			}
			s.run(5 * time.Second)
			s.resumes(x, s.y)
			s.sees(x, "v1", 0)
			if x.events != before+1 {
				s.fail("one change has caused %d events", x.events-before)
			}
		},
	},
	{
		name:  "W19 the source dies beside a hot key",
		about: "no routine exchange is complete, and yet the watcher goes on at another owner without a scan",
		draw:  func(d *Draw) { d.History, d.NetDelay, d.PurgeEvery = 2500, 20*time.Millisecond, time.Hour },
		steps: func(s *script) {
			s.floods(s.a, "strict", 50)
			x := s.watching(s.x, "strict")
			for range 3000 {
				s.ask(s.b, protocol.OpPut, "lww", s.value(), onKey("hot"))
				s.run(20 * time.Millisecond)
			}
			before := x.events
			s.down(s.a)
			s.acked(s.b, "strict", "v1")
			s.sees(x, "v1", 0)
			s.run(5 * time.Second)
			if x.events != before+1 {
				s.fail("one change has caused %d events", x.events-before)
			}
		},
	},
	{
		name:  "W19 the source dies while it lacks a write",
		about: "the watcher goes on in another owner's history, from before that write, and without a scan",
		bugs:  []plant.Bug{plant.WatchSpareTooNew},
		steps: func(s *script) {
			s.floods(s.a, "strict", 50)
			s.run(25 * time.Second)
			x := s.watching(s.x, "strict")
			before := x.events
			s.w.onSend = func(_, to *node, m step.Message) verdict { // its exchanges begin, and bring nothing
				exchange, _ := m.(*step.Exchange)
				opens := exchange != nil && exchange.Body.Kind == antientropy.MsgOpenReply
				if to == s.a && m.Kind() != step.MsgPoll && !opens {
					return drop
				}
				return deliver
			}
			s.acked(s.b, "strict", "v1")
			s.run(2 * time.Minute)
			s.down(s.a)
			s.w.onSend = nil
			s.sees(x, "v1", 0)
			if x.events != before+1 {
				s.fail("one change has caused %d events", x.events-before)
			}
		},
	},
	{
		name:  "W19 the source restarts after a purge",
		about: "a connected watcher is not reset, and is not sent what the purge clock covers",
		steps: func(s *script) {
			x := s.watching(s.x, "strict")
			s.acked(s.a, "strict", "v1", wOf(3))
			s.acked(s.a, "strict", "other", wOf(3), onKey("gone"))
			s.expect(s.del(s.a, "strict", onKey("gone")), "applied")
			s.until(time.Minute, func() bool { return len(s.a.eng.parts[0].records) == 1 })
			s.run(3 * time.Second)
			before := x.events
			s.down(s.a)
			s.run(10 * time.Second)
			if x.events != before {
				s.fail("%d events were repeated", x.events-before)
			}
			s.acked(s.b, "strict", "v2")
			s.sees(x, "v2", 0)
		},
	},
	{
		name:  "W19 a watcher falls behind the history",
		about: "a scan closes the gap, and the source's place moves meanwhile",
		draw:  func(d *Draw) { d.History = 30 },
		steps: func(s *script) {
			x := s.watching(s.y, "strict")
			x.leave()
			s.acked(s.a, "strict", "v1")
			s.floods(s.a, "strict", 100)
			s.resumes(x, s.y)
			s.sees(x, "v1", 0)
			s.gives(0, s.a, s.x)
			s.acked(s.b, "strict", "v2")
			s.sees(x, "v2", 0)
		},
	},
	{
		name:  "W19 the source's disk is lost",
		about: "the watcher is reset, because its keys may have had no other copy",
		steps: func(s *script) {
			x := s.watching(s.y, "strict")
			s.acked(s.a, "strict", "v1", wOf(3))
			s.sees(x, "v1", 0)
			x.leave()
			s.down(s.a)
			s.a.loseStore("wiped")
			s.a.start()
			s.run(20 * time.Second)
			s.resumes(x, s.y)
			s.sees(x, "v1", 1)
		},
	},
	{name: "W19 the only owner changes", about: "the watcher is reset, because it cannot tell a move from a loss", steps: func(s *script) {
		s.leaveOneOwner("strict")
		x := s.watching(s.y, "strict")
		s.acked(s.a, "strict", "v1")
		s.sees(x, "v1", 0)
		s.gives(0, s.a, s.x)
		s.acked(s.x, "strict", "v2")
		s.sees(x, "v2", 1)
	}},
	{
		name:  "W19 the only owner is absent",
		about: "the initial scan waits for it, and the partition counts as unavailable",
		bugs:  []plant.Bug{plant.WatchScansStandIn},
		steps: func(s *script) {
			s.leaveOneOwner("strict")
			s.acked(s.a, "strict", "v1")
			s.w.auth.planned = false
			s.down(s.a)
			s.replacesSilent(s.a, s.x)
			x := s.w.newWatcher(stream(1, forWatchers), "strict", "")
			x.req.Initial = true
			x.connect(s.y)
			s.run(10 * time.Second)
			if x.synced {
				s.fail("the watcher has caught up without the key")
			}
			s.counts(x, 1)
			s.a.start()
			s.run(15 * time.Second)
			s.sees(x, "v1", 0)
			s.counts(x, 0)
		},
	},
	{
		name:  "W19 a watcher that does not read",
		about: "its node stops polling, and forgets it; an idle one causes few messages",
		draw:  strongly,
		steps: func(s *script) {
			x, polls := s.watching(s.away(), strongBucket), 0
			s.w.onSend = func(from, _ *node, m step.Message) verdict {
				if m.Kind() == step.MsgPoll && from == x.node {
					polls++
				}
				return deliver
			}
			s.run(time.Minute)
			if polls > 7 {
				s.fail("an idle watcher has polled %d times in a minute", polls)
			}
			x.leave()
			s.run(3 * time.Second)
			polls = 0
			for range 20 {
				s.made(s.lead(), s.value()+strings.Repeat(" ", 100<<10))
			}
			s.run(time.Minute)
			if polls > 8 {
				s.fail("%d polls for a watcher that does not read", polls)
			}
			s.made(s.lead(), "last")
			x.stopped = false
			x.next() // on the same connection
			s.sees(x, "last", 0)
		},
	},
}
