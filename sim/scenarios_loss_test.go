package sim

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/protocol"
)

// lossScenarios cover real loss: unreadable rows, and more lost stores than a partition tolerates.
var lossScenarios = []scenario{
	{
		name:  "F31 a promise that cannot be read",
		about: "the store stops answering for the partition and is replaced when possible",
		draw:  strongly,
		bugs:  []plant.Bug{plant.StrongDamageIsBlank},
		steps: func(s *script) {
			old := s.lead()
			lag := s.follow()[0]
			bad := s.follow()[1]
			s.made(old, "v1")
			s.run(time.Second)
			s.cut(lag, old)
			s.made(old, "v2")      // at old and bad
			s.run(3 * time.Second) // flush lazy writes now, so that they do not overwrite the damage
			was := bad.sid
			bad.damageHard(0)
			bad.kill(false)
			old.kill(true)
			s.reconnect(lag, old)
			bad.start()
			s.run(10 * time.Second)
			s.expect(s.sget(lag, within(time.Second)), "primary_unavailable", "read_quorum_timeout", "quorum_unavailable")
			s.expect(s.sget(lag, at(protocol.LevelQuorum), within(time.Second)), "primary_unavailable",
				"read_quorum_timeout", "quorum_unavailable")
			old.start()
			s.served()
			s.shows(s.away(), "v2")
			if !s.until(time.Minute, func() bool { return bad.sid != was && bad.up }) {
				s.fail("%s was not replaced", bad.name)
			}
			s.served()
			s.shows(s.away(), "v2")
		},
	},
	{
		name:  "T5 two of three are gone",
		about: "an operator recovers from the third under a new incarnation; the others return as new stores",
		draw:  strongly,
		steps: func(s *script) {
			old, gone := s.lead(), s.follow()
			first := s.made(old, "v1")
			s.run(2 * time.Second)
			for _, n := range gone {
				n.kill(true)
			}
			s.run(5 * time.Second)
			s.expect(s.sget(old, within(time.Second)), "primary_unavailable", "read_quorum_timeout", "quorum_unavailable")
			s.w.auth.change([]hashring.StrongChange{{
				Partition: 0,
				Epoch:     s.epoch(),
				Kind:      hashring.StrongRecover,
				Primary:   old.sid,
				Stores:    []hashring.SID{old.sid},
			}})
			s.served()
			s.shows(s.away(), "v1")
			if next := s.made(old, "v2"); next.Incarnation <= first.Incarnation {
				s.fail("version %v after %v", next, first)
			}
			for _, n := range gone {
				n.loseStore("wiped")
				n.start()
			}
			if !s.until(5*time.Minute, func() bool {
				return s.w.auth.unsettled() == "" && len(s.w.auth.state.Partitions[0].Strong.Sets[0]) == 3
			}) {
				s.fail("the members are not three again: %s", s.w.auth.formatConfig(0))
			}
			s.served()
			s.shows(s.away(), "v2")
			if c := s.w.auth.state.Partitions[0].Strong; !c.PossibleLoss {
				s.fail("%s", s.w.auth.formatConfig(0))
			}
		},
	},
}
