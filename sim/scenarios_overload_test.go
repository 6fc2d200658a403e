package sim

import (
	"fmt"
	"time"

	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/protocol"
)

// overloadScenarios cover stores that are alive but too slow.
var overloadScenarios = []scenario{
	{
		name:  "all restart under more load than they can serve",
		about: "repeated failovers do not worsen the overload, and service resumes when the load ends",
		draw:  func(d *Draw) { strongly(d); d.Partitions = 64 },
		bugs:  []plant.Bug{plant.FailoverCalmAlways},
		steps: func(s *script) {
			for _, n := range s.w.nodes {
				n.kill(false)
			}
			for _, n := range s.w.nodes {
				n.start()
				n.slow = float64(20*time.Millisecond) / float64(s.w.draw.StepTime) // 50 events a second
			}
			from := s.epochs()
			s.press(40*time.Second, 10*time.Millisecond)
			// With the back-off a partition changes about twice, and without it four times or more.
			if n := s.epochs() - from; n > 3*s.w.draw.Partitions {
				s.fail("%d changes of %d partitions in 40 s", n, s.w.draw.Partitions)
			}
			for _, n := range s.w.nodes {
				n.slow = 1
			}
			from = s.epochs()
			s.w.runUntil(s.w.now+time.Minute, func() bool { return s.inactive() == 0 })
			if n := s.inactive(); n > 0 {
				s.fail("%d partitions are not active a minute after the load has gone", n)
			}
			if n := s.epochs() - from; n > 2*s.w.draw.Partitions {
				s.fail("%d more changes of %d partitions after the load has gone", n, s.w.draw.Partitions)
			}
		},
	},
}

// epochs returns the sum of all partitions' epochs.
func (s *script) epochs() (n int) {
	for p := range s.w.auth.state.Partitions {
		n += int(s.w.auth.state.Partitions[p].Strong.Epoch)
	}
	return n
}

// inactive counts the partitions without an active primary.
func (s *script) inactive() (n int) {
	for p := range s.w.auth.state.Partitions {
		if !s.w.auth.state.Partitions[p].Strong.Activated {
			n++
		}
	}
	return n
}

// press writes to all partitions at a fixed rate without waiting, mostly at their primaries.
func (s *script) press(long, every time.Duration) {
	for i, end := 0, s.w.now+long; s.w.now < end; i++ {
		key := fmt.Sprintf("k%d", i%500)
		n := s.w.nodes[i%len(s.w.nodes)]
		if p := s.w.auth.ringAt(s.w.auth.state.Version).PartitionOf(protocol.Hash(strongBucket, []byte(key))); i%4 > 0 {
			n = s.w.bySID[s.w.auth.state.Partitions[p].Primary]
		}
		s.ask(n, protocol.OpPut, strongBucket, s.value(), onKey(key), within(2*time.Second))
		s.run(every)
	}
}
