package sim

import (
	"time"

	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// overdue writes a key and lets it become overdue before the next sweep, which an earlier expiry has delayed.
func (s *script) overdue() {
	s.made(s.lead(), s.value(), onKey("first"), ttlOf(time.Second))
	s.made(s.lead(), s.value(), ttlOf(1100*time.Millisecond))
	s.run(1250 * time.Millisecond)
}

// locked tries to take the lock, and expects that it is held or free.
func (s *script) locked(n *node, held bool) {
	r := s.sput(n, s.value(), ifNone, keyed(s.key()))
	if r == nil || (r.Code == protocol.PreconditionFailed) != held || (r.Code == protocol.OK) == held {
		s.fail("taking the lock at %s: %s; it should be held: %v", n.name, show(r), held)
	}
}

// strongExpiries cover expiry in strong buckets.
var strongExpiries = []scenario{
	{
		name:  "W18 an overdue key is read before the sweep",
		about: "at every linearizable level, the primary commits the expiry and then reports the key absent",
		draw:  strongly,
		bugs:  []plant.Bug{plant.StrongExpiryUnlogged, plant.StrongExpiryUncommitted, plant.StrongOverdueServed},
		steps: func(s *script) {
			s.served()
			for _, l := range []protocol.Level{protocol.LevelLeader, protocol.LevelReplica, protocol.LevelQuorum} {
				s.overdue()
				if r := s.sget(s.follow()[0], at(l)); r == nil || r.Code != protocol.KeyNotFound {
					s.fail("a read of level %d shows %q", l, show(r))
				}
			}
			s.overdue()
			s.locked(s.away(), false)
		},
	},
	{
		name:  "W18 a lock is the first write of a new primary",
		about: "its ttl counts from the cluster time, although the log's time is a minute old",
		draw:  strongly,
		bugs:  []plant.Bug{plant.StrongTTLFromLog},
		steps: func(s *script) {
			s.served()
			s.activateOnly()
			s.run(time.Minute)
			next := s.follow()[0]
			s.strongKeptTo(next, strong.MsgAppendAck) // they carry the clocks
			s.name(next)
			s.run(200 * time.Millisecond)
			c := s.ask(next, protocol.OpPut, strongBucket, "a", ifNone, ttlOf(20*time.Second))
			s.run(50 * time.Millisecond)
			s.letGo()
			if r := s.wait(c); r == nil || r.Code != protocol.OK {
				s.fail("taking the lock: %s", show(r))
			}
			s.run(19 * time.Second)
			s.locked(next, true)
			s.run(2 * time.Second)
			s.locked(next, false)
		},
	},
	{name: "W18 the primary's clock jumps a day ahead", about: "a renewed lock lasts as long as it should", draw: strongly,
		bugs: []plant.Bug{plant.StrongExpiryOwnClock}, steps: func(s *script) {
			s.served()
			v := s.made(s.lead(), "a", ifNone, ttlOf(5*time.Second))
			s.lead().clock.offMS += 86_400_000
			s.run(4 * time.Second)
			if r := s.wait(s.ask(s.away(), protocol.OpExpire, strongBucket, "", ifMatch(v), ttlOf(10*time.Second),
				keyed(s.w.load.newID(s.w, s.away())))); r == nil || r.Code != protocol.OK {
				s.fail("the renewal: %s", show(r))
			}
			s.run(9 * time.Second)
			s.shows(s.away(), "a")
			s.run(2 * time.Second)
			if r := s.sget(s.away()); r == nil || r.Code != protocol.KeyNotFound {
				s.fail("after the ttl a read shows %q", show(r))
			}
		}},
	{
		name:  "W18 the primary dies and nobody touches a key",
		about: "the next primary expires it; a retry of its write gets the first answer and does not bring it back",
		draw:  strongly,
		bugs:  []plant.Bug{plant.StrongNoSweep},
		steps: func(s *script) {
			s.served()
			old, id := s.lead(), s.key()
			v := s.made(old, "a", ifNone, ttlOf(10*time.Second), keyed(id))
			old.kill(true)
			s.failsOver(old, 9*time.Second)
			s.run(11 * time.Second)
			s.met(pStrongExpired)
			if again := s.made(s.lead(), "a", ifNone, ttlOf(10*time.Second), keyed(id)); again != v {
				s.fail("the retry is %v, the write was %v", again, v)
			}
			s.locked(s.lead(), false)
			old.start()
		},
	},
}
