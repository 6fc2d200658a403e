package sim

import (
	"fmt"
	"time"

	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

const zoneTrip = 80 * time.Millisecond

// inZones draws six nodes with quick disks, in zones that are zoneTrip apart.
func inZones(zones int) func(*Draw) {
	return func(d *Draw) {
		apart(0)(d)
		d.Nodes = 6
		d.Zones = zones
		d.ZoneTrip = zoneTrip
		d.NetDelay = 100 * time.Microsecond
		d.SyncTime = time.Millisecond
	}
}

// takesTrips fails unless a request succeeds within so many round trips between zones.
func (s *script) takesTrips(most int, what string, n *node, request func() *step.Reply) {
	s.run(time.Second) // until the writes before are everywhere, and no echo of a clock is recent
	began := s.w.now
	if r := request(); r == nil || r.Code != protocol.OK {
		s.fail("%s at %s: %s", what, n.name, show(r))
	}
	if trips := int((s.w.now - began) / zoneTrip); trips > most {
		s.fail("%s at %s took %d round trips between zones, want at most %d", what, n.name, trips, most)
	}
}

func levelOf(level protocol.Level) func(*step.Request) {
	return func(r *step.Request) { r.Level = level }
}

// primariesIn returns how many partitions have an active primary in a zone.
func (s *script) primariesIn(zone int) (n int) {
	for _, p := range s.w.auth.state.Partitions {
		if s.w.bySID[p.Primary].zone() == zone && p.Strong.Activated {
			n++
		}
	}
	return n
}

func (s *script) awaitPrimaries(zone, want int) {
	s.w.runUntil(s.w.now+90*time.Second, func() bool { return s.primariesIn(zone) == want })
	if got := s.primariesIn(zone); got != want {
		s.fail("zone %d has %d primaries, want %d", zone, got, want)
	}
}

func (s *script) nodesIn(zone int) (nodes []*node) {
	for _, n := range s.w.nodes {
		if n.zone() == zone {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// ownersSeenFrom returns the owner in a node's zone, and one in another.
func (s *script) ownersSeenFrom(n *node) (near, far *node) {
	for _, owner := range []*node{s.a, s.b, s.c} {
		if owner.zone() == n.zone() {
			near = owner
		} else {
			far = owner
		}
	}
	return near, far
}

// countBetweenZones counts from now on the messages between zones that match.
func (s *script) countBetweenZones(matches func(step.Message) bool) *int {
	count := new(int)
	s.w.onSend = func(from, to *node, m step.Message) verdict {
		if from.zone() != to.zone() && matches(m) {
			*count++
		}
		return deliver
	}
	return count
}

var zoneScenarios = []scenario{
	{name: "three zones", about: "through every node, a request crosses zones only as often as its promise requires (Z1)",
		bugs: []plant.Bug{plant.AllEquallyNear}, draw: inZones(3), steps: func(s *script) {
			s.run(10 * time.Second)
			s.acked(s.a, strongBucket, "strong")
			for _, n := range s.w.nodes {
				s.takesTrips(0, "a PUT with w=1", n, func() *step.Reply { return s.put(n, "sloppy", "one-"+n.name, wOf(1)) })
				s.takesTrips(0, "a GET with r=1", n, func() *step.Reply { return s.get(n, "sloppy", rOf(1)) })
				s.takesTrips(0, "a stale GET", n, func() *step.Reply { return s.get(n, strongBucket, levelOf(protocol.LevelStale)) })
				s.takesTrips(0, "a listing", n, func() *step.Reply {
					return s.wait(s.ask(n, protocol.OpList, "sloppy", "", func(r *step.Request) {
						r.Key = nil
						r.List.Limit = 10
					}))
				})
				s.takesTrips(1, "a PUT", n, func() *step.Reply { return s.put(n, "sloppy", "two-"+n.name) })
				s.takesTrips(1, "a GET", n, func() *step.Reply { return s.get(n, "sloppy") })
				s.takesTrips(2, "a DELETE", n, func() *step.Reply { return s.del(n, "sloppy") })
			}
		}},
	{name: "an increment with an id between zones", about: "its forward is not sent back as late, which would cost a fifth round trip (E14b)",
		draw: inZones(3), steps: func(s *script) {
			s.run(10 * time.Second)
			s.takesTrips(4, "an increment", s.b, func() *step.Reply {
				return s.wait(s.onCounter(s.b, protocol.OpIncrement, "strict", s.withID))
			})
		}},
	{name: "watches and hints in three zones", about: "a watch polls the owner in its zone, and a hint stays in the coordinator's (Z1)",
		draw: inZones(3), steps: func(s *script) {
			s.run(10 * time.Second)
			polls := s.countBetweenZones(func(m step.Message) bool {
				poll, isPoll := m.(*step.Poll)
				return isPoll && (poll.Purpose == step.PollWait || poll.Purpose == step.PollNow) // a source's pings must cross (N7)
			})
			s.acked(s.a, "strict", "v1")
			for _, n := range s.w.nodes {
				watcher := s.watching(n, "strict")
				s.run(time.Second)
				watcher.leave()
			}
			if *polls > 0 {
				s.fail("%d polls have crossed zones", *polls)
			}
			s.down(s.c)
			s.run(10 * time.Second)
			hints := s.countBetweenZones(func(m step.Message) bool { return m.Kind() == step.MsgHint })
			s.acked(s.a, "sloppy", "v2")
			s.acked(s.b, "sloppy", "v3")
			if *hints > 0 {
				s.fail("%d hints have crossed zones", *hints)
			}
			s.c.start()
		}},
	{name: "a read between zones", about: "the value comes from the near owner, and only versions from far ones (Z2)",
		bugs: []plant.Bug{plant.FarOwnersSendValues}, draw: inZones(3), steps: func(s *script) {
			s.acked(s.a, "strict", "v1", wOf(protocol.All))
			values := s.countBetweenZones(func(m step.Message) bool {
				reply, isReply := m.(*step.ReadReply)
				return isReply && reply.Object != nil
			})
			for _, n := range s.w.nodes {
				s.expect(s.get(n, "strict"), "v1")
			}
			if *values > 0 {
				s.fail("the value crossed zones %d times", *values)
			}
		}},
	{name: "the near owner is behind, or silent", about: "a read that waits for it still gets the far owners' value, hardly later (Z2)",
		draw: inZones(3), steps: func(s *script) {
			s.acked(s.a, "strict", "v1", wOf(protocol.All))
			reader := s.x
			near, far := s.ownersSeenFrom(reader)
			undo := s.block(far, near, step.MsgWrite)
			s.acked(far, "strict", "v2")
			s.expect(s.get(reader, "strict"), "v2")
			undo()
			s.lose(near, step.MsgReadReply)
			s.takesTrips(2, "a GET", reader, func() *step.Reply { return s.get(reader, "strict") })
		}},
	{name: "a write inside a zone that is cut off", about: "its receipt says that one zone has it (Z3)",
		bugs: []plant.Bug{plant.StoresCountAsZones}, finds: "ACKED_TOO_EARLY", draw: inZones(3), steps: func(s *script) {
			expectZones := func(r *step.Reply, want int) {
				if r == nil || r.Outcome != protocol.Applied || r.Receipt.Zones != want {
					s.fail("got %s, want a write to %d zones: %+v", show(r), want, r)
				}
			}
			expectZones(s.put(s.a, "sloppy", "v1", wOf(protocol.All)), 3)
			for _, inside := range s.nodesIn(s.a.zone()) {
				s.cut(inside, append(s.nodesIn(s.b.zone()), s.nodesIn(s.c.zone())...)...)
			}
			expectZones(s.put(s.a, "sloppy", "v2"), 1)
		}},
	{name: "a write while a far owner is down", about: "it waits for the other far owner, and for the near fallback only if that is silent (Z3)",
		bugs: []plant.Bug{plant.NeighbourSuffices}, draw: inZones(3), steps: func(s *script) {
			s.run(10 * time.Second)
			s.down(s.c)
			s.run(10 * time.Second)
			if r := s.put(s.a, "sloppy", "v1"); r == nil || r.Receipt.Zones != 2 {
				s.fail("got %+v, want a write to two zones", r)
			}
			s.lose(s.b, step.MsgWriteAck)
			s.acked(s.a, "sloppy", "v2", within(400*time.Millisecond))
			s.acked(s.a, "sloppy", "v3")
			s.c.start()
		}},
	{name: "the near owner is slow", about: "reads turn to the far owners (Z1)", draw: inZones(3), steps: func(s *script) {
		s.acked(s.a, "strict", "v1", wOf(protocol.All))
		near, _ := s.ownersSeenFrom(s.x)
		s.w.delayLink(near, s.x, 300*time.Millisecond)
		defer s.w.delayLink(near, s.x, -300*time.Millisecond)
		slow := 0
		for i := range 700 {
			began := s.w.now
			s.get(s.x, "strict")
			if i >= 600 && s.w.now-began > 2*zoneTrip {
				slow++
			}
		}
		if slow > 10 { // one in 16 asks it, to notice when it has recovered
			s.fail("%d of the last 100 reads have waited for it", slow)
		}
	}},
	{name: "a retried delete that only far owners remember", about: "it spares the value written since (E16b)",
		bugs: []plant.Bug{plant.SameHidesRetry}, draw: inZones(3), steps: func(s *script) {
			s.acked(s.a, "strict", "v1", wOf(protocol.All))
			near, far := s.ownersSeenFrom(s.x)
			s.hush()
			undo := s.block(far, near, step.MsgWrite)
			s.expect(s.del(far, "strict", idOf(7), idempotent), "applied")
			deleted := s.read(far, "strict")
			undo()
			s.acked(near, "strict", "v2", with(deleted), wOf(protocol.All))
			s.del(s.x, "strict", idOf(7), idempotent)
			s.expect(s.get(far, "strict"), "v2")
		}},
	{name: "a home member that does not answer", about: "the primary stays where it is (Z4)", draw: inZones(3), steps: func(s *script) {
		s.run(10 * time.Second)
		s.acked(s.a, strongBucket, "v0")
		primary, deaf, before := s.lead(), s.follow()[0], s.strongEpochs()
		s.lose(deaf, step.MsgStrong, step.MsgBeats)
		s.w.auth.setHomeZone(deaf.zone())
		for i := range 60 {
			s.acked(primary, strongBucket, fmt.Sprint("w", i))
			s.run(time.Second)
		}
		if after := s.strongEpochs(); after != before {
			s.fail("the epochs went from %s to %s", before, after)
		}
	}},
	{name: "a wiped store in a zone with another owner", about: "that owner fills it (Z1)",
		bugs: []plant.Bug{plant.AllEquallyNear}, draw: func(d *Draw) {
			inZones(2)(d)
			d.Replicas = 6
			d.BatchRows = 2 // so that the fill begins with a copy
		}, steps: func(s *script) {
			s.putMany("strict", 20, func(i int) string { return fmt.Sprint("k", i) })
			first := s.w.bySID[s.w.auth.state.Partitions[0].Replicas[0]]
			copies := s.countBetweenZones(func(m step.Message) bool { return m.Kind() == step.MsgCopy })
			s.wipe(s.nodesIn(3 - first.zone())[0])
			s.run(time.Minute)
			if building := len(s.w.auth.state.Partitions[0].Building); building > 0 || *copies > 0 {
				s.fail("%d stores are building, and %d messages of the copy have crossed zones", building, *copies)
			}
		}},
	{name: "a home zone", about: "busy primaries move there, leave while it is down, and return (Z4)",
		bugs: []plant.Bug{plant.PrimariesStayAway}, draw: inZones(3), steps: func(s *script) {
			s.run(10 * time.Second)
			home := s.w.bySID[s.w.auth.state.Partitions[0].Primary].zone()%3 + 1
			writer := s.nodesIn(home%3 + 1)[0]
			writeUntil := func(want int) {
				for end := s.w.now + 90*time.Second; s.primariesIn(home) != want && s.w.now < end; s.run(zoneTrip / 2) {
					s.seq++
					s.ask(writer, protocol.OpPut, strongBucket, fmt.Sprint("w", s.seq), onKey(fmt.Sprint("k", s.seq)))
				}
				if got := s.primariesIn(home); got != want {
					s.fail("the home zone has %d primaries, want %d", got, want)
				}
			}
			s.w.auth.setHomeZone(home)
			writeUntil(1)
			for _, n := range s.nodesIn(home) {
				s.takesTrips(1, "a strong PUT", n, func() *step.Reply { return s.put(n, strongBucket, "at-"+n.name) })
				s.takesTrips(1, "a leader GET", n, func() *step.Reply { return s.get(n, strongBucket) })
			}
			s.down(s.nodesIn(home)...)
			s.awaitPrimaries(home, 0)
			s.acked(writer, strongBucket, "away", within(10*time.Second))
			for _, n := range s.nodesIn(home) {
				n.start()
			}
			writeUntil(1)
		}},
	{name: "a home zone is not balanced", about: "no primary leaves it, although other stores lead nothing (Z4)",
		draw: func(d *Draw) {
			inZones(3)(d)
			d.Partitions = 12
		}, steps: func(s *script) {
			s.w.auth.setHomeZone(1)
			s.awaitPrimaries(1, 12)
			s.run(40 * time.Second) // until the zone's own stores are balanced
			before := s.strongEpochs()
			s.run(2 * time.Minute)
			if after := s.strongEpochs(); after != before || s.primariesIn(1) != 12 {
				s.fail("the epochs went from %s to %s, and %d primaries are at home", before, after, s.primariesIn(1))
			}
		}},
}
