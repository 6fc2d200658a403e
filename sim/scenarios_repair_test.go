package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// Scenarios for convergence: building replicas, exchanges, hints and marks.

// wipe takes a node's store away and starts the node with an empty one.
func (s *script) wipe(n *node) {
	n.loseStore("wiped")
	n.start()
	s.run(5 * time.Second) // long enough for its old connections to time out
}

// block adds a rule that drops one kind of message between two nodes, in both directions.
func (s *script) block(a, b *node, kinds ...step.Kind) (undo func()) {
	before := s.w.onSend
	s.w.onSend = func(from, to *node, m step.Message) verdict {
		for _, k := range kinds {
			if m.Kind() == k && (from == a && to == b || from == b && to == a) {
				return drop
			}
		}
		if before != nil {
			return before(from, to, m)
		}
		return deliver
	}
	return func() { s.w.onSend = before }
}

// hush drops background traffic: exchanges, purge rounds and marks.
func (s *script) hush() {
	before := s.w.onSend
	s.w.onSend = func(from, to *node, m step.Message) verdict {
		switch m.Kind() {
		case step.MsgExchange, step.MsgRoundAsk, step.MsgRoundAnswer, step.MsgMark, step.MsgMarkMet:
			return drop
		}
		if before != nil {
			return before(from, to, m)
		}
		return deliver
	}
}

// full waits until a node's store is full in all that it owns.
func (s *script) full(n *node, within time.Duration) bool {
	end := s.w.now + within
	done := func() bool {
		r := s.w.auth.ringAt(s.w.auth.state.Version)
		st, ok := r.Store(n.sid)
		if !ok || st.State != "up" {
			return false
		}
		for p := range r.Partitions {
			if _, building := r.Building(uint32(p), n.sid); building {
				return false
			}
		}
		return true
	}
	for s.w.now < end && !s.w.failed() && !done() {
		s.run(100 * time.Millisecond)
	}
	return done()
}

// inSync waits until the owners of a key have the same object on disk.
func (s *script) inSync(bucket, key string, within time.Duration) bool {
	return s.until(within, func() bool { return s.same(bucket, key) })
}

func (s *script) until(within time.Duration, done func() bool) bool {
	for end := s.w.now + within; s.w.now < end && !s.w.failed() && !done(); {
		s.run(100 * time.Millisecond)
	}
	return done()
}

// scripted lists all scripted scenarios.
var scripted = slices.Concat(basicScenarios, faultScenarios, repairScenarios, purgeScenarios, strongScenarios,
	strongMoves, strongClients, strongSmall, strongLeases, strongExpiries, delayedClocks, strongReads, hotPrimaries,
	strongLogs, catchUpScenarios, driftScenarios, overloadScenarios,
	lossScenarios, rollbackScenarios, counterScenarios, atomicScenarios,
	moveScenarios, hotReads, distanceScenarios, zoneScenarios, watchScenarios)

var repairScenarios = []scenario{
	{name: "a store that is being built", about: "its acks and replies do not count until it is full",
		bugs: []plant.Bug{plant.BuildingCounts, plant.BuildingAnswers}, steps: func(s *script) {
			s.acked(s.a, "strict", "v1", wOf(3))
			undo := s.block(s.a, s.b, step.MsgExchange)
			also := s.block(s.b, s.c, step.MsgExchange)
			s.wipe(s.b)
			s.expect(s.get(s.b, "strict", rOf(1)), "v1")
			s.down(s.c)
			s.expect(s.put(s.a, "strict", "v2"), "write_quorum_timeout unknown",
				"replica_failure unknown", "quorum_unavailable not_applied")
			also()
			undo()
		}},
	{name: "a write to all while a store is being built", about: "it waits for that store, which a read with r=1 may soon ask alone (E13)",
		bugs: []plant.Bug{plant.AllWithoutBuilding}, steps: func(s *script) {
			s.acked(s.a, "strict", "v1", wOf(protocol.All))
			undo := s.block(s.a, s.b, step.MsgExchange)
			s.wipe(s.b)
			s.acked(s.a, "strict", "other", wOf(protocol.All), onKey("other"))
			undo()
			s.w.runUntil(s.w.now+time.Minute, func() bool { return len(s.w.auth.state.Partitions[0].Building) == 0 })
			s.a.ringBlocked++ // a and c go on in the stage in which b is building
			s.c.ringBlocked++
			s.cut(s.a, s.b, s.x, s.y)
			s.cut(s.c, s.b, s.x, s.y)
			s.run(100 * time.Millisecond) // b knows
			written := s.put(s.a, "strict", "v2", wOf(protocol.All))
			s.expect(s.get(s.b, "strict", rOf(1)), "v1")
			s.expect(written, "write_quorum_timeout unknown", "replica_failure unknown", "quorum_unavailable not_applied")
		}},
	{name: "F63 a dead owner rebuilt from one survivor", about: "the survivors agree before one of them is the source (E13)",
		bugs: []plant.Bug{plant.FillWithoutAccord}, steps: func(s *script) {
			s.acked(s.b, "strict", "v0", wOf(3))
			s.run(10 * time.Second)
			undo := s.block(s.a, s.c, step.MsgExchange)
			also := s.block(s.a, s.b, step.MsgWrite, step.MsgExchange)
			t := s.read(s.b, "strict")
			s.acked(s.b, "strict", "v1", with(t)) // at b and c
			s.w.auth.unsettled()
			s.b.loseStore("wiped")
			also()
			s.b.start()
			s.run(100 * time.Second) // a, the source, may not fill it alone
			undo()
			if !s.full(s.b, time.Minute) {
				s.fail("it is not full a minute later")
			}
			s.run(time.Second) // all know
			s.expect(s.get(s.a, "strict"), "v1")
		}},
	{name: "a store that nothing has reached", about: "it becomes full only when its source's pass is complete (E13)",
		bugs: []plant.Bug{plant.FilledUnproven}, steps: func(s *script) {
			s.acked(s.a, "strict", "v1", wOf(3))
			undo := s.block(s.a, s.b, step.MsgExchange)
			also := s.block(s.b, s.c, step.MsgExchange)
			s.wipe(s.b)
			if s.full(s.b, 30*time.Second) {
				s.fail("it is full, and nothing has reached it")
			}
			also()
			undo()
			if !s.full(s.b, 2*time.Minute) {
				s.fail("it is not full two minutes later")
			}
		}},
	{name: "F55 a new owner and the purge clock", about: "it applies the purge clock to everything except its own fill (E6b)",
		bugs: []plant.Bug{plant.StreamGuarded, plant.BuilderStrips}, steps: func(s *script) {
			s.acked(s.a, "sloppy", "v1", wOf(3), onKey("k"))
			s.acked(s.a, "sloppy", "v2", wOf(3), onKey("other"))
			s.expect(s.del(s.a, "sloppy", wOf(3), onKey("other")), "applied")
			if !s.purged(time.Minute) {
				s.fail("no purge")
			}
			undo := s.block(s.a, s.b, step.MsgExchange)
			also := s.block(s.c, s.b, step.MsgExchange)
			s.wipe(s.b)
			s.acked(s.a, "sloppy", "v3", fresh) // beside v1, which lies below the purge clock
			also()
			undo()
			if !s.full(s.b, time.Minute) {
				s.fail("it is not full a minute later")
			}
			s.expect(s.get(s.c, "sloppy", rOf(3)), "v1 v3")
		}},
	{name: "a power cut during a copy", about: "the copy goes on where it was, and brings what lies below the purge clock (E19, E6b)",
		bugs: []plant.Bug{plant.StreamGuarded}, draw: func(d *Draw) { d.BatchRows = 1 }, steps: func(s *script) {
			const keys = 30
			for i := range keys {
				s.acked(s.a, "sloppy", fmt.Sprint("v", i), wOf(3), onKey(fmt.Sprint("k", i)))
			}
			s.expect(s.del(s.a, "sloppy", wOf(3), onKey("k0")), "applied")
			if !s.purged(time.Minute) {
				s.fail("no purge")
			}
			sent := 0
			s.w.onSend = func(_, _ *node, m step.Message) verdict {
				if c, ok := m.(*step.Copy); ok {
					sent += len(c.Body.Batch.Rows)
				}
				return deliver
			}
			s.b.loseStore("wiped")
			s.b.start()
			s.w.runUntil(s.w.now+time.Minute, func() bool { return sent >= keys/2 })
			if sent != keys/2 {
				s.fail("the power is cut after %d records, want %d", sent, keys/2)
			}
			s.cutPower(s.b)
			s.b.start()
			if !s.full(s.b, time.Minute) {
				s.fail("it is not full a minute later")
			}
			// The last window may be repeated to the dead node, and is then sent by the new stream.
			if window := s.w.draw.bulkLimits().Window; sent < keys-1 || sent > keys+2*window {
				s.fail("%d records were sent for %d keys, with a window of %d", sent, keys, window)
			}
		}},
	{name: "a replica that missed writes", about: "it gets them without reads or hints (E12)", steps: func(s *script) {
		undo := s.block(s.a, s.c, step.MsgWrite, step.MsgHintPage)
		also := s.block(s.b, s.c, step.MsgWrite, step.MsgHintPage)
		for i := range 20 {
			s.acked(s.a, "strict", fmt.Sprint("v", i), onKey(fmt.Sprint("k", i)))
		}
		also()
		undo()
		s.w.onSend = nil
		for i := range 20 {
			if !s.inSync("strict", fmt.Sprint("k", i), time.Minute) {
				s.fail("k%d differs a minute later", i)
				return
			}
		}
	}},
	{name: "a damaged record", about: "peers repair it, and it is not served until then (D4)", steps: func(s *script) {
		s.acked(s.a, "strict", "v1", wOf(3))
		for kt := range s.w.truth.keys { // order-free: there is one
			s.b.damage(0, recordKey(kt))
		}
		s.expect(s.get(s.b, "strict", rOf(1)), "v1")
		if !s.until(2*time.Minute, func() bool { return s.b.eng.damaged() == 0 }) {
			s.fail("it is damaged two minutes later")
		}
		if !s.inSync("strict", "k", time.Second) {
			s.fail("the owners differ after the mending")
		}
	}},
	{name: "F62 a leaf row that does not fit its record", about: "it is found and repaired", steps: func(s *script) {
		s.acked(s.a, "strict", "v1", wOf(3))
		s.run(5 * time.Second)
		s.down(s.b)
		s.b.rot(s.w.netRand)
		s.b.start()
		right := func() bool { return len(s.b.eng.parts[0].rotted) == 0 }
		if !s.until(5*time.Minute, right) {
			s.fail("it is wrong five minutes later")
		}
	}},
	{name: "F54 the stream of a restarted fill", about: "messages of a closed session are refused (E7)", steps: func(s *script) {
		s.acked(s.a, "strict", "v1", wOf(3))
		s.b.loseStore("wiped")
		s.keep(s.a, s.b, step.MsgExchange)
		s.b.start()
		s.run(8 * time.Second)
		if len(s.kept) == 0 {
			s.fail("nothing was on its way")
		}
		s.w.auth.moveEpoch(0)
		s.run(time.Second)
		s.letGo()
		s.run(time.Second)
		if s.w.probe.n[pOldExchange] == 0 {
			s.fail("nothing came late")
		}
		if !s.full(s.b, 2*time.Minute) {
			s.fail("it is not full two minutes later")
		}
	}},
	{
		name:  "F61 exchange during heavy writes",
		about: "writes in flight do not count as differences, so little data is sent (E12)",
		steps: func(s *script) {
			for i := range 1500 {
				s.ask(s.a, protocol.OpPut, "sloppy", fmt.Sprint("v", i), wOf(3), onKey(fmt.Sprint("k", i%20)))
				s.run(10 * time.Millisecond)
			}
			shipped, led := uint64(0), uint64(0)
			for _, n := range s.w.nodes {
				st := n.shards[0].core.Stats().Repair
				shipped, led = shipped+st.Sent+st.Received, led+st.Led
			}
			if led < 3 || shipped > 20 {
				s.fail("%d exchanges shipped %d objects of 1500 writes", led, shipped)
			}
		},
	},
	{name: "hints over their budget", about: "the oldest are dropped once the other owners have them and the target is marked (E3)",
		bugs: []plant.Bug{plant.DroppedUnmarked, plant.SweptUnheld}, draw: func(d *Draw) { d.HintBytes = 2000 }, steps: func(s *script) {
			s.down(s.b)
			undo := s.block(s.a, s.c, step.MsgWrite)
			for i := range 25 { // with more, hints are refused, and that leaves marks too
				s.put(s.a, "sloppy", fmt.Sprint("v", i), onKey(fmt.Sprint("k", i)))
			}
			undo()
			s.run(40 * time.Second)
			if s.w.probe.n[pHintDropped] == 0 {
				s.fail("no hint was dropped")
			}
			s.b.start()
		}},
	{
		name:  "F57 a stamp far ahead",
		about: "a last-write-wins bucket refuses a write far ahead of its owners' clocks (E9)",
		bugs:  []plant.Bug{plant.SkewTaken},
		steps: func(s *script) {
			s.cut(s.a, s.c, s.x, s.y)
			s.a.forgetClocks() // as after a restart: it knows two clocks, and goes by its own
			s.a.clock.offMS += 3_600_000
			s.expect(s.put(s.a, "lwwstrict", "v1"), "replica_failure unknown", "write_quorum_timeout unknown",
				"quorum_unavailable unknown", "clock_skew unknown")
		},
	},
	{
		name:  "a delete goes to a fallback after its owner has staged it",
		about: "both copies replace what it has read, and the owner's may be lost",
		steps: func(s *script) {
			s.w.auth.must(hashring.Command{
				Kind:         hashring.KindCreateBucket,
				CreateBucket: &hashring.Bucket{Name: "solo", Sloppy: true, N: 1},
			})
			s.run(time.Second)
			s.acked(s.x, "solo", "v0")
			s.hang(time.Minute, s.a)
			c := s.ask(s.x, protocol.OpDelete, "solo", "", within(10*time.Second))
			s.run(50 * time.Millisecond)
			s.cut(s.x, s.a)
			s.expect(s.wait(c), "applied")
			s.cutPower(s.a)
			s.reconnect(s.x, s.a)
			s.a.start()
			s.run(20 * time.Second)
			s.expectMissing(s.get(s.a, "solo"))
		},
	},
	{
		name:  "a write planned before its owner was lost",
		about: "it uses the quorum of its plan, not that of a newer ring",
		steps: func(s *script) {
			s.w.auth.must(hashring.Command{
				Kind:         hashring.KindCreateBucket,
				CreateBucket: &hashring.Bucket{Name: "solo", Sloppy: true, N: 1},
			})
			s.run(time.Second)
			s.acked(s.x, "solo", "v0") // x has heard the owner's clock
			s.cut(s.x, s.a)
			s.run(1500 * time.Millisecond) // x tries again
			s.hush()
			s.ask(s.x, protocol.OpPut, "solo", "v1", within(8*time.Second))
			s.run(10 * time.Millisecond)
			s.a.loseStore("wiped")
			s.a.start()
			s.run(10 * time.Second)
			s.reconnect(s.x, s.a)
			s.w.onSend = nil
		},
	},
	{name: "a wiped owner's hints", about: "hints for the old store go to its successor (E3)", steps: func(s *script) {
		s.down(s.b)
		s.acked(s.a, "sloppy", "v1", wOf(3))
		s.wipe(s.b)
		if !s.full(s.b, time.Minute) {
			s.fail("it is not full a minute later")
		}
		if !s.until(time.Minute, func() bool { return s.x.eng.hintCount()+s.y.eng.hintCount() == 0 }) {
			s.fail("hints for the lost store are left")
		}
	}},
}

// purged waits until a purge round is committed and no owner has a tombstone.
func (s *script) purged(within time.Duration) bool {
	before := s.w.auth.purge(0).generation
	return s.until(within, func() bool {
		if s.w.auth.purge(0).generation == before {
			return false
		}
		for _, n := range []*node{s.a, s.b, s.c} {
			for _, o := range n.eng.parts[0].records { // order-free: any
				if isTombstone(o) {
					return false
				}
			}
		}
		return true
	})
}

// same reports whether all owners of a key have the same object on disk.
func (s *script) same(bucket, key string) bool {
	w := s.w
	ring := w.auth.ringAt(w.auth.state.Version)
	b, ok := ring.Bucket(bucket)
	if !ok {
		return false
	}
	p := ring.PartitionOf(protocol.Hash(bucket, []byte(key)))
	var one *version.Object
	for i, sid := range ring.Owners(p, ring.N(b, p)) {
		n := w.holder(sid)
		if n == nil {
			return false
		}
		o := n.eng.parts[p].records[recordKey{b.ID, key}]
		if i == 0 {
			one = o
		} else if !version.Same(one, o) {
			return false
		}
	}
	return true
}
