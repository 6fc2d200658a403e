package sim

import (
	"fmt"
	"testing"
	"time"

	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// scenario is one scripted test. It must pass normally, and fail with each of its bugs planted.
type scenario struct {
	name  string // starts with its ids from docs/SCENARIOS.md, if any
	about string
	bugs  []plant.Bug
	finds string // the kind of violation that the bugs must cause, if the scenario is there to test that check
	draw  func(d *Draw)
	steps func(s *script)
}

func (st *scenario) play(o Options) *script {
	d := quiet()
	if st.draw != nil {
		st.draw(&d)
	}
	s := newScript(d, o)
	s.w.guard("the scenario", func() {
		st.steps(s)
		s.end()
	})
	return s
}

var basicScenarios = []scenario{
	{name: "F33 power cut after an ack", about: "the value survives when all machines lose power right after the ack",
		bugs: []plant.Bug{plant.AckBeforeSync}, steps: func(s *script) {
			s.acked(s.a, "sloppy", "v1")
			for _, n := range s.w.nodes {
				n.kill(true)
			}
			s.w.truth.durable("power loss")
			for _, n := range s.w.nodes {
				n.start()
			}
			s.run(2 * time.Second)
			s.expect(s.get(s.x, "sloppy"), "v1")
		}},
	{
		name:  "own disk hangs",
		about: "a coordinator's own copy counts only when it is on disk",
		bugs:  []plant.Bug{plant.OwnAckBeforeSync},
		steps: func(s *script) {
			s.acked(s.a, "sloppy", "v0", onKey("other")) // moves the clock's bound, which the first stamp waits for
			s.hang(time.Second, s.a)
			c := s.ask(s.a, protocol.OpPut, "sloppy", "v1", wOf(protocol.All))
			s.run(300 * time.Millisecond)
			if c.done {
				s.fail("acked while a disk hangs")
			}
			s.expect(s.wait(c), "applied")
		},
	},
	{
		name:  "power cut after shared writes",
		about: "every write that shared a message is on W disks when it is acked",
		bugs:  []plant.Bug{plant.SharedOmitsWrite},
		steps: func(s *script) {
			s.acked(s.a, "sloppy", "v0")
			var calls []*call
			for i := range 12 {
				calls = append(calls, s.ask(s.a, protocol.OpPut, "sloppy", "w"+string(rune('a'+i))))
			}
			for _, c := range calls {
				s.expect(s.wait(c), "applied")
			}
			if s.w.probe.n[pSharedWrite] == 0 {
				s.fail("no write shared a message")
			}
			s.down(s.a)
			s.expect(s.get(s.b, "sloppy"), "wl")
		},
	},
	{
		name:  "two batches",
		about: "one durable batch does not make the next one durable",
		bugs:  []plant.Bug{plant.SyncCountsAhead},
		steps: func(s *script) {
			for i := range 5 {
				s.acked(s.a, "sloppy", "u"+string(rune('a'+i)), onKey("bound"))
				s.hang(50*time.Millisecond, s.a)
				one := s.ask(s.a, protocol.OpPut, "sloppy", "v"+string(rune('a'+i)), wOf(protocol.All), onKey("one"))
				s.run(2 * time.Millisecond)
				two := s.ask(s.a, protocol.OpPut, "sloppy", "w"+string(rune('a'+i)), wOf(protocol.All), onKey("two"))
				s.expect(s.wait(one), "applied")
				s.expect(s.wait(two), "applied")
			}
		},
	},
	{
		name:  "reads while disks hang",
		about: "no read returns a value that is not on any disk",
		bugs:  []plant.Bug{plant.OwnReadBeforeSync, plant.ReadBeforeSync},
		steps: func(s *script) {
			s.acked(s.a, "sloppy", "v1")
			s.hang(900*time.Millisecond, s.w.nodes...)
			put := s.ask(s.a, protocol.OpPut, "sloppy", "v2")
			s.run(20 * time.Millisecond)
			here := s.ask(s.a, protocol.OpGet, "sloppy", "", rOf(2))
			there := s.ask(s.x, protocol.OpGet, "sloppy", "", rOf(1))
			s.wait(here)
			s.wait(there)
			s.expect(s.wait(put), "applied", "write_quorum_timeout unknown")
		},
	},
	{
		name:  "F47 one fallback for two owners",
		about: "a store counts once, however many owners it covers for",
		bugs:  []plant.Bug{plant.StandInTwice},
		steps: func(s *script) {
			s.down(s.b, s.c, s.y)
			s.expect(s.put(s.a, "sloppy", "v1", wOf(3)), "write_quorum_timeout unknown",
				"replica_failure unknown", "quorum_unavailable not_applied")
		},
	},
	{name: "F72 one ack heard twice", about: "acks are counted per store", bugs: []plant.Bug{plant.AckTwice}, steps: func(s *script) {
		s.hang(1900*time.Millisecond, s.c)
		s.w.onSend = func(a, _ *node, m step.Message) verdict {
			if a == s.b && m.Kind() == step.MsgWriteAck {
				c := step.Clone(m)
				s.w.do(20*time.Millisecond, func() { s.w.send(s.b, c) })
			}
			return deliver
		}
		s.put(s.a, "strict", "v1", wOf(3))
	}},
	{
		name:  "strict without owners",
		about: "fallbacks do not count for a strict write",
		bugs:  []plant.Bug{plant.StrictCountsHints},
		steps: func(s *script) {
			s.down(s.b, s.c)
			s.expect(s.put(s.a, "strict", "v1"), "write_quorum_timeout unknown",
				"replica_failure unknown", "quorum_unavailable not_applied")
		},
	},
	{
		name:  "pw owners",
		about: "pw owners have the write before the ack, regardless of fallbacks",
		bugs:  []plant.Bug{plant.PrimaryWritesWaived},
		steps: func(s *script) {
			s.down(s.b, s.c)
			s.expect(s.put(s.a, "sloppy", "v1", wOf(2), pwOf(2)), "write_quorum_timeout unknown",
				"replica_failure unknown", "quorum_unavailable not_applied")
		},
	},
	{name: "D6 a start that nobody confirmed", about: "it neither replies as an owner nor counts its own copy",
		bugs: []plant.Bug{plant.UnconfirmedOwner, plant.UnconfirmedSelf}, steps: func(s *script) {
			s.down(s.b)
			s.w.auth.outage++
			s.cut(s.b, s.c, s.x, s.y)
			s.cut(s.a, s.c, s.x, s.y)
			s.b.start()
			s.run(time.Second)
			s.put(s.a, "strict", "v1", within(time.Second))
			s.get(s.a, "strict", within(time.Second))
			s.put(s.b, "strict", "v2", within(time.Second))
		}},
	{name: "F34 a sync fails once", about: "the process exits, and acked writes survive", steps: func(s *script) {
		s.acked(s.a, "sloppy", "v1")
		s.a.disk.eio = true
		c := s.ask(s.a, protocol.OpPut, "sloppy", "v2")
		s.run(100 * time.Millisecond)
		if s.a.up {
			s.fail("the process lives on after its sync has failed")
		}
		s.wait(c)
		s.a.start()
		s.run(time.Second)
	}},
	{name: "F35 no space", about: "a store below its reserve refuses values but accepts deletes", steps: func(s *script) {
		s.acked(s.a, "sloppy", "v1")
		s.a.space(+1)
		s.run(10 * time.Millisecond)
		s.expect(s.put(s.a, "sloppy", "v2"), "insufficient_storage not_applied")
		s.expect(s.del(s.a, "sloppy"), "applied")
		s.a.space(-1)
	}},
	{
		name:  "old epoch",
		about: "a plan made under an older epoch is refused (W16)",
		bugs:  []plant.Bug{plant.OldEpoch},
		steps: func(s *script) {
			s.hush()
			s.a.ringBlocked++
			s.w.auth.moveEpoch(0)
			s.run(100 * time.Millisecond)
			s.expect(s.put(s.a, "sloppy", "v1"), "applied", "replica_failure unknown", "write_quorum_timeout unknown")
			s.run(time.Second)
			s.acked(s.a, "sloppy", "v2")
		},
	},
	{
		name:  "an overtaken ring state",
		about: "a node never goes back to an older ring state",
		bugs:  []plant.Bug{plant.RingRegresses},
		steps: func(s *script) {
			old := s.b.ring
			s.a.ringBlocked++
			s.w.auth.moveEpoch(0)
			s.run(100 * time.Millisecond)
			s.b.tell(step.RingChanged{Ring: old})
			s.run(time.Millisecond)
			s.put(s.a, "sloppy", "v1")
		},
	},
	{
		name:  "F49 an actor after a crash",
		about: "a dot that the coordinator lost in a crash is never reused",
		bugs:  []plant.Bug{plant.ActorSurvivesCrash},
		steps: func(s *script) {
			s.acked(s.a, "sloppy", "v0", onKey("other")) // reserves the clock
			s.hang(100*time.Millisecond, s.a)
			s.acked(s.a, "sloppy", "v1")
			s.cutPower(s.a)
			s.a.start()
			s.run(time.Second)
			s.cut(s.a, s.b, s.c)
			s.acked(s.a, "sloppy", "v2", wOf(1))
		},
	},
	{name: "F50 siblings through one coordinator", about: "a write's answer covers no value that its client has not seen",
		bugs: []plant.Bug{plant.OneActor, plant.ContextTooWide, plant.EmptyContext}, steps: func(s *script) {
			s.acked(s.a, "sloppy", "v1")
			t := s.acked(s.a, "sloppy", "v2", fresh)
			s.acked(s.a, "sloppy", "v3", with(t))
			s.expect(s.get(s.b, "sloppy"), "v1 v3")
		}},
	{name: "first writes race", about: "a write with the context of a not-found reply replaces nothing",
		bugs: []plant.Bug{plant.EmptyContext}, steps: func(s *script) {
			var seen []*token
			for _, n := range []*node{s.a, s.b, s.x} {
				s.expect(s.get(n, "sloppy"), "key_not_found")
				seen = append(seen, s.token("sloppy"))
			}
			for i, n := range []*node{s.a, s.a, s.x} {
				s.acked(n, "sloppy", fmt.Sprint("v", i+1), with(seen[i]))
			}
			s.expect(s.get(s.b, "sloppy", rOf(3)), "v1 v2 v3")
		}},
	{
		name:  "a stale context",
		about: "a write replaces what its context has seen, and nothing else",
		bugs:  []plant.Bug{plant.StaleContextWins},
		steps: func(s *script) {
			t := s.acked(s.a, "sloppy", "v1")
			s.acked(s.a, "sloppy", "v2", fresh)
			s.acked(s.b, "sloppy", "v3", with(t))
			s.expect(s.get(s.c, "sloppy"), "v2 v3")
		},
	},
	{name: "two sides of a split", about: "writes on both sides survive",
		bugs: []plant.Bug{plant.JoinDropsConcurrent, plant.MergeReplaces}, steps: func(s *script) {
			s.cut(s.a, s.b, s.c, s.x, s.y)
			s.acked(s.a, "sloppy", "v1", wOf(1))
			s.acked(s.b, "sloppy", "v2")
			s.reconnect(s.a, s.b, s.c, s.x, s.y)
			s.run(15 * time.Second)
			s.expect(s.get(s.c, "sloppy", rOf(3)), "v1 v2")
		}},
	{
		name:  "a delete reads a value that is being replaced",
		about: "it may drop that value, but not a concurrent one",
		bugs:  []plant.Bug{plant.JoinDropsConcurrent},
		finds: "2.3",
		steps: func(s *script) {
			s.acked(s.b, "sloppy", "v0", onKey("other")) // moves the clock's bound, which the first stamp waits for
			s.lose(s.a, step.MsgWrite)
			s.acked(s.a, "sloppy", "v1", wOf(1))
			s.w.delayLink(s.a, s.b, 100*time.Millisecond)
			s.hang(time.Second, s.a, s.b)
			s.lose(s.b, step.MsgWrite)
			s.ask(s.b, protocol.OpPut, "sloppy", "v2", wOf(1)) // b's own copy waits for its disk, so the delete reads a and c
			deleted := s.ask(s.b, protocol.OpDelete, "sloppy", "", wOf(1))
			s.run(90 * time.Millisecond)
			s.lose(s.a, step.MsgWrite)
			s.ask(s.a, protocol.OpPut, "sloppy", "v3", wOf(1)) // now v1 is only on a's disk, and in its reply
			s.expect(s.wait(deleted), "applied")
			s.letGo()
			s.run(15 * time.Second)
			s.expect(s.get(s.a, "sloppy", rOf(3)), "v2 v3")
		},
	},
	{
		name:  "a replaced value at one owner",
		about: "a join drops what the other side has replaced",
		bugs:  []plant.Bug{plant.JoinKeepsCovered},
		steps: func(s *script) {
			t := s.acked(s.a, "sloppy", "v1")
			s.cut(s.c, s.a, s.b, s.x, s.y)
			s.acked(s.a, "sloppy", "v2", with(t))
			s.reconnect(s.c, s.a, s.b, s.x, s.y)
			s.run(15 * time.Second)
			s.expect(s.get(s.b, "sloppy", rOf(3)), "v2")
		},
	},
	{
		name:  "a delete that one owner missed",
		about: "the key stays deleted although a replica has the old value",
		bugs:  []plant.Bug{plant.TombstoneDropped},
		steps: func(s *script) {
			s.acked(s.a, "sloppy", "v1")
			s.down(s.c)
			s.expect(s.del(s.a, "sloppy"), "applied")
			s.c.start()
			s.run(15 * time.Second)
			s.expect(s.get(s.b, "sloppy", rOf(3)), "key_not_found")
		},
	},
	{
		name:  "F71 a loop of writes with a stale context",
		about: "at the cap they are refused, and no sibling is dropped",
		bugs:  []plant.Bug{plant.SiblingDropped},
		steps: func(s *script) {
			for i := range protocol.MaxSiblings {
				s.acked(s.a, "sloppy", "v"+string(rune('A'+i)), fresh)
			}
			s.expect(s.put(s.a, "sloppy", "more", fresh), "sibling_limit not_applied")
			s.expect(s.put(s.a, "sloppy", "all of them", with(s.read(s.a, "sloppy"))), "applied")
		},
	},
	{
		name:  "F53 a tombstone parked in a hint",
		about: "it arrives after the key was re-created, and does not delete the new value",
		bugs:  []plant.Bug{plant.CountersDrift},
		steps: func(s *script) {
			s.acked(s.a, "sloppy", "v1")
			s.down(s.c)
			s.expect(s.del(s.a, "sloppy"), "applied")
			s.keep(s.c, s.x, step.MsgHintPull)
			s.c.start()
			s.run(2 * time.Second)
			s.acked(s.a, "sloppy", "v2", wOf(3))
			s.letGo()
			s.run(10 * time.Second)
			s.expect(s.get(s.c, "sloppy", rOf(1)), "v2")
		},
	},
	{
		name:  "a hint and its target's disk",
		about: "a hint is dropped only when its target has it on disk",
		bugs:  []plant.Bug{plant.HintDoneBeforeSync, plant.HintDroppedOnSend, plant.HintsNeverOffered},
		steps: func(s *script) {
			s.down(s.c)
			s.acked(s.a, "sloppy", "v1", wOf(3))
			s.c.start()
			s.run(500 * time.Millisecond)
			s.hang(5*time.Second, s.c)
			s.run(8 * time.Second)
		},
	},
	{
		name:  "F78 a hint rewritten on its way",
		about: "completing the old hand-off does not drop the new hint",
		bugs:  []plant.Bug{plant.HintGeneration},
		steps: func(s *script) {
			s.down(s.c)
			s.acked(s.a, "sloppy", "v1", wOf(3))
			s.keep(s.c, s.x, step.MsgHintDone)
			s.c.start()
			s.run(10 * time.Second)
			if len(s.kept) == 0 {
				s.fail("no hint was handed off")
			}
			s.cut(s.c, s.a)
			s.cut(s.c, s.b)
			t := s.read(s.a, "sloppy")
			s.acked(s.a, "sloppy", "v2", wOf(3), with(t))
			s.letGo()
			s.run(100 * time.Millisecond)
		},
	},
	{name: "F78 a crash before the hint is dropped", about: "the hint comes a second time, and changes nothing", steps: func(s *script) {
		s.down(s.c)
		s.acked(s.a, "sloppy", "v1", wOf(3))
		s.hang(20*time.Second, s.x)
		s.c.start()
		s.run(10 * time.Second)
		s.down(s.x) // the hint's removal is not on disk yet
		s.hang(0, s.x)
		s.x.start()
		if s.x.eng.hintCount() != 1 {
			s.fail("%d hints after the crash", s.x.eng.hintCount())
		}
		s.acked(s.a, "sloppy", "v2")
		s.run(10 * time.Second)
		s.expect(s.get(s.c, "sloppy", rOf(3)), "v2")
	}},
	{
		name:  "a hint of two coordinators",
		about: "a fallback joins a new hint with the one it holds",
		bugs:  []plant.Bug{plant.HintReplaced},
		steps: func(s *script) {
			s.cut(s.x, s.a, s.b, s.c, s.y)
			s.cut(s.y, s.a, s.b, s.c)
			s.acked(s.x, "sloppy", "v1", wOf(1))
			s.reconnect(s.x, s.y)
			s.run(5 * time.Second)
			s.acked(s.y, "sloppy", "v2", wOf(2))
		},
	},
	{
		name:  "F48 a fallback hands off and coordinates again",
		about: "its second dot does not cover its first",
		bugs:  []plant.Bug{plant.FallbackKeepsActor},
		steps: func(s *script) {
			s.cut(s.x, s.a, s.b, s.c, s.y)
			s.acked(s.x, "sloppy", "v1", wOf(1))
			s.reconnect(s.x, s.a, s.b, s.c)
			s.run(15 * time.Second)
			if s.x.eng.hintCount() != 0 {
				s.fail("%d hints are left", s.x.eng.hintCount())
			}
			s.cut(s.x, s.a, s.b, s.c)
			s.acked(s.x, "sloppy", "v2", wOf(1), fresh)
		},
	},
	{
		name:  "a fallback without space",
		about: "its contexts never cover a write that it could not store",
		bugs:  []plant.Bug{plant.ActorAfterLostHint},
		draw:  func(d *Draw) { d.HintBytes = 900 },
		steps: func(s *script) {
			s.cut(s.x, s.a, s.b, s.c, s.y)
			s.cut(s.y, s.a, s.b, s.c)
			s.acked(s.x, "sloppy", "v0", wOf(1), onKey("filler"), func(r *step.Request) { r.Value = make([]byte, 180) })
			s.reconnect(s.x, s.y)
			s.run(5 * time.Second)
			s.put(s.x, "sloppy", "v1", wOf(1))
			s.put(s.x, "sloppy", "v2", wOf(1), fresh)
		},
	},
	{
		name:  "F46 a session after a sloppy write",
		about: "an owner that lacks the write fails rather than return older state",
		bugs:  []plant.Bug{plant.SessionIgnored},
		steps: func(s *script) {
			s.acked(s.a, "sloppy", "v0")
			s.cut(s.x, s.a, s.b, s.c)
			s.cut(s.y, s.a, s.b, s.c)
			t := s.acked(s.x, "sloppy", "v1", wOf(2), fresh)
			s.expect(s.get(s.a, "sloppy", rOf(1), after(t), within(time.Second)), "stale_replica",
				"read_quorum_timeout", "quorum_unavailable")
		},
	},
	{
		name:  "a fallback that holds nothing",
		about: "it does not count as a reply",
		bugs:  []plant.Bug{plant.FallbackAbsence},
		steps: func(s *script) {
			s.acked(s.a, "sloppy", "v1")
			s.run(time.Second)
			s.down(s.b, s.c)
			s.expect(s.get(s.a, "sloppy", rOf(2), within(time.Second)), "quorum_unavailable", "read_quorum_timeout")
		},
	},
	{
		name:  "E11 a read of an unacked write",
		about: "later strict reads do not lose an unacked write that one has returned",
		bugs:  []plant.Bug{plant.NoWriteBack},
		steps: func(s *script) {
			s.acked(s.a, "strict", "v1")
			s.lose(s.a, step.MsgWrite, step.MsgHint)
			s.hush()
			s.put(s.a, "strict", "v2", within(300*time.Millisecond))
			s.run(5 * time.Second)
			s.get(s.a, "strict", within(300*time.Millisecond))
			s.down(s.a)
			s.get(s.b, "strict")
		},
	},
	{
		name:  "an owner that may have applied it",
		about: "the write is never reported as not_applied",
		bugs:  []plant.Bug{plant.NotAppliedForgets},
		steps: func(s *script) {
			s.lose(s.a, step.MsgForwarded, step.MsgWrite, step.MsgHint)
			c := s.ask(s.x, protocol.OpPut, "strict", "v1")
			s.run(50 * time.Millisecond)
			s.down(s.b, s.c)
			s.expect(s.wait(c), "replica_failure unknown", "write_quorum_timeout unknown")
		},
	},
	{name: "a write sent twice", about: "the retry mints nothing, and its reply covers no other sibling",
		bugs: []plant.Bug{plant.ResentContext, plant.ResentMintedAgain}, steps: func(s *script) {
			s.acked(s.a, "sloppy", "v1", idOf(7))
			s.acked(s.a, "sloppy", "v2", fresh)
			t := s.acked(s.a, "sloppy", "v1", idOf(7))
			s.acked(s.a, "sloppy", "v3", with(t))
			s.expect(s.get(s.b, "sloppy"), "v2 v3")
		}},
	{name: "a retry after later writes", about: "an owner that saw the first attempt as a replica mints nothing, even after a restart",
		bugs: []plant.Bug{plant.ReplacedForgotten}, steps: func(s *script) {
			s.acked(s.a, "sloppy", "v1", idOf(7), idempotent, wOf(3))
			s.acked(s.a, "sloppy", "v2", wOf(3))
			s.b.kill(true)
			s.b.start()
			s.run(5 * time.Second) // its peers notice the lost connections after 3 s
			s.acked(s.b, "sloppy", "v1", idOf(7), idempotent)
			s.expect(s.get(s.b, "sloppy"), "v2")
		}},
	{name: "a retry after a purge round", about: "the tombstone stays for the retry window, so the deleted value does not return",
		bugs: []plant.Bug{plant.PurgeForgetsRetries}, steps: func(s *script) {
			s.acked(s.a, "sloppy", "v1", idOf(7), idempotent, wOf(3))
			s.expect(s.del(s.a, "sloppy", wOf(3)), "applied")
			otherKey := func(r *step.Request) { r.Key = []byte("other") } // its tombstone is the reason for a round
			s.expect(s.put(s.a, "sloppy", "v", otherKey, wOf(3)), "applied")
			s.expect(s.del(s.a, "sloppy", otherKey, wOf(3)), "applied")
			s.w.runUntil(s.w.now+retryWindow/2, func() bool { return s.w.auth.purge(0).generation > 0 })
			if s.w.auth.purge(0).generation == 0 {
				s.fail("no purge round within half of the retry window")
			}
			s.run(2 * time.Second)
			s.acked(s.a, "sloppy", "v1", idOf(7), idempotent)
			s.expectMissing(s.get(s.b, "sloppy"))
		}},
}

func idempotent(r *step.Request) { r.Idempotent = true }

// read reads and returns the token.
func (s *script) read(n *node, bucket string) *token {
	s.get(n, bucket)
	return s.token(bucket)
}

func (s *script) expectMissing(r *step.Reply) {
	if r == nil || r.Code != protocol.KeyNotFound {
		s.fail("%s, not key_not_found", show(r))
	}
}

// TestScenarios runs every scripted scenario.
func TestScenarios(t *testing.T) {
	for i := range scripted {
		st := &scripted[i]
		t.Run(st.name, func(t *testing.T) {
			s := st.play(Options{})
			if f := s.finding(); f != "" {
				t.Errorf("the scenario failed (%s): %s", st.about, f)
			}
		})
	}
}
