package sim

import (
	"time"

	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// driftScenarios cover silent divergence (D5).
var driftScenarios = []scenario{
	{
		name:  "a value that differs from the log",
		about: "a scrub finds it; the store then neither answers nor leads until it is repaired (D5)",
		draw:  strongly,
		bugs:  []plant.Bug{plant.StrongScrubBlind, plant.StrongSumIgnored, plant.StrongDivergedServes, plant.StrongDivergedLeads},
		steps: func(s *script) {
			s.activateOnly()
			bad := s.follow()[0]
			s.made(s.lead(), "v1")
			s.run(3 * time.Second) // values are written lazily
			old := s.valueOf(bad)
			s.made(s.lead(), "v2")
			s.run(3 * time.Second)
			s.putBack(bad, old)
			s.strongEdited(func(_, b *node, m *strong.Message) *strong.Message { // block the repair
				if b == bad && m.Kind == strong.MsgSnapshot {
					return nil
				}
				return m
			})
			s.run(2 * time.Minute)
			for _, l := range []protocol.Level{protocol.LevelReplica, protocol.LevelQuorum, protocol.LevelStale} {
				if got := show(s.sget(bad, at(l), within(time.Second))); got == "v1" {
					s.fail("a read of level %d shows %s", l, got)
				}
			}
			s.name(bad)
			s.run(2 * time.Second)
			if s.w.auth.state.Partitions[0].Strong.Activated {
				s.fail("it leads")
			}
			s.w.onSend = nil
			s.name(s.follow()[0])
			s.run(10 * time.Second)
			s.shows(bad, "v2")
		},
	},
	{
		name:  "a snapshot of diverged values",
		about: "a snapshot must match its source's sum, since two wrong copies would outvote the third (D5)",
		draw:  bySnapshots,
		bugs:  []plant.Bug{plant.StrongSnapshotUnproven},
		steps: func(s *script) {
			right, bad, lag := s.wrongWhileOneLags()
			s.rejoin(lag)
			s.run(5 * time.Second) // lag catches up, if it is allowed to
			s.moved(right)
			s.rightAgain(right, bad, lag)
		},
	},
	{
		name:  "a primary that was wrong leads again",
		about: "it remembers the mismatch and does not serve as the source for others (D5)",
		draw:  bySnapshots,
		bugs:  []plant.Bug{plant.StrongStrayForgotten},
		steps: func(s *script) {
			right, bad, lag := s.wrongWhileOneLags()
			s.run(time.Minute) // its scrub finds it, and it gives up
			if r := s.sget(bad, within(time.Second)); r != nil && r.Code == protocol.OK {
				s.fail("%s serves still", bad.name)
			}
			s.moved(bad)
			s.rejoin(lag)
			s.run(50 * time.Second)
			s.moved(right)
			s.rightAgain(right, bad, lag)
		},
	},
}

// valueOf returns the key's value on a store's disk. putBack silently replaces it.
func (s *script) valueOf(n *node) *strong.Value {
	return n.eng.parts[0].strong.values()[recordKey{s.w.strong.bucket, "k"}]
}

func (s *script) putBack(n *node, v *strong.Value) {
	n.eng.parts[0].strong.values()[recordKey{s.w.strong.bucket, "k"}] = v
	s.w.probe.hit(pDrifted)
}

// wrongWhileOneLags sets up a primary with a drifted value and a follower that needs a snapshot.
func (s *script) wrongWhileOneLags() (right, bad, lag *node) {
	s.activateOnly()
	right = s.lead()
	bad = s.follow()[0]
	lag = s.follow()[1]
	s.made(right, "v1")
	s.run(3 * time.Second) // values are written lazily
	old := s.valueOf(bad)
	s.made(right, "v2")
	s.cutOff(lag)
	for _, v := range values(60) { // the log is cut meanwhile
		s.made(right, v, onKey("other"))
	}
	s.run(3 * time.Second)
	s.putBack(bad, old)
	s.moved(bad)
	return right, bad, lag
}

// rightAgain expects the value that was written last at all three.
func (s *script) rightAgain(nodes ...*node) {
	s.run(20 * time.Second)
	s.shows(s.away(), "v2")
	for _, n := range nodes {
		if got := valueName(s.valueOf(n).Data); got != "v2" {
			s.fail("%s has %s", n.name, got)
		}
	}
}
