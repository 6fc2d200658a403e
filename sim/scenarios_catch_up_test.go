package sim

import (
	"fmt"
	"time"

	"github.com/quoratedb/quorate/internal/bulk"
	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// catchUpScenarios have a strong partition that is large compared with its log, its batches and a round trip's writes.
var catchUpScenarios = []scenario{
	{
		name:  "a far member catches up under load",
		about: "it counts as behind until it has gained on the writes, and is sent each missed entry once (3.10)",
		draw: func(d *Draw) {
			apart(distance.Limit)(d)
			d.Strong.LogEntries, d.Strong.InFlight, d.History = 64, 16, 4000
		},
		steps: func(s *script) {
			lag := s.awayDuring(400)
			sent := 0
			s.strongEdited(func(_, _ *node, m *strong.Message) *strong.Message {
				if m.History {
					sent += len(m.Entries)
				}
				return m
			})
			written := s.writesUntilCurrent(lag)
			if s.w.probe.n[pSnapshot] > 0 || sent < 300 || sent > 400+written {
				s.fail("%d entries from the history for %d writes, and %d snapshots", sent, 400+written, s.w.probe.n[pSnapshot])
			}
		},
	},
	{
		name:  "a snapshot that takes longer than the history reaches",
		about: "it does not start over, because the entries travel between its rows (3.10)",
		draw: func(d *Draw) {
			apart(distance.Limit)(d)
			d.Strong.LogEntries, d.History, d.BatchRows = 128, 128, 4
		},
		steps: func(s *script) {
			lag := s.awayDuring(400)
			starts := 0
			s.strongEdited(func(_, _ *node, m *strong.Message) *strong.Message {
				if m.Kind == strong.MsgSnapshot && m.Copy.Kind == bulk.Data && m.Copy.Batch.Rows.First {
					starts++
				}
				return m
			})
			if written := s.writesUntilCurrent(lag); starts != 1 || written <= 128 {
				s.fail("the snapshot has begun %d times, during %d writes", starts, written)
			}
		},
	},
}

// awayDuring cuts a member off while so many keys are written, and returns it.
func (s *script) awayDuring(writes int) *node {
	s.served()
	lag := s.follow()[1]
	s.cutOff(lag)
	s.floods(s.lead(), strongBucket, writes)
	s.run(5 * time.Second)
	s.rejoin(lag)
	return lag
}

// writesUntilCurrent writes 40 keys a second until a member says that it has caught up, and returns their number. The
// member must then have what was written three seconds before, and stay current while the writes go on.
func (s *script) writesUntilCurrent(lag *node) (written int) {
	const every, perSecond = 25 * time.Millisecond, 40
	write := func() {
		s.ask(s.lead(), protocol.OpPut, strongBucket, s.value(), onKey(fmt.Sprint("flood", written*7%400)))
		s.run(every)
		written++
	}
	for s.lags(lag) {
		if written > 60*perSecond {
			s.fail("%s has not caught up within a minute", lag.name)
			return written
		}
		write()
	}
	caughtUpAfter := written
	if own, all := lag.eng.parts[0].strong.lastIndex(), s.lead().eng.parts[0].strong.lastIndex(); own+3*perSecond < all {
		s.fail("%s counts as current with %d of %d entries", lag.name, own, all)
	}
	for range 3 * perSecond {
		write()
		if s.lags(lag) {
			s.fail("%s lags again", lag.name)
		}
	}
	return caughtUpAfter
}

// lags reports whether a member counts itself as behind.
func (s *script) lags(n *node) bool { return len(n.shards[0].core.Lagging(n.clock.mono(s.w.now))) > 0 }
